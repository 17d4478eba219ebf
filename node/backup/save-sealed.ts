import type { SavedBackup } from "../contract/saved-backup.ts";
import type { NodeApi } from "../runtime/node-api.ts";
import { refuseToReplace } from "./owner.ts";
import { placeOf } from "./places.ts";
import { saveSnapshot } from "./save.ts";
import { KeyFile } from "./seal-keys.ts";

/** Saves all that a member in this process has, as `concord snapshot save --seal-key-file` does. */
export async function saveSealed(node: Pick<NodeApi, "snapshot">, name: string, keyFile: string): Promise<SavedBackup> {
  const place = await placeOf(name, process.env, { file: await KeyFile.open(keyFile) });
  return saveSnapshot({ snapshot: () => Promise.resolve(node.snapshot()) }, async ({ clusterId }) => {
    await refuseToReplace(place, clusterId);
    return place;
  });
}
