/** A rule of a definition, as the API server reads it. */
export interface Rule {
  readonly rule: string;
  readonly message: string;
  readonly fieldPath?: string;
}

const restores = (object: string): string => `has(${object}.spec.bootstrap) && has(${object}.spec.bootstrap.restore)`;

const storage = (field: string, present: (value: string) => string, absent: string) => (object: string) => {
  const path = `${object}.spec.storage`;
  return `(has(${path}) && has(${path}.${field}) ? ${present(`${path}.${field}`)} : ${absent})`;
};
// What is no size is refused by the rule of its field.
const sizeOf = storage(
  "size",
  (value) => `(isQuantity(string(${value})) ? quantity(string(${value})) : quantity('1Gi'))`,
  "quantity('1Gi')",
);
// No class has such a name, and an empty one means something else than none.
const classOf = storage("storageClassName", (value) => value, "'(default)'");

/** A founder was chosen: from here on, volumes may hold data. */
const IS_BOOTSTRAPPED = "has(self.status.clusterID)";
/** A restore in place needs `bootstrap` no more than a cluster that goes on. */
const HAS_BEGUN = "(has(self.status.bootstrapTime) || has(self.status.renewal))";
const HAS_VOTERS = "(has(self.status.quorum) && self.status.quorum.voters > 0)";

const RESTORE_LATER =
  "the cluster is already bootstrapped: to restore a backup, create a ConcordOperation with restore";

/**
 * What may change about a cluster depends on how far it is. The API server leaves the status as it is when the spec is
 * written, so these rules can ask it, and the operator writes none that rests on an older spec.
 */
export const clusterChanges: readonly Rule[] = [
  {
    rule: `!(${restores("oldSelf")}) || (${restores("self")}) || ${HAS_BEGUN}`,
    message:
      "bootstrap.restore has not completed, so the cluster would start empty: remove bootstrap after the cluster is Ready. To start without data, delete the cluster and create it again",
    fieldPath: ".spec.bootstrap",
  },
  {
    rule: `(${restores("oldSelf")}) || !(${restores("self")}) || !(${IS_BOOTSTRAPPED} || ${HAS_BEGUN})`,
    message: RESTORE_LATER,
    fieldPath: ".spec.bootstrap",
  },
  {
    rule: `!(${restores("oldSelf")}) || !(${restores("self")}) || self.spec.bootstrap.restore == oldSelf.spec.bootstrap.restore || !(${HAS_VOTERS} || ${HAS_BEGUN})`,
    message: RESTORE_LATER,
    fieldPath: ".spec.bootstrap",
  },
  {
    rule: `!${IS_BOOTSTRAPPED} || ${sizeOf("self")}.compareTo(${sizeOf("oldSelf")}) >= 0`,
    message:
      "storage.size cannot shrink once volumes hold data (default 1Gi): take a backup, and create a smaller cluster with bootstrap.restore",
    fieldPath: ".spec.storage",
  },
  {
    rule: `!${IS_BOOTSTRAPPED} || ${classOf("self")} == ${classOf("oldSelf")}`,
    message:
      "storage.storageClassName cannot change once volumes hold data: take a backup, and create a new cluster with bootstrap.restore",
    fieldPath: ".spec.storage",
  },
];
