/**
 * File system operations used by the log. There is a real implementation and a simulated one (torn and lost writes, bit
 * flips, a full disk, power loss). Opening a log is synchronous. Appending uses callbacks rather than promises, so that
 * a simulator can complete them in a seeded order.
 */
export interface Disk {
  // Opening: synchronous.
  /** Names in a directory, sorted. Empty when it does not exist. */
  list(directory: string): string[];
  exists(path: string): boolean;
  readFile(path: string): Uint8Array;
  /** Creates the directory and its parents if they are missing, and makes its whole path durable. */
  makeDirectory(path: string): void;
  /** Writes a new file and makes its contents and directory entry durable. */
  writeFileDurably(path: string, bytes: Uint8Array): void;
  /** Renames a file or directory and syncs both parent directories. */
  renameDurably(from: string, to: string): void;
  /** Removes a file, or a directory with everything in it. Not durable until `syncDirectory`. */
  remove(path: string): void;
  syncDirectory(path: string): void;
  /** Opens for writing at positions; creates an empty file when there is none. */
  open(path: string): DiskFile;

  // While running: off the hot path.
  /** `renameDurably` without blocking. */
  renameAndSync(from: string, to: string, done: (error: Error | undefined) => void): void;
  /** Removes a file and makes that durable, without blocking. */
  removeAndSync(path: string, done: (error: Error | undefined) => void): void;
}

/** An open file. One write or sync is in flight at a time. */
export interface DiskFile {
  readonly path: string;
  size(): number;
  writeSync(bytes: Uint8Array, position: number): void;
  syncSync(): void;
  /**
   * Writes the buffers consecutively and syncs them. They must not be modified until `done`. A failed sync is never
   * retried: the caller stops the node.
   */
  writeAndSync(bytes: readonly Uint8Array[], position: number, done: (error: Error | undefined) => void): void;
  close(): void;
}
