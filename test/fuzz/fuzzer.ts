import { setImmediate as nextTurn } from "node:timers/promises";
import { Prng } from "../support/prng.ts";
import { Coverage } from "./coverage.ts";
import { mutate } from "./mutator.ts";
import type { FuzzTarget } from "./target.ts";

const INPUT_BYTES_MAX = 4096;
const BATCH_SIZE = 100;

export interface FuzzOptions {
  readonly seed: number | string;
  /** Maximum number of inputs. */
  readonly inputs: number;
  /** Uses coverage to keep inputs. This is slow, and V8's counts vary between runs. */
  readonly guided: boolean;
  /** The monotonic time at which to stop. @default never */
  readonly untilMs?: number;
  /** Called before each input runs, so that another thread can report it if it hangs. */
  readonly onInput?: (bytes: Uint8Array) => void;
}

export interface FuzzResult {
  readonly inputs: number;
  /** The seeds, and the inputs that reached new code. */
  readonly corpus: readonly Uint8Array[];
  readonly defect: { readonly input: Uint8Array; readonly error: unknown } | undefined;
}

/** A worker's job: the target, and the buffer in which it records each input before running it. */
export interface FuzzJob {
  readonly target: string;
  readonly seed: string;
  readonly seconds: number;
  /** Limits each of the two halves of the run. @default no limit */
  readonly inputs?: number;
  /** The number of inputs (u32), the length of the current one (u32), and its bytes. */
  readonly current: SharedArrayBuffer;
}

export interface FuzzReport {
  readonly inputs: number;
  /** The size of the corpus, including the seeds. */
  readonly corpus: number;
  /** The input in hex, and the error that it caused. */
  readonly defect: { readonly input: string; readonly error: string } | undefined;
}

/** Feeds a decoder with mutations of its corpus, and adds those that reach new code. Stops at the first defect. */
export async function fuzz(target: FuzzTarget, options: FuzzOptions): Promise<FuzzResult> {
  const { inputs: inputsMax, untilMs = Number.POSITIVE_INFINITY, onInput = () => undefined } = options;
  const random = new Prng(`${target.name}/${options.seed}`);
  const words = (target.words ?? []).map((word) => Buffer.from(word));
  const corpus = [new Uint8Array(0), ...target.seeds];
  let inputs = 0;
  const defectOf = (input: Uint8Array): FuzzResult["defect"] => {
    inputs += 1;
    onInput(input);
    try {
      target.run(input);
      return undefined;
    } catch (error) {
      return { input, error };
    }
  };
  using coverage = options.guided
    ? new Coverage((url) => /\/node\/[^?]*\.ts/.test(url) && !url.includes("node_modules"))
    : undefined;
  for (const input of corpus) {
    const defect = defectOf(input);
    if (defect !== undefined) return { inputs, corpus, defect };
  }
  coverage?.take({ remember: true });
  while (inputs < inputsMax && performance.now() < untilMs) {
    // Deferred work belongs to the inputs that scheduled it, and holds memory until it runs.
    await nextTurn();
    const made = Array.from({ length: BATCH_SIZE }, () => mutate({ random, corpus, words, bytesMax: INPUT_BYTES_MAX }));
    for (const input of made) {
      const defect = defectOf(input);
      if (defect !== undefined) return { inputs, corpus, defect };
    }
    if (coverage !== undefined) corpus.push(...reaching(target, made, coverage));
  }
  return { inputs, corpus, defect: undefined };
}

/** Finds the inputs that reach new code by running them again, one at a time. */
function reaching(target: FuzzTarget, inputs: readonly Uint8Array[], coverage: Coverage): Uint8Array[] {
  const found: Uint8Array[] = [];
  let left = coverage.take({ remember: false });
  for (const input of inputs) {
    if (left <= 0) break;
    target.run(input);
    const reached = coverage.take({ remember: true });
    if (reached > 0) found.push(input);
    left -= reached;
  }
  return found;
}

export function errorText(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
