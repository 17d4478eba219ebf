/** Reads queues for the library, the commands and the console. No cost here grows with the length of a queue. */
import { ConcordError } from "../../../common/errors.ts";
import { CLAIMS, DELAYED, FAILED, JOBS, STATE, VALUES } from "../../contract/queue-layout.ts";
import { delayOf } from "../../contract/version2/queue-marks.ts";
import { checkedInteger, type Names, oneOf, optionsOf, textOf, unexpected } from "./checks.ts";
import type { Selection } from "./operations.ts";
import { jobKeys, keysAfter } from "./queue-keys.ts";
import type { Failure } from "./queue-worker.ts";
import { type CutOption, READ_MODE, READ_OPTIONS, type ReadMode } from "./settings.ts";
import type { KeyValueStore } from "./store.ts";
import type { TextRow } from "./text-reads.ts";

export const JOB_STATES = ["waiting", "delayed", "running", "failed"] as const;
export type JobState = (typeof JOB_STATES)[number];

export interface JobCounts {
  readonly waiting: number;
  readonly delayed: number;
  /** Undefined if more than 20,000 jobs are delayed or running. `delayed` then counts both. */
  readonly running: number | undefined;
  readonly failed: number;
}

export interface JobsOptions extends ReadMode, CutOption {
  /** Maximum number of jobs, at most 1000. @default 100 */
  readonly limit?: number | undefined;
  /** Continues after the page that returned this cursor. */
  readonly cursor?: string | undefined;
}

export interface ListedJob {
  readonly id: string;
  /** The attempts so far, including a running one. */
  readonly attempts: number;
  /** The job's value as JSON text. It is not validated, and `valueBytesMax` truncates it. */
  readonly text: string;
  /** The full length of the value. */
  readonly valueBytes: number;
  /** The revision at which the job entered its state. `retry` takes it as `ifRevision`. */
  readonly revision: number;
  /** For a failed job: the message of the last attempt's error. */
  readonly error?: string;
  /** For a failed job: the Unix time in milliseconds on its worker's clock. An older worker or a full store may omit it. */
  readonly failedAtMs?: number;
  /** For a delayed job: the time that is left. */
  readonly delayMs?: number;
}

export interface JobPage {
  /** Sorted by id, which is not the order in which they run. */
  readonly jobs: readonly ListedJob[];
  /** Present if more jobs may follow, even if this page is empty. */
  readonly cursor?: string;
}

export interface FoundQueues {
  readonly queues: readonly (JobCounts & { readonly prefix: string })[];
  /** False if the search has skipped folders or queues. A longer prefix finds those. */
  readonly isComplete: boolean;
}

const JOBS_OPTIONS: Names<JobsOptions> = { limit: true, cursor: true, ...READ_OPTIONS };
const PAGE_ROWS = 1000;
/** A page of jobs ends after this many reads, because the jobs of one state can be rare among those of the others. */
const READS_PER_PAGE = 10;
/** Only the value of a claim tells a running job from a delayed one, so counting them is a scan. */
const CLAIMS_SCANNED_MAX = 20_000;
const FOLDERS_MAX = 300;
const QUEUES_MAX = 100;
const PARALLEL_READS = 20;

export async function countJobs(store: KeyValueStore, prefix: string, options?: ReadMode): Promise<JobCounts> {
  const mode = optionsOf("counts", options, READ_MODE);
  const claims = { prefix: prefix + STATE + CLAIMS };
  // The counts do not share a revision, because counting at any but the newest one visits each key.
  const [claimed, unfinished, failed] = await Promise.all([
    store.count(claims, mode),
    store.count({ prefix: prefix + STATE + JOBS }, mode),
    store.count({ prefix: prefix + FAILED }, mode),
  ]);
  const waiting = Math.max(0, unfinished - claimed);
  if (claimed > CLAIMS_SCANNED_MAX) return { waiting, delayed: claimed, running: undefined, failed };
  const delayed = claimed === 0 ? 0 : await store.count(claims, { ...mode, where: { value: DELAYED } });
  return { waiting, delayed, running: Math.max(0, claimed - delayed), failed };
}

