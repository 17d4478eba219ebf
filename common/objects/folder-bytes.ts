import type { Folder } from "./location.ts";

/** Writes a whole file atomically. */
export async function writeBytes(folder: Folder, path: string, bytes: Uint8Array): Promise<void> {
  await folder.location(path).write(once(bytes));
}

async function* once(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield await Promise.resolve(bytes);
}

/** Reads a whole file into memory, and calls `progress` after each chunk. */
export async function readBytes(folder: Folder, path: string, progress?: () => void): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of await folder.location(path).read()) {
    chunks.push(chunk);
    progress?.();
  }
  return Buffer.concat(chunks);
}
