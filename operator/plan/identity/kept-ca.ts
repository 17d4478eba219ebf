import { caSecretName, issuedCaName } from "../../resources/names.ts";
import type { SetVolumeOwnersAction } from "../actions.ts";
import type { SecretInfo } from "../observed.ts";
import { act, type Preparation } from "../step.ts";
import type { View } from "../view.ts";
import { isOwn } from "./memory.ts";
import { keepsCredentials } from "./retained.ts";

// The client CA of a cluster that will be adopted is also owned by its PVCs, so it lasts as long as the data (adr/0006).

/**
 * Ties CAs to the members' PVCs. That keeps the client CA for an adoption. With `whenDeleted: Delete`, it also removes
 * the Secrets that cert-manager has issued, which have no owner of their own.
 */
export function planCaOwners(view: View): readonly SetVolumeOwnersAction[] {
  const { cluster, secrets, givenSecrets } = view.observed;
  const own = secrets.filter(
    ({ name, controllerUid }) => name === caSecretName(cluster, "client") && controllerUid !== undefined,
  );
  const requested = (["client", "peer"] as const).filter((ca) => view.spec.tls[ca].issuerRef !== undefined);
  const issued = givenSecrets.filter(({ name }) => requested.some((ca) => name === issuedCaName(cluster, ca)));
  return [
    ...own.flatMap((secret) => planOwners(view, secret, keepsCredentials(cluster.spec))),
    ...issued.flatMap((secret) => planOwners(view, secret, view.spec.storage.whenDeleted === "Delete")),
  ];
}

function planOwners({ members }: View, secret: SecretInfo, isTied: boolean): readonly SetVolumeOwnersAction[] {
  if (secret.deleting) return [];
  const claims = isTied ? members.flatMap(({ claim }) => (claim === undefined || claim.deleting ? [] : claim)) : [];
  const { name, uid, volumeOwnerUids = [] } = secret;
  const isCurrent = isTied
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
