/** Reads audit lines from files, directories and standard input. */
import { createReadStream, existsSync } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { CopyReader, type Found, textLines } from "../audit/copies.ts";
import type { Warnings } from "../audit/coverage.ts";
import { decompress } from "../audit/decompress.ts";
import type { AuditLine } from "../audit/line.ts";
import { ConcordError } from "../../common/errors.ts";

interface Input {
  readonly name: string;
  /** A pipe can be read only once. */
  readonly isPipe: boolean;
  /** The command-line argument that named this input or its directory. */
  readonly given: string;
  readonly open: () => AsyncIterable<Uint8Array>;
}

/**
 * Yields the lines of the oldest file first. If one of the inputs is a pipe, the given order is kept.
 *
 * @param paths - files, directories, or `-`
 * @throws ConcordError if a path cannot be opened
 */
export async function* linesOfFiles(
  paths: readonly string[],
  stdin: () => AsyncIterable<Uint8Array>,
  warnings: Warnings,
): AsyncGenerator<Found> {
  const inputs: Input[] = [];
  for (const given of paths) {
    if (given === "-") inputs.push({ name: "stdin", isPipe: true, given, open: stdin });
    else inputs.push(...(await inputsAt(given).catch((cause: unknown) => fail(given, cause))));
  }
  const withoutLines = new Set(paths);
  /** Container runtimes keep the files of each container in one directory. */
  const readers = new Map<string, CopyReader>();
  for (const input of inputs.length === 1 || inputs.some(({ isPipe }) => isPipe) ? inputs : await oldestFirst(inputs)) {
    const reader = readers.getOrInsertComputed(
      dirname(input.name),
      () => new CopyReader((message) => warnings.missing(message)),
    );
    for await (const found of read(input, reader)) {
      withoutLines.delete(input.given);
      yield found;
    }
  }
  for (const reader of readers.values()) yield* reader.end();
  for (const path of withoutLines) warnings.note(`No audit lines were found in ${path === "-" ? "stdin" : path}`);
}

async function inputsAt(given: string): Promise<Input[]> {
  const found = await stat(given);
  const names = found.isDirectory() ? await filesIn(given) : [given];
  if (names.length === 0)
    throw new ConcordError("CONCORD_USAGE", `"${given}" has no audit files: they are in <data-dir>/audit`);
  const isPipe = !found.isDirectory() && (!found.isFile() || /^\/dev\/(stdin$|fd\/)/.test(given));
  return names.map((name) => ({ name, isPipe, given, open: () => createReadStream(name) }));
}

const isStore = (directory: string): boolean => ["lock", "log"].every((name) => existsSync(join(directory, name)));

/** Includes subdirectories and links, as in `/var/log/pods` and `/var/log/containers`, but no hidden files. */
async function filesIn(directory: string): Promise<string[]> {
  // The rest of a member's or a hub's data directory holds values, in which a client could imitate audit lines.
  const isDataDirectory = [directory, join(directory, "store")].some(isStore);
  const files: string[] = [];
  for (const entry of await readdir(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    if (entry.name.startsWith(".") || (isDataDirectory && entry.name !== "audit")) continue;
    if (entry.isDirectory()) files.push(...(await filesIn(path)));
    else if (entry.isFile() || entry.isSymbolicLink()) files.push(path);
  }
  return files.sort();
}

/** Orders files by their first lines, because every rotation scheme names them differently. */
async function oldestFirst(inputs: readonly Input[]): Promise<Input[]> {
  const empty: Input[] = [];
  const files: { readonly input: Input; readonly first: AuditLine }[] = [];
  for (const input of inputs) {
    const first = await firstLine(input);
    if (first === undefined) empty.push(input);
    else files.push({ input, first });
  }
  files.sort((a, b) => Date.parse(a.first.time) - Date.parse(b.first.time));
  // A clock may have been set back, so sequence numbers determine the order of files within one chain.
  const byNumber = files.toSorted((a, b) => b.first.seq - a.first.seq);
  const ofChain = Map.groupBy(byNumber, ({ first }) => first.chain);
  // A file without a complete line may hold the last piece of one.
  return [...files.flatMap(({ first }) => ofChain.get(first.chain)?.pop()?.input ?? []), ...empty];
}

async function firstLine(input: Input): Promise<AuditLine | undefined> {
  for await (const { line } of read(input, new CopyReader(() => undefined))) if (typeof line !== "string") return line;
  return undefined;
}

async function* read({ name, open }: Input, reader: CopyReader): AsyncGenerator<Found> {
  try {
    yield* reader.read(name, textLines(decompress(open())));
  } catch (cause) {
    fail(name, cause);
  }
}

function fail(path: string, cause: unknown): never {
  if (ConcordError.is(cause)) throw cause;
  throw new ConcordError("CONCORD_FILE_FAILED", `Cannot read "${path}": ${(cause as Error).message}`, { cause });
}
