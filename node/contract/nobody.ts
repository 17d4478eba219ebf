/**
 * As the fallback user for client certificates, this name means that there is none. It is stored in the cluster's
 * settings, so it cannot change.
 */
export const NOBODY = "concord:nobody";
