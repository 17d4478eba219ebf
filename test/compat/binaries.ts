import { accessSync, constants } from "node:fs";
import { delimiter, join } from "node:path";

const { CONCORD_ETCD_BIN = "" } = process.env;
// A member treats every `CONCORD_*` variable as a setting, and rejects unknown ones.
delete process.env["CONCORD_ETCD_BIN"];

/**
 * Finds an etcd 3.7 binary in `CONCORD_ETCD_BIN` or `PATH`. It throws if there is none, so that a comparison that did
 * not run cannot look like one that passed.
 */
export function etcdBinary(name: "etcd" | "etcdctl" | "etcdutl"): string {
  const { PATH = "" } = process.env;
  const directories = [CONCORD_ETCD_BIN, ...PATH.split(delimiter)].filter((each) => each !== "");
  const found = directories.map((each) => join(each, name)).find(isExecutable);
  if (found === undefined)
    throw new Error(`Cannot find ${name} (etcd 3.7). Add its directory to CONCORD_ETCD_BIN or PATH`);
  return found;
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
