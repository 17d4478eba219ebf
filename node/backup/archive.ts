import { ConcordError } from "../contract/errors.ts";
import type { Index } from "../raft/types.ts";
import type { Folder } from "./location.ts";

/**
 * What `concord snapshot ship` puts under a prefix: whole backups of a cluster, and behind them its log in segments. Names
 * say what is in them, so that a list is enough to know what can be restored:
 *
 *     <cluster id>/snapshot-<index>-r<revision>-<time>.zst
 *     <cluster id>/log-<first index>-<last index>-r<revision>-<time>.zst
 *
 * Nothing is ever changed. Segments may overlap: an entry is the same in all of them.
 */
export interface Stored extends Contents {
  /** In the folder. */
  readonly name: string;
}

export interface Contents extends Point {
  readonly type: "snapshot" | "log";
  /** 16 hex digits. */
  readonly clusterId: string;
  /** The first entry is the one behind it; of a snapshot, the last one that is in it. */
  readonly after: Index;
}

/** A state of a cluster: everything up to `index` is in it. */
export interface Point {
  readonly index: Index;
  readonly revision: number;
  /** Everything that happened by then is in it, unix ms. */
  readonly timeMs: number;
}

/** What to restore: the first state with a revision, or the last one by a time. @default the newest there is */
export interface Target {
  readonly revision?: number | undefined;
  /** Unix ms. */
  readonly timeMs?: number | undefined;
}

/** Every state from the first to the last can be restored. */
export interface Range {
  readonly clusterId: string;
  readonly from: Point;
  readonly to: Point;
}

export interface Gap {
  readonly clusterId: string;
  readonly first: Index;
  readonly last: Index;
}

/** A full backup, and how far the log extends after it. */
export interface Chain {
  readonly snapshot: Stored;
  readonly end: Point;
}

const STORED =
  /(?:^|\/)([0-9a-f]{16})\/(?:snapshot|log-(\d{16}))-(\d{16})-r(\d+)-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)\.(\d{3})Z\.zst$/;

/** Gives contents their name. */
export function named(contents: Contents): Stored {
  const { type, clusterId, after, index, revision, timeMs } = contents;
  const digits = (position: Index): string => String(position).padStart(16, "0");
  const kind = type === "snapshot" ? type : `${type}-${digits(after + 1)}`;
  const time = new Date(timeMs).toISOString().replaceAll(/[:-]/g, "");
  return { ...contents, name: `${clusterId}/${kind}-${digits(index)}-r${revision}-${time}.zst` };
}

/** Undefined for whatever else lies there. @param path - with the folder's name, which may end with the cluster's id */
export function contentsOf(path: string): Contents | undefined {
  const match = STORED.exec(path);
  if (match === null) return undefined;
  const [, clusterId = "", first, index = "", revision = "", ...time] = match;
  const [year = 0, month = 1, ...rest] = time.map(Number);
  const timeMs = Date.UTC(year, month - 1, ...rest);
  const shared = { clusterId, index: Number(index), revision: Number(revision), timeMs };
  if (first === undefined) return { type: "snapshot", after: shared.index, ...shared };
  return { type: "log", after: Number(first) - 1, ...shared };
}

/** What there is of one cluster. */
export class Archive {
  readonly clusterId: string;
  /** Ascending. */
  readonly snapshots: readonly Stored[];
  /** By their first entries, ascending. */
  readonly segments: readonly Stored[];
  /** Where the log has no gap, ascending. */
  readonly runs: readonly { readonly after: Index; readonly end: Point }[];

  constructor(clusterId: string, stored: readonly Stored[]) {
    this.clusterId = clusterId;
    this.snapshots = stored.filter(({ type }) => type === "snapshot").sort(byIndex);
    this.segments = stored.filter(({ type }) => type === "log").sort((a, b) => a.after - b.after);
    const runs: { after: Index; end: Point }[] = [];
    for (const segment of this.segments) {
      const run = runs.at(-1);
      if (run === undefined || segment.after > run.end.index) runs.push({ after: segment.after, end: segment });
      else run.end = later(run.end, segment);
    }
    this.runs = runs;
  }

  /** What is left when these go. */
  without(names: readonly string[]): Archive {
    const left = [...this.snapshots, ...this.segments].filter(({ name }) => !names.includes(name));
    return new Archive(this.clusterId, left);
  }

  /** The newest state there is anything of. */
  get end(): Point | undefined {
    const ends = [...this.runs.map(({ end }) => end), ...this.snapshots];
    return ends.length === 0 ? undefined : ends.reduce(later);
  }

