import { programPath } from "../repository/programs.ts";

/** Finds the etcd to compare with: the given path, or the one on the PATH. "none" disables it. */
export function etcdBinary(given: string | undefined): string | undefined {
  if (given === "none") return undefined;
  return given ?? programPath("etcd");
}
