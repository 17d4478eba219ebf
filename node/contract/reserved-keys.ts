/**
 * Where Concord's own features keep their rows. They are ordinary rows: backups, history and permissions cover them. A
 * tenant has the same folders below its own prefix, such as `shop/.concord/index/`.
 */
export const RESERVED_PREFIX = ".concord/";
/** Followed by its name: the definition of an index. */
export const INDEX_PREFIX = `${RESERVED_PREFIX}index/`;
/** Followed by its name: the position of a durable watch. */
export const WATCH_POSITION_PREFIX = `${RESERVED_PREFIX}watch/`;
/** Followed by its name: the lock of a durable watch. */
export const WATCH_LOCK_PREFIX = `${RESERVED_PREFIX}watch-lock/`;

/** Whether a key belongs to Concord's own features, those of a tenant included, rather than to an application. */
export function isReservedKey(key: string): boolean {
  if (!key.includes(RESERVED_PREFIX)) return false;
  const folders = [INDEX_PREFIX, WATCH_POSITION_PREFIX, WATCH_LOCK_PREFIX];
  return key.startsWith(RESERVED_PREFIX) || folders.some((folder) => key.includes(folder));
}
