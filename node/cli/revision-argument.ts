/** Resolves an argument that is a revision or a time. */
import { HttpConnection } from "../client/http-connection.ts";
import { restCall } from "../client/rest-call.ts";
import { blameOlderMember } from "../client/session/rest-older-member.ts";
import type { Selection } from "../client/store/operations.ts";
import { ConcordError } from "../../common/errors.ts";
import type { RevisionsAtTime } from "../contract/rest-inspection.ts";
import { atAnyEndpoint, type ClientOptions, type CommandIo, parseInteger } from "./context.ts";
import { pastTimeMs } from "./flag-units.ts";
import { timeText } from "./output.ts";
import { pastChanges } from "./past-changes.ts";

/** Clocks that differ by no more than this agree, as in a restore to a time. */
const CLOCK_TOLERANCE_MS = 2_000;

interface Bounds extends RevisionsAtTime {
  /** How far the member's clock is ahead of this machine's, or 0 if they agree. */
  readonly skewMs: number;
}

/**
 * For a time, returns a revision at which the selection was exactly as it was at that time. A member knows only an
 * interval of revisions for a time, so this fails if the selection changed within the interval.
 */
export async function revisionOf(
  [name, text]: readonly [name: string, text: string],
  selection: Selection,
  options: ClientOptions,
  io: CommandIo,
): Promise<number> {
  if (/^-?\d*$/.test(text)) return parseInteger(name, text, 1);
  const timeMs = pastTimeMs(name, text);
  if (timeMs > Date.now())
    throw new ConcordError("CONCORD_USAGE", `${name} is "${text}", which is in the future. Check its time zone`);
  const bounds = await boundsByBothClocks(timeMs, options);
  const { earliest, latest } = bounds;
  if (earliest < latest) {
    const span = { from: earliest + 1, to: latest, limit: 1 };
    const [change] = await pastChanges(options, selection, span).catch((error: unknown) => {
      throw ConcordError.is(error) && error.code === "CONCORD_COMPACTED" ? (tooOld(timeMs, bounds) ?? error) : error;
    });
    if (change !== undefined) throw tooOld(timeMs, bounds) ?? ambiguous(timeMs, change.revision, bounds);
  }
  io.stderr(`Using revision ${latest} for ${timeText(timeMs)}\n`);
  return latest;
}

/** If the clocks of the member and this machine disagree, either may be right, so the bounds cover both. */
async function boundsByBothClocks(timeMs: number, options: ClientOptions): Promise<Bounds> {
  const sentMs = Date.now();
  const bounds = await boundsAt(timeMs, options);
  const { clockMs } = bounds;
  const skewMs = clockMs - Math.min(Math.max(clockMs, sentMs), Date.now());
  if (Math.abs(skewMs) <= CLOCK_TOLERANCE_MS) return { ...bounds, skewMs: 0 };
  const { earliest, latest } = await boundsAt(timeMs + skewMs, options);
  return { ...bounds, earliest: Math.min(earliest, bounds.earliest), latest: Math.max(latest, bounds.latest), skewMs };
}

function boundsAt(timeMs: number, options: ClientOptions): Promise<RevisionsAtTime> {
  const request = (connection: HttpConnection): Promise<RevisionsAtTime> =>
    restCall<RevisionsAtTime>(connection, "GET", `/api/v1/changes/at?timeMs=${Math.max(0, timeMs)}`).catch(
      (error: unknown) => {
        throw ConcordError.is(error) ? blameOlderMember(error, connection.url) : error;
      },
    );
  return atAnyEndpoint(options, () => Promise.resolve(HttpConnection), request, { repeatable: true });
}

/** Returns undefined if the member knows the times of the revisions in question. */
function tooOld(timeMs: number, { earliest, oldest }: Bounds): ConcordError | undefined {
  if (oldest !== undefined && oldest.revision <= earliest + 1) return undefined;
  const since = oldest?.timeMs === undefined ? "" : ` (${timeText(oldest.timeMs)})`;
  const known =
    oldest === undefined ? "of any revision since its restart" : `before revision ${oldest.revision}${since}`;
  const message =
    `Cannot find the revision for ${timeText(timeMs)}: the member does not know the times ${known}. ` +
    "Give a revision from concord history --prefix, or try another member with --endpoints";
  return new ConcordError("CONCORD_CONDITION_FAILED", message);
}

function ambiguous(timeMs: number, revision: number, { skewMs }: Bounds): ConcordError {
  const cause =
    skewMs === 0
      ? "it was made in that second, or while a clock was wrong"
      : `the clocks of the member and this machine differ by ${Math.round(Math.abs(skewMs) / 1000)} s`;
  const message =
    `Cannot find the revision for ${timeText(timeMs)}: revision ${revision} changed these keys, and it may be before ` +
    `or after that time, because ${cause}. Give revision ${revision - 1} for the state ` +
    "before that change, or choose one from concord history --prefix";
  return new ConcordError("CONCORD_CONDITION_FAILED", message);
}
