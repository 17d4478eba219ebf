import { defineAppend } from "./conversations/posts.ts";
import { defineSearch } from "./conversations/search.ts";
import { defineDeletions } from "./deletions.ts";
import { defineExport } from "./exports.ts";
import type { SqlFormat, UpdateOptions, ReadLimits } from "./model/backend.ts";
import type { Eraser } from "./erasure/eraser.ts";
import type { FileTransfers } from "./files/file-transfers.ts";
import type { Flusher } from "./files/flusher.ts";
import { checkReach } from "./partition/own-messages.ts";
import { listConversations, listMessages } from "./partition/pages.ts";
import type { LoadedPeople } from "./partition/loaded-people.ts";
import { findRow } from "./partition/reads.ts";
import { sourceOf } from "./files/source.ts";
import { isLive, messageOf, withRole } from "./model/row.ts";
import type { PeopleDirectory } from "./people/directory.ts";
import type { Notes } from "./people/notes.ts";
import type { Runner } from "./partition/runner.ts";
import type { MessagePatch, SqlQuery } from "./model/schema.ts";
import type { SqlRunner } from "./sql/runner.ts";
import { updateMessage } from "./partition/writes.ts";

export interface OperationParts {
  readonly people: LoadedPeople;
  readonly runner: Runner;
  readonly directory: PeopleDirectory;
  readonly notes: Notes;
  readonly flusher: Flusher;
  readonly eraser: Eraser;
  readonly sql: SqlRunner;
  readonly transfers: FileTransfers;
}

interface Sql extends Pick<ReadLimits, "isScreened"> {
  readonly query: SqlQuery;
  readonly format: SqlFormat;
  readonly caller: string | undefined;
}

export type Operations = ReturnType<typeof defineOperations>;

/** Defines the part of each operation that runs at the person's owner. The arguments have been validated. */
export function defineOperations({
  people,
  runner,
  directory,
  notes,
  flusher,
  eraser,
  sql,
  transfers,
}: OperationParts) {
  const { hubs, keys } = people.services;
  const flush = async (number: number): Promise<void> => flusher.flushAll([await people.running(number)]);
  const defineErase = (operation: "erase" | "eraseWithOptOut", endsOptOut: boolean) =>
    runner.defineUse(operation, async (person, name: string) => {
      const { cacheKey } = person;
      return eraser.erase(person, name, endsOptOut).finally(() => sql.forget(cacheKey));
    });
  return {
    append: defineAppend(runner, transfers, (name) => keys.pseudonymOf(name)),
    search: defineSearch(runner),
    update: runner.defineWrite(
      "update",
      (person, { id, patch, ...options }: { id: string; patch: MessagePatch } & UpdateOptions) =>
        updateMessage(person, id, patch, options),
    ),
    ...defineDeletions(runner, flusher, false),
    byPerson: defineDeletions(runner, flusher, true),
    get: runner.defineRead("get", async (person, id: string) => {
      const row = await findRow(person, id);
      return row !== undefined && isLive(row) ? withRole(messageOf(row)) : undefined;
    }),
    checkReach: runner.defineRead("checkReach", checkReach),
    list: runner.defineRead("list", listMessages),
    conversations: runner.defineRead("conversations", listConversations),
    sql: runner.defineUse("sql", (person, { query, format, caller, isScreened }: Sql, signal) =>
      sql.query(sourceOf(person, isScreened), query, format, signal, caller),
    ),
    export: defineExport(people, runner, transfers, notes, (pseudonym) => directory.find(pseudonym)),
    erase: defineErase("erase", false),
    eraseWithOptOut: defineErase("eraseWithOptOut", true),
    flush: hubs.atOwner("flush", flush, { isRepeatable: true }),
  };
}
