import type { Command } from "commander";
import { HttpConnection } from "../../client/http-connection.ts";
import { restCall } from "../../client/rest-call.ts";
import { ConcordError } from "../../contract/errors.ts";
import type { HistoryRow } from "../../contract/rest.ts";
import type { ChangeOrigins, Origin } from "../../contract/rest-inspection.ts";
import { BULK_ITEMS_MAX } from "../../contract/rest-limits.ts";
import {
  addClientOptions,
  atAnyEndpoint,
  type ClientOptions,
  type CommandIo,
  optionalNumber,
  wholeNumber,
  withStore,
} from "../context.ts";
import { historyJson, print, shown, table } from "../output.ts";

interface HistoryFlags extends ClientOptions {
  readonly from?: string;
  readonly to?: string;
  readonly limit: string;
}

const CAUSES = { leaseExpired: "(lease expired)", leaseRevoked: "(lease revoked)", ttlExpired: "(TTL)" } as const;

/** `concord history`. */
export function registerHistory(program: Command, io: CommandIo): void {
  addClientOptions(program.command("history <key>"), io)
    .description("print the changes of a key since the last compaction, newest first")
    .option("--from <revision>", "oldest revision to print")
    .option("--to <revision>", "newest revision to print")
    .option("--limit <number>", "print at most this many changes", "100")
    .action(async (key: string, options: HistoryFlags, command: Command) => {
      const wanted = {
        fromRevision: optionalNumber("--from", options.from, 1) ?? 0,
        toRevision: optionalNumber("--to", options.to, 1) ?? 0,
        limit: wholeNumber("--limit", options.limit, 1),
      };
      const { changes, more } = await withStore(options, (store) => store.history(key, wanted));
      const rows = changes.map(historyJson);
      const origins = await originsOf(options, rows.slice(0, BULK_ITEMS_MAX));
      const items = rows.map((row, at) => ({ ...row, ...origins[at] }));
      if (more && command.getOptionValueSource("limit") === "default")
        io.stderr(
          `Warning: only the newest ${changes.length} changes are shown. Raise --limit, or set --to, for older ones\n`,
        );
      print(io, options.output, { items, ...(more && { more }) }, () => historyTable(items));
    });
}

/** The history is worth printing without them, and a member of an earlier release has none. */
async function originsOf(options: ClientOptions, rows: readonly HistoryRow[]): Promise<readonly Origin[]> {
  if (rows[0] === undefined) return [];
  const path = `/api/v1/changes/lookup?minRevision=${rows[0].modRevision}`;
  const json = { changes: rows.map(({ key, modRevision }) => ({ key, revision: modRevision })) };
  const ask = (connection: HttpConnection): Promise<ChangeOrigins> => restCall(connection, "POST", path, { json });
  try {
    return (await atAnyEndpoint(options, () => Promise.resolve(HttpConnection), ask, { repeatable: true })).items;
  } catch (error) {
    if (ConcordError.is(error)) return [];
    throw error;
  }
}

function authorOf({ user, administrator, cause }: Origin): string {
  const who = administrator === true ? "(administrator)" : user;
  return [who, cause && CAUSES[cause]].filter((each) => each !== undefined).join(" ") || "-";
}

function historyTable(items: readonly (HistoryRow & Origin)[]): string {
  const rows = items.map((row) => [
    String(row.modRevision),
    row.timeMs === undefined ? "-" : new Date(row.timeMs).toISOString().replace(".000", ""),
    authorOf(row),
    row.type,
    row.version === undefined ? "-" : String(row.version),
    row.lease ?? "-",
    row.type === "delete" ? "" : shown(row, "value"),
  ]);
  return table([["REVISION", "TIME", "BY", "WHAT", "VERSION", "LEASE", "VALUE"], ...rows]);
}
