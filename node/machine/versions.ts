/**
 * The machine version that gives facts their own fields, which version 2 keeps in fields that mean something else.
 * The code that serves only older versions is in folders named `version2` (adr/0092).
 *
 * A field of this version is written only once the cluster has been raised to it, because all members must apply
 * an entry in the same way. A command that sets one must require this version in `versionOf`.
 */
export const TYPED_STATE_VERSION = 3;

/** The highest machine version that this code can run. */
export const MACHINE_VERSION_MAX = TYPED_STATE_VERSION;
