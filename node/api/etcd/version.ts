/**
 * The etcd API version that Concord reports, for clients that detect features by version. kube-apiserver requests watch
 * progress from 3.5.13 on; 3.6 is the newest minor version whose KV and Watch behaviour is fully implemented.
 */
export const ETCD_API_VERSION = "3.6.0";
/** etcd's storage schema has no counterpart here; clients only compare it with the version. */
export const ETCD_STORAGE_VERSION = "3.6.0";
