import { countWhile } from "../../machine/count-while.ts";
import type { Environment } from "../environment.ts";

export type Clocks = Pick<Environment, "now" | "wallTime">;

/** Reasons for deleting keys that no request named. */
export const CAUSES = ["leaseExpired", "leaseRevoked", "ttlExpired"] as const;

/** The time and author of a revision. */
export interface Origin {
  /** Unix ms, truncated to the second. */
  readonly timeMs: number | undefined;
  /** Empty for an administrator who is not a user. */
  readonly user: string | undefined;
  readonly cause: (typeof CAUSES)[number] | undefined;
}

const BYTES_MAX = 5 * 1024 * 1024;
const BLOCK_RUNS = 4096;
const RUN_BYTES = 8 + 4 + 4 + 4 + 2 + 1;
/** Memory overhead of a name, in addition to its characters. */
const NAME_BYTES = 32;
/** A stamp may be this far ahead of the member's clock and still count as right, as in a restore to a time. */
const TOLERANCE_SECONDS = 2;

/** Runs of revisions with the same origin. Each block has its own table of user names, which is freed with it. */
class Block {
  readonly firstRevisions = new Float64Array(BLOCK_RUNS);
  /** The second of the monotonic clock in which the first revision was applied. */
  readonly appliedSeconds = new Uint32Array(BLOCK_RUNS);
  /** In these four arrays, 0 means unknown. The first has the key time by which the run ended, in seconds. */
  readonly keySeconds = new Uint32Array(BLOCK_RUNS);
  readonly seconds = new Uint32Array(BLOCK_RUNS);
  readonly users = new Uint16Array(BLOCK_RUNS);
  readonly causes = new Uint8Array(BLOCK_RUNS);
  readonly names: (string | undefined)[] = [undefined];
  length = 0;
  bytes = BLOCK_RUNS * RUN_BYTES;
}

/** The origins of the newest revisions, without a gap, in a bounded amount of memory. */
export class Origins {
  readonly #clocks: Clocks;
  readonly #bytesMax: number;
  #blocks: Block[] = [];
  /** Position of each name in the newest block. */
  readonly #positions = new Map<string, number>();
  #newest = 0;

  constructor(clocks: Clocks, bytesMax = BYTES_MAX) {
    this.#clocks = clocks;
    this.#bytesMax = bytesMax;
  }

  get oldestRevision(): number | undefined {
    return this.#blocks[0]?.firstRevisions[0];
  }

  /**
   * @param revision - must follow the previous one, except after `forgetAll`
   * @param keyTimeMs - 0 if the downtime before the revision was not counted
   */
  add(revision: number, { timeMs = 0, user, cause }: Origin, keyTimeMs = 0): void {
    this.#newest = revision;
    const second = Math.floor(timeMs / 1000);
    const code = cause === undefined ? 0 : CAUSES.indexOf(cause) + 1;
    let block = this.#blocks.at(-1);
    if (block !== undefined) {
      const last = block.length - 1;
      const isSameUser = block.names[block.users[last] as number] === user;
      const isSameTime = block.seconds[last] === second && keyTimeMs <= 1000 * (block.keySeconds[last] as number);
      if (isSameUser && isSameTime && block.causes[last] === code) return;
    }
    if (block === undefined || block.length === BLOCK_RUNS) block = this.#beginBlock();
    block.firstRevisions[block.length] = revision;
    block.seconds[block.length] = second;
    block.keySeconds[block.length] = keyTimeMs === 0 ? 0 : Math.ceil(keyTimeMs / 1000) + 1;
    block.appliedSeconds[block.length] = Math.ceil(this.#clocks.now() / 1000);
    block.users[block.length] = user === undefined ? 0 : this.#placeOf(block, user);
    block.causes[block.length] = code;
    block.length += 1;
  }

  of(revision: number): Origin | undefined {
    const block = this.#blocks.findLast(({ firstRevisions }) => (firstRevisions[0] as number) <= revision);
    if (block === undefined || revision > this.#newest) return undefined;
    const run = countWhile(block.length, (each) => (block.firstRevisions[each] as number) <= revision) - 1;
    const second = block.seconds[run] as number;
    return {
      timeMs: second === 0 ? undefined : 1000 * second,
      user: block.names[block.users[run] as number],
      cause: CAUSES[(block.causes[run] as number) - 1],
    };
  }

  /**
   * Returns bounds for the revision that the store had at a time. Revisions of the same second, and those whose time is
   * unknown, lie between them. So do those whose stamp is later than the moment at which they were applied, as the
   * clock dates that moment now. Such a stamp came from a clock that was ahead, even if it seemed right at the time.
   * A stamp from a clock that was behind is recognized by its key time.
   *
   * @param epochMs - the Unix time at which key time was 0, according to the newest record of the voters' clocks
   */
  boundsAt(
    timeMs: number,
    currentRevision: number,
    epochMs = 0,
  ): { readonly earliest: number; readonly latest: number } {
    const target = Math.floor(timeMs / 1000);
    const offsetSeconds = (this.#clocks.wallTime() - this.#clocks.now()) / 1000;
    let latest = currentRevision;
    let runEnd = this.#newest;
    for (const { firstRevisions, seconds, appliedSeconds, keySeconds, length } of this.#blocks.toReversed())
      for (let run = length - 1; run >= 0; run -= 1) {
        const second = seconds[run] as number;
        const datedSecond = keySeconds[run] === 0 ? 0 : (keySeconds[run] as number) + epochMs / 1000;
        // The key time of a run is rounded up by as much as two seconds, and its stamp down by one.
        const isBehind = datedSecond > second + 3 + TOLERANCE_SECONDS;
        if (second !== 0 && (isBehind ? datedSecond : second) < target) return { earliest: runEnd, latest };
        runEnd = (firstRevisions[run] as number) - 1;
        const isAhead = second > (appliedSeconds[run] as number) + offsetSeconds + TOLERANCE_SECONDS;
        if (second > target && !isAhead) latest = runEnd;
      }
    return { earliest: 1, latest };
  }

  forgetAll(): void {
    this.#blocks = [];
  }

  #beginBlock(): Block {
    const block = new Block();
    this.#positions.clear();
    this.#blocks.push(block);
    let bytes = this.#blocks.reduce((sum, each) => sum + each.bytes, 0);
    while (bytes > this.#bytesMax && this.#blocks.length > 1) bytes -= (this.#blocks.shift() as Block).bytes;
    return block;
  }

  #placeOf(block: Block, name: string): number {
    let position = this.#positions.get(name);
    if (position === undefined) {
      position = block.names.push(name) - 1;
      block.bytes += NAME_BYTES + name.length;
      this.#positions.set(name, position);
    }
    return position;
  }
}
