import { programPath } from "../repository/programs.ts";

/** The etcd to measure beside: as given, of `CONCORD_ETCD_BIN`, or the one on the PATH. Undefined: none, or "none" was given. */
export function etcdBinary(given: string | undefined): string | undefined {
  if (given === "none") return undefined;
  return given ?? process.env["CONCORD_ETCD_BIN"] ?? programPath("etcd");
}
