import { createReadStream } from "node:fs";
import { mkdir, open, readdir, rename, rm } from "node:fs/promises";
import { dirname, relative } from "node:path";
import { type Folder, type Place, placeError } from "./place.ts";

const READ_BYTES = 1 << 20;

/** A file that only its owner may read. Written beside and renamed once it is whole and on disk. */
export function filePlace(path: string): Place {
  const partial = `${path}.partial`;
  return {
    name: path,
    // An error of the file shows at its first byte.
    read: () => Promise.resolve(readFile(path)),
    write: async (bytes) => {
      try {
        // What is there already may be a link, or readable by others.
        await rm(partial, { force: true });
        const handle = await open(partial, "wx", 0o600);
        try {
          for await (const chunk of bytes) await handle.writeFile(chunk);
          await handle.sync();
        } finally {
          await handle.close();
        }
        await rename(partial, path);
        await syncDirectory(dirname(path));
      } catch (error) {
        await rm(partial, { force: true }).catch(() => undefined);
        // File system errors name the failed system call; errors from the source of the bytes do not.
        throw error instanceof Error && "syscall" in error ? placeError(`Cannot write "${path}"`, error) : error;
      }
    },
    remove: async () => {
      await rm(path, { force: true }).catch((cause: unknown) => {
        throw placeError(`Cannot remove "${path}"`, cause);
      });
    },
  };
}

/** A directory. It is made with what is first written to it. @param path - with a slash at its end */
export function fileFolder(path: string): Folder {
  return {
    name: path,
    list: async () => {
      try {
        const found = await readdir(path, { recursive: true, withFileTypes: true });
        const files = found.filter((each) => each.isFile());
        return files.map(({ parentPath, name }) => relative(path, `${parentPath}/${name}`));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
        throw placeError(`Cannot read the directory "${path}"`, error);
      }
    },
    place: (name) => {
      const place = filePlace(`${path}${name}`);
      const write: Place["write"] = async (bytes) => {
        await mkdir(dirname(place.name), { recursive: true, mode: 0o700 }).catch((cause: unknown) => {
          throw placeError(`Cannot write "${place.name}"`, cause);
        });
        await place.write(bytes);
      };
      return { ...place, write };
    },
  };
}

async function* readFile(path: string): AsyncGenerator<Uint8Array> {
  try {
    yield* createReadStream(path, { highWaterMark: READ_BYTES }) as AsyncIterable<Uint8Array>;
  } catch (cause) {
    throw placeError(`Cannot read the file "${path}"`, cause);
  }
}

async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path, "r");
  await directory.sync().finally(() => directory.close());
}
