/** Where Concord's own features keep their rows. They are ordinary rows: backups, history and permissions cover them. */
export const RESERVED_PREFIX = ".concord/";
/** Followed by its name: the definition of an index. */
export const INDEX_PREFIX = `${RESERVED_PREFIX}index/`;
/** Followed by its name: the position of a durable watch. */
export const WATCH_POSITION_PREFIX = `${RESERVED_PREFIX}watch/`;
/** Followed by its name: the lock of a durable watch. */
export const WATCH_LOCK_PREFIX = `${RESERVED_PREFIX}watch-lock/`;