export async function listJobs(
  store: KeyValueStore,
  prefix: string,
  state: JobState,
  options?: JobsOptions,
): Promise<JobPage> {
  const { limit = 100, cursor: start, valueBytesMax, ...mode } = optionsOf("jobs", options, JOBS_OPTIONS);
  if (checkedInteger("limit", limit, 1) > PAGE_ROWS) throw unexpected("limit", limit, `at most ${PAGE_ROWS}`);
  const folders = { waiting: STATE + JOBS, delayed: STATE + CLAIMS, running: STATE + CLAIMS, failed: FAILED };
  const folder = prefix + folders[oneOf("state", state, JOB_STATES)];
  const idOf = ({ key }: TextRow): string => key.slice(folder.length);

  const inState = async (rows: readonly TextRow[], revision: number): Promise<readonly TextRow[]> => {
    const first = rows[0];
    const last = rows.at(-1);
    if (state === "failed" || first === undefined || last === undefined) return rows;
    if (state !== "waiting") return rows.filter(({ value }) => (value === DELAYED) === (state === "delayed"));
    const claims = prefix + STATE + CLAIMS;
    const range: Selection = { from: claims + idOf(first), to: `${claims}${idOf(last)}\0` };
    const claimed = new Set((await store.listText(range, { ...mode, revision, keysOnly: true })).map(({ key }) => key));
    return rows.filter((row) => !claimed.has(claims + idOf(row)));
  };

  const describe = async (row: TextRow, revision: number): Promise<ListedJob> => {
    const id = idOf(row);
    const at = { ...mode, revision };
    const keys = jobKeys(prefix, id);
    const [[value], counters] = await Promise.all([
      store.listText({ key: keys.value }, { ...at, valueBytesMax }),
      folder.endsWith(CLAIMS) ? store.listText({ key: keys.job }, at) : [row],
    ]);
    return {
      id,
      attempts: Number(counters.at(0)?.value) || 0,
      text: value?.value ?? "",
      valueBytes: value?.valueBytes ?? 0,
      revision: row.modRevision,
      ...(state === "failed" && failureOf(row.value)),
      ...(state === "delayed" && { delayMs: delayLeft(row) }),
    };
  };

  const jobs: ListedJob[] = [];
  let cursor = textOf("cursor", start ?? "");
  for (let reads = 0; reads < READS_PER_PAGE && jobs.length < limit; reads += 1) {
    const page = await store.pageText(keysAfter(folder, cursor), { ...mode, limit: reads === 0 ? limit : PAGE_ROWS });
    const matching = await inState(page.rows, page.revision);
    const taken = matching.slice(0, limit - jobs.length);
    jobs.push(...(await inGroups(taken, (row) => describe(row, page.revision))));
    const isCut = taken.length < matching.length;
    const last = (isCut ? taken : page.rows).at(-1);
    if (last === undefined || (!isCut && !page.more)) return { jobs };
    cursor = idOf(last);
  }
  return { jobs, cursor };
}

/** After a stop of the cluster, the wall clock ends a delay before its TTL does. */
function delayLeft({ ttlMs = 0, contentType }: TextRow): number {
  const delay = delayOf(contentType);
  return delay === undefined ? ttlMs : Math.max(0, Math.min(ttlMs, delay.sinceMs + delay.delayMs - Date.now()));
}

/** Another program may have written the record, so it need not be a `Failure`. */
function failureOf(text: string): Failure & Pick<ListedJob, "failedAtMs"> {
  try {
    const { attempts, error, failedAtMs } = JSON.parse(text) as Record<string, unknown>;
    const isTime = typeof failedAtMs === "number" && !Number.isNaN(new Date(failedAtMs).getTime());
    return {
      attempts: Number(attempts) || 0,
      error: typeof error === "string" ? error : "",
      ...(isTime && { failedAtMs }),
    };
  } catch {
    return { attempts: 0, error: "" };
  }
}

/**
 * Finds the queues at or below a prefix that have jobs and that the caller may read, with their counts. It recognizes
 * them by their folders, and searches at most 300 folders.
 */
export async function findQueues(store: KeyValueStore, prefix = "", options?: ReadMode): Promise<FoundQueues> {
  const mode = optionsOf("findQueues", options, READ_MODE);
  const found: string[] = [];
  let cutFolders = 0;
  let pending = [{ prefix: textOf("prefix", prefix), width: 1 }];
  for (let budget = FOLDERS_MAX; pending.length > 0 && budget > 0 && found.length < QUEUES_MAX;) {
    // Folders with few siblings go first, so that a folder for each customer does not use up the budget.
    pending.sort((a, b) => a.width - b.width);
    const group = pending.splice(0, Math.min(budget, PARALLEL_READS));
    budget -= group.length;
    const below = await inGroups(group, async (parent) => {
      const { entries, cursor } = await store.folder(parent.prefix, { ...mode, limit: PAGE_ROWS });
      if (cursor !== undefined) cutFolders += 1;
      const folders = entries.filter((entry) => entry.type === "folder");
      const own = [VALUES, STATE, FAILED].map((name) => folders.find((each) => each.prefix === parent.prefix + name));
      const isQueue = parent.prefix.endsWith("/") && own[0] !== undefined && (own[1] ?? own[2]) !== undefined;
      if (isQueue) found.push(parent.prefix);
      // A job has at least two keys.
      const others = folders.filter((each) => each.keys > 1 && !(isQueue && own.includes(each)));
      return others.map((each) => ({ prefix: each.prefix, width: parent.width * (others.length + 1) }));
    });
    pending = pending.concat(...below);
  }
  const counted = await inGroups(found.sort(), async (each) => {
    const counts = await countJobs(store, each, mode).catch(unlessDenied);
    return counts && JOB_STATES.some((state) => (counts[state] ?? 0) > 0) ? [{ prefix: each, ...counts }] : [];
  });
  return { queues: counted.flat(), isComplete: cutFolders === 0 && pending.length === 0 };
}

/** A caller may see a queue's folders through permissions for only some of its keys. */
function unlessDenied(error: unknown): undefined {
  if (!ConcordError.is(error) || error.code !== "CONCORD_PERMISSION_DENIED") throw error;
  return undefined;
}

async function inGroups<T, R>(items: readonly T[], read: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  for (let at = 0; at < items.length; at += PARALLEL_READS)
    results.push(...(await Promise.all(items.slice(at, at + PARALLEL_READS).map(read))));
  return results;
}
