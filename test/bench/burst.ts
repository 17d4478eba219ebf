import { sum } from "../support/quantile.ts";
import type { Operation } from "./callers.ts";
import { report } from "./command-line.ts";
import {
  DATA,
  GENERATOR_WARM_UP_MS,
  printLine,
  SECONDS,
  type Starts,
  type Timing,
  WARM_UP_SECONDS,
} from "./comparison.ts";
import { generate } from "./generator.ts";
import { medianOf, oneAtATime, settle } from "./isolation.ts";
import type { LoadResult } from "./load.ts";
import { fill } from "./measurement.ts";
import type { Subject } from "./subjects.ts";

// `npm run bench -- cluster --kinds burst`: strong reads on an idle cluster, and right after a burst of puts.

const LOAD = { ...DATA, connections: 16, inFlight: 64, warmUpMs: GENERATOR_WARM_UP_MS };
/** An average over the whole load would hide a short collapse, and a single second is too noisy. */
const WINDOW_SECONDS = 3;
const KEPT_PERCENT_MIN = 80;

interface Round {
  readonly before: LoadResult;
  readonly after: LoadResult;
}

/** Prints the medians of the rounds. The exit status is 1 if Concord's reads keep too little of their rate. */
export async function compareAfterBurst(starts: Starts, { rounds, seconds = SECONDS.put }: Timing): Promise<void> {
  const measured = await oneAtATime([...starts], rounds, async ([, start]) => {
    const subject = await start();
    try {
      return await measureRound(subject, seconds);
    } finally {
      await subject.stop();
    }
  });
  printLine("get 64", "", ["/s", "slowest /s", "p99 ms"]);
  for (const [[name], all] of measured) {
    for (const when of ["before", "after"] as const) {
      const cell = (figure: (result: LoadResult) => number, digits = 0): string =>
        medianOf(all.map((round) => figure(round[when]))).toFixed(digits);
      printLine(`${when} a burst`, name, [cell(rateOf), cell(slowestRateOf), cell(({ p99Ms }) => p99Ms, 2)]);
    }
    const percent = medianOf(all.map(({ before, after }) => (100 * slowestRateOf(after)) / slowestRateOf(before)));
    const text = `${percent.toFixed(0)}% of the rate in the slowest ${WINDOW_SECONDS} s`;
    report(`${name}'s reads after a burst`, text, name === "concord" ? percent >= KEPT_PERCENT_MIN : undefined);
  }
}

async function measureRound(subject: Subject, seconds: number): Promise<Round> {
  const run = async (kind: Operation, duration: number): Promise<LoadResult> => {
    const target = { credentials: subject.credentials, host: await subject.leader() };
    const result = await generate({ ...LOAD, ...target, kind, measureMs: 1000 * duration });
    if (result.failed > 0) throw new Error(`${result.failed} operations failed, and ${result.operations} succeeded`);
    return result;
  };
  await fill(subject, DATA.keys);
  await run("get", WARM_UP_SECONDS);
  await settle(subject.pids);
  const before = await run("get", seconds);
  await run("put", seconds);
  return { before, after: await run("get", seconds) };
}

function rateOf({ operations, seconds }: LoadResult): number {
  return operations / seconds;
}

/** Returns the rate of the slowest window, or of the whole load if that is shorter. */
function slowestRateOf(result: LoadResult): number {
  const { perSecond } = result;
  const windows = perSecond.slice(WINDOW_SECONDS - 1).map((_, at) => sum(perSecond.slice(at, at + WINDOW_SECONDS)));
  return windows.length === 0 ? rateOf(result) : Math.min(...windows) / WINDOW_SECONDS;
}
