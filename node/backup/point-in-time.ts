import { ConcordError } from "../../common/errors.ts";
import type { Index } from "../raft/types.ts";
import { snapshotChunks } from "../runtime/replica/snapshot-chunks.ts";
import { type Archive, archivesIn, type Chain, type Stored, type Target } from "./archive.ts";
import { chooseChain } from "./choose-chain.ts";
import { segmentEntries } from "./log-segment.ts";
import { type Folder, locationError, type Source } from "../../common/objects/location.ts";
import { Replay } from "./replay.ts";
import { ReplayCheck } from "./replay-check.ts";
import { unreadable } from "./snapshot-file.ts";

/** A past state, which reads like a backup taken at that time. */
export interface PointInTime extends Source {
  readonly chain: Chain;
  /** Set if the newest state was requested, and a missing file makes it unreachable. */
  readonly warning: string | undefined;
}

/**
 * Finds the full backup and the log that lead to a state.
 *
 * @throws ConcordError `CONCORD_FILE_FAILED` if the state is unreachable or ambiguous; the message lists what can be restored.
 * `read` fails with the same code for a damaged or missing file.
 */
export async function pointInTime(folder: Folder, target: Target): Promise<PointInTime> {
  const archives = await archivesIn(folder);
  const chain = await chooseChain(folder, archives, target);
  const wantsNewest = target.revision === undefined && target.timeMs === undefined;
  const warning = wantsNewest ? missingFilesWarning(folder, archives[0], chain) : undefined;
  return { name: folder.name, chain, warning, read: () => Promise.resolve(stateAt(folder, chain, target)) };
}

function missingFilesWarning({ name }: Folder, newest: Archive | undefined, chain: Chain): string | undefined {
  if (newest?.end === undefined) return undefined;
  const { clusterId } = chain.snapshot;
  const advice = "check that the folder was copied completely";
  if (newest.clusterId !== clusterId)
    return `"${name}" has newer files of cluster ${newest.clusterId}, but they cannot be restored, so cluster ${clusterId} is used: ${advice}`;
  if (newest.end.index <= chain.end.index) return undefined;
  return `"${name}" has data up to revision ${newest.end.revision}, but files are missing, so only revision ${chain.end.revision} can be restored: ${advice}`;
}

async function* stateAt(folder: Folder, { snapshot, end }: Chain, target: Target): AsyncGenerator<Uint8Array> {
  const replay = await Replay.from(folder.location(snapshot.name), target, snapshot);
  const log = new LogReader(folder, snapshot.clusterId);
  const replayCheck = new ReplayCheck(folder, snapshot, replay);
  let { isAtTarget } = replay;
  while (!isAtTarget && replay.index < end.index) {
    const segment = await log.segmentAfter(replay.index);
    replayCheck.enter(segment);
    try {
      for await (const entries of segmentEntries(folder, segment)) {
        replayCheck.check(entries);
        isAtTarget = replay.apply(entries, end.index);
        replayCheck.applied(entries);
        if (isAtTarget) break;
      }
    } catch (error) {
      // A shipper that is still running replaces the last segments with longer ones.
      if (replayCheck.isBroken || (await log.has(segment))) throw unreadable(`${folder.name}${segment.name}`, error);
    }
  }
  if (target.revision !== undefined && replay.machine.revision !== target.revision)
    throw locationError(`"${folder.name}" is damaged`, `its log does not lead to revision ${target.revision}`);
  // A reader may use the state as soon as it is complete, so its end is withheld until the last check has passed.
  let withheld: readonly Uint8Array[] = [];
  for (const chunks of snapshotChunks(replay.machine, replay.term)) {
    yield* withheld;
    withheld = chunks;
  }
  await replayCheck.checkRest();
  yield* withheld;
}

/** Tracks a cluster's current segments, which may be replaced while they are being read. */
class LogReader {
  readonly #folder: Folder;
  readonly #clusterId: string;
  #archive: Archive | undefined;

  constructor(folder: Folder, clusterId: string) {
    this.#folder = folder;
    this.#clusterId = clusterId;
  }

  async segmentAfter(index: Index): Promise<Stored> {
    const segment = (this.#archive ?? (await this.#refresh())).segmentAfter(index);
    if (segment !== undefined) return segment;
    throw new ConcordError("CONCORD_FILE_FAILED", `"${this.#folder.name}" is missing the log after entry ${index}`);
  }

  /** Lists the folder again. */
  async has({ name }: Stored): Promise<boolean> {
    return (await this.#refresh()).segments.some((segment) => segment.name === name);
  }

  async #refresh(): Promise<Archive> {
    const found = (await archivesIn(this.#folder)).find(({ clusterId }) => clusterId === this.#clusterId);
    if (found === undefined)
      throw locationError(`"${this.#folder.name}" cannot be read`, "its files were removed during the restore");
    this.#archive = found;
    return found;
  }
}
