import { type Load, STEP_MS } from "../../contract/cluster/status.ts";
import { LoadMeter, type Stretch } from "../../observability/load-meter.ts";
import { Tally } from "../../../common/observability/tally.ts";
import type { NodeApi } from "../../runtime/node-api.ts";
import type { MemberStep } from "./report.ts";

interface Measured extends Stretch {
  readonly readCount: number;
  readonly durationMs: number;
}

export const rounded = (value: number): number => Math.round(value * 100) / 100;

/** Samples a member's load in steps. Steps are aligned to 10 s, so that those of all members can be summed. */
export class Sampler {
  readonly #node: NodeApi;
  readonly #meter: LoadMeter;
  #began: { readonly atMs: number; readonly monotonicMs: number; readonly ranges: number };
  #before: Measured | undefined;

  constructor(node: NodeApi, nowMs: number) {
    this.#node = node;
    this.#meter = new LoadMeter(node.handle);
    this.#began = this.#mark(nowMs);
  }

  /** Load over the current and the previous step. */
  get load(): Load {
    return loadOf(this.#before === undefined ? [this.#measured()] : [this.#before, this.#measured()]);
  }

  /** @returns The step that ended since the last call, if any. */
  look(nowMs: number, databaseBytes: number): MemberStep | undefined {
    const { atMs } = this.#began;
    if (nowMs >= atMs && nowMs < atMs + STEP_MS) return undefined;
    this.#before = this.#measured();
    this.#meter.restart();
    this.#began = this.#mark(nowMs);
    return { atMs, databaseBytes, ...loadOf([this.#before]) };
  }

  close(): void {
    this.#meter.close();
  }

  #mark(nowMs: number) {
    return { atMs: nowMs - (nowMs % STEP_MS), monotonicMs: performance.now(), ranges: this.#node.activity().ranges };
  }

  #measured(): Measured {
    const readCount = Math.max(0, this.#node.activity().ranges - this.#began.ranges);
    return { ...this.#meter.stretch, readCount, durationMs: performance.now() - this.#began.monotonicMs };
  }
}

function loadOf(parts: readonly Measured[]): Load {
  const sum = (of: (part: Measured) => number): number => parts.reduce((total, part) => total + of(part), 0);
  const seconds = Math.max(1, sum(({ durationMs }) => durationMs) / 1000);
  const p99 = (name: keyof Load, of: (part: Measured) => Tally): Partial<Load> => {
    const ms = Tally.quantileMs(parts.map(of), 0.99);
    return ms === undefined ? {} : { [name]: rounded(ms) };
  };
  return {
    writesPerSecond: rounded(sum(({ writes }) => writes.count) / seconds),
    readsPerSecond: rounded(sum(({ readCount }) => readCount) / seconds),
    loopDelayP99Ms: rounded(Math.max(...parts.map(({ loopDelayMs }) => loopDelayMs))),
    ...p99("writeP99Ms", ({ writes }) => writes),
    ...p99("readP99Ms", ({ reads }) => reads),
    ...p99("syncP99Ms", ({ syncs }) => syncs),
  };
}
