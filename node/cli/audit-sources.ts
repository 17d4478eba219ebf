/** Where `concord audit` gets its lines: from files, or from all members of a cluster. */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { auditLines, type Found, textLines } from "../audit/copies.ts";
import { auditFiles } from "../audit/file-sink.ts";
import { AdminClient } from "../client/admin-client.ts";
import { ConcordError } from "../contract/errors.ts";
import { atAnyEndpoint, type ClientOptions, type CommandIo, connectionOptions, endpointsOf } from "./context.ts";

/** In the order given. @param paths - files, audit directories, or `-` */
export async function* linesOfFiles(paths: readonly string[], io: CommandIo): AsyncGenerator<Found> {
  for (const given of paths) {
    if (given === "-") {
      yield* auditLines("stdin", textLines([await io.readStdin()]));
      continue;
    }
    try {
      const files = (await stat(given)).isDirectory() ? await auditFiles(given) : [{ path: given }];
      if (files.length === 0)
        throw new ConcordError("CONCORD_USAGE", `"${given}" has no audit files: they are in <data-dir>/audit`);
      for (const { path } of files) yield* auditLines(path, textLines(createReadStream(path)));
    } catch (cause) {
      throw ConcordError.is(cause)
        ? cause
        : new ConcordError("CONCORD_FILE_FAILED", `Cannot read "${given}"`, { cause });
    }
  }
}

/**
 * Merged by time; the lines of each member keep their order.
 *
 * @param onMissing - a member does not answer, and the others are read without it
 */
export async function* linesOfMembers(
  options: ClientOptions,
  sinceMs: number,
  onMissing: (member: string) => void,
): AsyncGenerator<Found> {
  const load = (): Promise<typeof AdminClient> => Promise.resolve(AdminClient);
  // The status that every user may see: an auditor needs no other capability.
  const { health, version } = await atAnyEndpoint(options, load, (admin) => admin.storeStatus());
  if (health === undefined)
    throw new ConcordError("CONCORD_UNIMPLEMENTED", `Concord ${version} has no audit log: upgrade the members`);
  const { members } = health;
  const urls = await urlsById(endpointsOf(options), options);
  const advertised = members.flatMap(({ id, clientUrls }) => (urls.has(id) ? [] : clientUrls));
  const others = await urlsById(advertised, options);
  const sources: AsyncGenerator<Found>[] = [];
  for (const { id, name } of members) {
    const url = urls.get(id) ?? others.get(id);
    if (url === undefined) onMissing(name);
    else sources.push(auditLines(name, pages(url, options, sinceMs)));
  }
  try {
    yield* merged(sources);
  } finally {
    for (const source of sources) await source.return(undefined);
  }
}

/** Of the members that answer. */
async function urlsById(urls: readonly string[], options: ClientOptions): Promise<Map<string, string>> {
  const asked = urls.map(async (url) => {
    await using admin = new AdminClient(url, connectionOptions(options, [url]));
    return [(await admin.storeStatus()).memberId, url] as const;
  });
  return new Map((await Promise.allSettled(asked)).flatMap((each) => ("value" in each ? [each.value] : [])));
}

async function* pages(url: string, options: ClientOptions, sinceMs: number): AsyncGenerator<string> {
  await using admin = new AdminClient(url, connectionOptions(options, [url]));
  for (let page = await admin.audit({ sinceMs }); ; page = await admin.audit({ cursor: page.next })) {
    yield* page.lines;
    if (!page.more) return;
  }
}

async function* merged(sources: readonly AsyncIterator<Found>[]): AsyncGenerator<Found> {
  const heads = new Map<AsyncIterator<Found>, Found>();
  const advance = async (source: AsyncIterator<Found>): Promise<void> => {
    const next = await source.next();
    if (next.done === true) heads.delete(source);
    else heads.set(source, next.value);
  };
  const timeOf = ({ line }: Found): string => (typeof line === "string" ? "" : line.time);
  for (const source of sources) await advance(source);
  while (heads.size > 0) {
    const [source, found] = [...heads].reduce((a, b) => (timeOf(b[1]) < timeOf(a[1]) ? b : a));
    yield found;
    await advance(source);
  }
}