  chains(): readonly Chain[] {
    return this.snapshots.map((snapshot) => {
      const run = this.#runWith(snapshot.index);
      return { snapshot, end: run === undefined ? snapshot : later(run.end, snapshot) };
    });
  }

  ranges(): readonly Range[] {
    const ranges: Range[] = [];
    for (const { snapshot, end } of this.chains()) {
      const last = ranges.at(-1);
      if (last?.to.index === end.index) ranges[ranges.length - 1] = { ...last, to: end };
      else ranges.push({ clusterId: this.clusterId, from: snapshot, to: end });
    }
    return ranges;
  }

  /** Entries that are missing between others, or in front of a whole backup. */
  gaps(): readonly Gap[] {
    const alone = this.snapshots.filter(({ index }) => this.#runWith(index) === undefined);
    const known = [...this.runs, ...alone.map((snapshot) => ({ after: snapshot.index, end: snapshot }))];
    known.sort((a, b) => a.after - b.after);
    return known.slice(1).map(({ after }, at) => {
      const first = (known[at]?.end.index ?? 0) + 1;
      return { clusterId: this.clusterId, first, last: after };
    });
  }

  /** The segment that leads furthest from an entry on. */
  segmentAfter(index: Index): Stored | undefined {
    let best: Stored | undefined;
    for (const segment of this.segments) {
      if (segment.after > index) break;
      if (segment.index > (best?.index ?? index)) best = segment;
    }
    return best;
  }

  #runWith(index: Index): Archive["runs"][number] | undefined {
    return this.runs.find(({ after, end }) => after <= index && index <= end.index);
  }
}

/** Of all clusters in a folder, the one with the newest state first. */
export async function archivesIn(folder: Folder): Promise<readonly Archive[]> {
  const clusters = new Map<string, Stored[]>();
  for (const name of await folder.list()) {
    const contents = contentsOf(`${folder.name}${name}`);
    if (contents === undefined) continue;
    const all = clusters.get(contents.clusterId) ?? [];
    all.push({ ...contents, name });
    clusters.set(contents.clusterId, all);
  }
  return [...clusters]
    .map(([clusterId, all]) => new Archive(clusterId, all))
    .sort((a, b) => (b.end?.timeMs ?? 0) - (a.end?.timeMs ?? 0));
}

/**
 * The whole backup to begin with. Of several clusters, the newest that was ever in that state.
 *
 * @throws ConcordError `CONCORD_FILE_FAILED` when there is none; it says what can be restored
 */
export function chainTo(target: Target, archives: readonly Archive[], folder: string): Chain {
  for (const archive of archives) {
    const chain = chainIn(archive.chains(), target);
    if (chain !== undefined) return chain;
  }
  const ranges = archives.flatMap((archive) => archive.ranges());
  const what = target.revision === undefined ? timeText(target.timeMs) : `revision ${target.revision}`;
  const has = ranges.length === 0 ? "it contains no full backup" : `it covers ${ranges.map(rangeText).join(", and ")}`;
  throw new ConcordError("CONCORD_FILE_FAILED", `"${folder}" cannot be restored to ${what}: ${has}`);
}

function chainIn(chains: readonly Chain[], { revision, timeMs }: Target): Chain | undefined {
  if (revision !== undefined) {
    const reaching = chains.filter(({ snapshot, end }) => snapshot.revision <= revision && revision <= end.revision);
    // The first state with that revision, whichever backups are there: members that are restored one by one must agree.
    return reaching.findLast(({ snapshot }) => snapshot.revision < revision) ?? reaching[0];
  }
  if (timeMs !== undefined)
    return chains.findLast(({ snapshot, end }) => snapshot.timeMs <= timeMs && timeMs <= end.timeMs);
  return chains.reduce<Chain | undefined>(
    (best, chain) => (best === undefined || chain.end.index >= best.end.index ? chain : best),
    undefined,
  );
}

export function rangeText({ from, to }: Range): string {
  const text = ({ revision, timeMs }: Point): string => `revision ${revision} (${timeText(timeMs)})`;
  return from.index === to.index ? text(from) : `${text(from)} to ${text(to)}`;
}

const timeText = (timeMs: number | undefined): string =>
  timeMs === undefined ? "any state" : new Date(timeMs).toISOString();

const byIndex = (a: Point, b: Point): number => a.index - b.index || a.timeMs - b.timeMs;

const later = (a: Point, b: Point): Point =>
  b.index > a.index || (b.index === a.index && b.timeMs > a.timeMs) ? b : a;
