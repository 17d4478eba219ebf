import { programPath } from "../repository/programs.ts";

/** Finds a program of etcd 3.7. It throws if there is none, so that a comparison that did not run cannot pass. */
export function etcdBinary(name: "etcd" | "etcdctl" | "etcdutl"): string {
  const found = programPath(name);
  if (found === undefined) throw new Error(`Cannot find ${name} (etcd 3.7). Add its directory to the PATH`);
  return found;
}
