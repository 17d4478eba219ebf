import { ConcordError } from "../../common/errors.ts";
import { Stream } from "../cluster/stream.ts";
import type { FileTransfers } from "./files/file-transfers.ts";
import { isLive } from "./model/row.ts";
import { personTurn } from "./model/turns.ts";
import type { Person } from "./partition/person.ts";
import { blockAt } from "./partition/reads.ts";
import type { ForPerson, Runner } from "./partition/runner.ts";
import { exportArchive } from "./transfer/export.ts";

/** A page of this size takes a few milliseconds to decrypt. */
const PAGE_CHARACTERS = 128 * 1024;

interface PageRequest {
  /** The id of the history, which differs after an erasure. */
  readonly historyId: string | undefined;
  readonly first: number;
  readonly last: number;
}

interface Page {
  /** The JSON of each live message. */
  readonly lines: string[];
  /** The position at which the next page begins. */
  readonly next: number;
}

/**
 * Defines the export of a person. It begins at the person's owner, and requests each page from the hub that is the
 * owner by then, so a handover does not interrupt it.
 */
export function defineExport(
  runner: Runner,
  transfers: FileTransfers,
): ForPerson<undefined, AsyncIterable<Uint8Array>> {
  const page = runner.defineRead("exportPage", readPage);
  return runner.defineUse("export", ({ pseudonym, key, tail: { changed: last } }) => {
    async function* read(): AsyncGenerator<string[]> {
      for (let first = 1; first <= last;) {
        const { lines, next } = await page(pseudonym, { historyId: key?.id, first, last });
        yield lines;
        first = next;
        await personTurn(pseudonym);
      }
    }
    const chunks = exportArchive({ lane: pseudonym, read }, transfers.downloadAll(key));
    return Promise.resolve(new Stream(undefined, chunks));
  });
}

async function readPage(person: Person, { historyId, first, last }: PageRequest): Promise<Page> {
  const block = await blockAt(person, first);
  if (person.key?.id !== historyId)
    throw new ConcordError("CONCORD_NOT_FOUND", "The person was erased during the read");
  const lines: string[] = [];
  let characters = 0;
  for (const row of block.rows) {
    if (row.position < first || row.position > last || !isLive(row)) continue;
    if (characters >= PAGE_CHARACTERS) return { lines, next: row.position };
    lines.push(row.json);
    characters += row.json.length;
  }
  return { lines, next: Math.min(block.last, last) + 1 };
}
