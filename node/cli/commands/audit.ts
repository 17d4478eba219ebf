import { type Command, Option } from "commander";
import type { Found } from "../../audit/copies.ts";
import { asciiJson, type AuditLine, EVENTS, OUTCOMES, shownKey } from "../../audit/line.ts";
import { type Verification, verify } from "../../audit/verify.ts";
import { durationMs } from "../../config/values.ts";
import { ConcordError } from "../../contract/errors.ts";
import { addClientOptions, type ClientOptions, type CommandIo, completeTimeMs, wholeNumber } from "../context.ts";
import { print, table } from "../output.ts";

/** A line is damaged, or a member's lines are missing. */
const INCOMPLETE = 1;
const PATHS = "files, audit directories, or - for standard input; default: ask all members";
const SINCE = "from this time on: 2026-12-17T09:30:00Z, or 2h for two hours ago";
const DETAILS = ["code", "count", "token", "subject", "door", "keys", "target", "revision"] as const;

interface QueryOptions extends ClientOptions {
  readonly since?: string;
  readonly until?: string;
  readonly by?: string;
  readonly event?: string;
  readonly outcome?: string;
  readonly forKey?: string;
  readonly limit: string;
}

/** `concord audit query`, `export`, `verify`. */
export function registerAudit(program: Command, io: CommandIo, setStatus: (status: number) => void): void {
  const audit = program.command("audit").description("read and check the audit log: who did what");
  const command = (name: string): Command => addClientOptions(audit.command(name).argument("[paths...]", PATHS), io);
  const warn = (text: string): void => {
    io.stderr(`${text}\n`);
    setStatus(INCOMPLETE);
  };
  const open = async (paths: string[], options: ClientOptions, sinceMs = 0): Promise<AsyncIterable<Found>> => {
    const { linesOfFiles, linesOfMembers } = await import("../audit-sources.ts");
    if (paths.length > 0) return linesOfFiles(paths, io);
    return linesOfMembers(options, sinceMs, (name) => warn(`${name} does not answer, so its lines are missing`));
  };

  command("query")
    .description("show the last lines that match")
    .option("--since <time>", SINCE)
    .option("--until <time>", "before this time")
    .option("--by <name>", "of this user, token id, subject or certificate")
    .addOption(new Option("--event <event>", "of this kind").choices(EVENTS))
    .addOption(new Option("--outcome <outcome>", "with this outcome").choices(OUTCOMES))
    .option("--for-key <key>", "that name this key, alone or as the start of a range")
    .option("--limit <count>", "most lines to show", "100")
    .action(async (paths: string[], options: QueryOptions) => {
      const limit = wholeNumber("--limit", options.limit, 1);
      const matches = filterOf(options);
      let kept: AuditLine[] = [];
      let matched = 0;
      for await (const { line, place } of await open(paths, options, timeOf("--since", options.since))) {
        if (line === "changed") warn(`${place}: this line was changed, and is left out`);
        if (typeof line === "string" || !matches(line)) continue;
        matched += 1;
        if (kept.push(line) > 2 * limit) kept = newest(kept, limit);
      }
      const lines = newest(kept, limit);
      print(io, options.output, { matched, lines }, () => queryText(lines, matched));
    });

  command("export")
    .description("print the lines exactly as they were written, so that the copy can be verified")
    .option("--since <time>", SINCE)
    .action(async (paths: string[], options: ClientOptions & { readonly since?: string }) => {
      const sinceMs = timeOf("--since", options.since) ?? 0;
      // A clock that was set back must not leave a gap in a chain.
      const begun = new Set<string>();
      for await (const { line, text } of await open(paths, options, sinceMs)) {
        if (typeof line !== "string" && Date.parse(line.time) >= sinceMs) begun.add(line.chain);
        if (typeof line === "string" || begun.has(line.chain)) io.stdout(`${text}\n`);
      }
    });

  command("verify")
    .description("name the first line that was changed, moved or removed; fails if there is one, or no line at all")
    .action(async (paths: string[], options: ClientOptions) => {
      const found = await verify(await open(paths, options));
      const intact = found.flaw === undefined && found.chains.length > 0;
      print(io, options.output, { intact, ...found }, () => verificationText(found));
      if (!intact) setStatus(INCOMPLETE);
    });
}

function timeOf(flag: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const timeMs = completeTimeMs(text) ?? Date.now() - (durationMs(text) ?? NaN);
  if (!Number.isNaN(timeMs)) return Math.max(0, Math.floor(timeMs));
  throw new ConcordError("CONCORD_USAGE", `${flag} is "${text}", expected a time like 2026-12-17T09:30:00Z, or 2h`);
}

function filterOf({ since, until, by, event, outcome, forKey }: QueryOptions): (line: AuditLine) => boolean {
  const [sinceMs = 0, untilMs = Infinity] = [timeOf("--since", since), timeOf("--until", until)];
  const forms = [forKey, shownKey(Buffer.from(forKey ?? ""), "hashed")];
  const namesKey = ({ keys = [], keysRead = [] }: AuditLine): boolean =>
    [...keys, ...keysRead].some((each) => forms.includes(typeof each === "string" ? each : each[0]));
  return (line) =>
    (by === undefined || [line.user, line.token, line.subject, line.certificate].includes(by)) &&
    (event === undefined || line.event === event) &&
    (outcome === undefined || line.outcome === outcome) &&
    (forKey === undefined || namesKey(line)) &&
    Date.parse(line.time) >= sinceMs &&
    Date.parse(line.time) < untilMs;
}

function newest(lines: readonly AuditLine[], count: number): AuditLine[] {
  return lines.toSorted((a, b) => Number(a.time > b.time) - Number(a.time < b.time)).slice(-count);
}

/** Clients choose names, and must not be able to drive a terminal with them. */
function cell(text = "-"): string {
  return asciiJson(text).slice(1, -1);
}

function queryText(lines: readonly AuditLine[], matched: number): string {
  if (matched === 0) return "No line matches. What a member records depends on its --audit\n";
  const rows = lines.map((line) => {
    const { time, member, user = line.certificate, from, event, operation, outcome } = line;
    const details = DETAILS.flatMap((name) => (line[name] === undefined ? [] : `${name}=${asciiJson(line[name])}`));
    return [...[time, member, user, from, event, operation, outcome].map(cell), details.join(" ")];
  });
  const note = matched > lines.length ? `The last ${lines.length} of ${matched} lines; --limit shows more\n` : "";
  return table([["TIME", "MEMBER", "WHO", "FROM", "EVENT", "OPERATION", "OUTCOME", "DETAILS"], ...rows]) + note;
}

function verificationText({ chains, torn, crashes, flaw }: Verification): string {
  const notes = [
    ...torn.map((place) => `${place}: this line has no end, as when a member is killed\n`),
    ...crashes.map((place) => `${place}: the member started without having stopped; its last lines may be missing\n`),
  ].join("");
  if (flaw !== undefined) return `${notes}${flaw.place}: ${flaw.message}\n`;
  if (chains.length === 0) return `${notes}No audit lines were found\n`;
  const rows = chains.map(({ member, chain, firstSeq, lastSeq, dropped, lastHash }) =>
    [member, chain, `${firstSeq}-${lastSeq}`, String(dropped), lastHash].map(cell),
  );
  const verdict = "OK, each chain is intact from its first line here to its last\n";
  return table([["MEMBER", "CHAIN", "SEQ", "DROPPED", "LAST HASH"], ...rows]) + notes + verdict;
}
