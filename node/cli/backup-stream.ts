import { once } from "node:events";
import { createWriteStream, statSync } from "node:fs";
import { pipeline } from "node:stream/promises";
import { ConcordError } from "../../common/errors.ts";
import { type BackupLocation, locationError } from "../../common/objects/location.ts";
import type { CommandIo } from "./context.ts";

/** The part of a command's streams that a backup to standard output needs. */
export interface OutputIo extends CommandIo {
  readonly drained: () => Promise<unknown>;
}

const STANDARD_OUTPUT = ["-", "/dev/stdout", "/dev/fd/1"];

export const isStandardOutput = (name: string): boolean => STANDARD_OUTPUT.includes(name);

/** Whether a name is a pipe or a device, which can be written only once, and can be neither read back nor replaced. */
export function isStream(name: string): boolean {
  if (isStandardOutput(name) || /^\/(dev|proc\/self)\/fd\/\d+$/.test(name)) return true;
  try {
    const stats = statSync(name);
    return !stats.isFile() && !stats.isDirectory();
  } catch {
    return false;
  }
}

/** Returns a location that writes a backup to a stream. */
export function streamLocation(name: string, io: OutputIo): BackupLocation {
  if (isStandardOutput(name) && process.stdout.isTTY)
    throw new ConcordError(
      "CONCORD_USAGE",
      "A backup is binary, so it is not written to a terminal. Pipe it, or give a file",
    );
  const unreadable = (): Promise<never> => Promise.reject(locationError(`Cannot read "${name}"`, "it is a stream"));
  let isUsed = false;
  return {
    name,
    read: unreadable,
    remove: unreadable,
    write: async (chunks) => {
      if (isUsed) throw locationError(`"${name}" got an incomplete backup`, "its member failed. Run the command again");
      isUsed = true;
      if (!isStandardOutput(name)) return writeTo(name, chunks);
      for await (const chunk of chunks) {
        io.stdout(chunk);
        await io.drained();
      }
    },
  };
}

async function writeTo(path: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  try {
    const stream = createWriteStream(path);
    await once(stream, "open");
    await pipeline(chunks, stream);
  } catch (error) {
    throw error instanceof Error && "syscall" in error ? locationError(`Cannot write "${path}"`, error) : error;
  }
}
