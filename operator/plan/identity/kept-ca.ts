import { caSecretName } from "../../resources/names.ts";
import type { SetVolumeOwnersAction } from "../actions.ts";
import { act, type Preparation } from "../step.ts";
import type { View } from "../view.ts";
import { isOwn } from "./memory.ts";
import { keepsCredentials } from "./retained.ts";

// The client CA of a cluster that will be adopted is also owned by its PVCs, so it lasts as long as the data (adr/0013).

/** Returns the action that makes the members' PVCs owners of the client CA, or that ends this. */
export function planCaOwners({ observed: { cluster, secrets }, members }: View): readonly SetVolumeOwnersAction[] {
  const secret = secrets.find(({ name, deleting }) => name === caSecretName(cluster, "client") && !deleting);
  if (secret?.controllerUid === undefined) return [];
  const isKept = keepsCredentials(cluster.spec);
  const claims = isKept ? members.flatMap(({ claim }) => (claim === undefined || claim.deleting ? [] : claim)) : [];
  const { name, uid, volumeOwnerUids = [] } = secret;
  const isCurrent = isKept
    ? claims.every((claim) => volumeOwnerUids.includes(claim.uid))
    : volumeOwnerUids.length === 0;
  const owners = claims.map((claim) => ({ name: claim.name, uid: claim.uid }));
  return isCurrent ? [] : [{ type: "setVolumeOwners", name, uid, owners }];
}

/** Deletes the CA of an earlier cluster that this one does not continue, so that its clients get no access. */
export function discardKeptCa({ observed: { cluster, secrets } }: View): Preparation | undefined {
  const kept = secrets.find(
    (each) => each.controllerUid === undefined && (each.volumeOwnerUids ?? []).length > 0 && !isOwn(cluster, each),
  );
  if (kept === undefined) return undefined;
  const { name, uid } = kept;
  const reason = "it was kept for volumes that this cluster does not use";
  const action = { type: "deleteObject", apiVersion: "v1", kind: "Secret", name, uid, reason } as const;
  return { step: act("CreatingMembers", `Deleting Secret ${name}: ${reason}`, action), action };
}
