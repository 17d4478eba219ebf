import { locationOf } from "../../../common/objects/locations.ts";
import { saveSnapshot } from "../../backup/save.ts";
import { KeyFile } from "../../../common/objects/encryption-keys.ts";
import type { SavedBackup } from "../../contract/saved-backup.ts";
import type { NodeApi } from "../../runtime/node-api.ts";

/** Saves this member's entire state, like `concord snapshot save`. */
export async function saveBackup(
  node: Pick<NodeApi, "snapshot">,
  name: string,
  sealKeyFile: string | undefined,
  options: { readonly overwrite: boolean; readonly stale: boolean },
): Promise<SavedBackup> {
  const encrypting = sealKeyFile === undefined ? undefined : { file: await KeyFile.open(sealKeyFile) };
  const location = await locationOf(name, process.env, encrypting);
  const member = { snapshot: () => Promise.resolve(node.snapshot(options.stale ? "stale" : "current")) };
  return saveSnapshot(member, () => location, options);
}
