import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import type { Eraser } from "./erasure/eraser.ts";
import type { Flusher } from "./files/flusher.ts";
import { Isolation } from "./files/isolation.ts";
import { ignore } from "../../common/concurrency.ts";
import type { LoadedPeople } from "./partition/loaded-people.ts";
import { feedPositionOf } from "./partition/positions.ts";
import { keepMsOf } from "./partition/services.ts";
import { expire } from "./files/removal.ts";
import { observed } from "./model/telemetry.ts";
import type { PeopleDirectory } from "./people/directory.ts";
import type { Notes } from "./people/notes.ts";
import type { WithdrawalReplay } from "./replay-withdrawals.ts";

const TICK_MS = 1000;
const CLEANUP_MS = 60_000;
/** An erasure that this process knows to be unfinished is continued after this time. */
const UNFINISHED_MS = 5000;
const DELIVERY_WAIT_MS = 5000;
const POLL_MS = 100;
/**
 * After a crash with more waiting people than this, their flushes and cards wait for clients to reconnect. That work
 * lengthens each iteration of the event loop, and Node.js accepts only one connection in each.
 */
export const RECONNECTION = { people: 1000, pauseMs: 3000 };
const HOUR_MS = 3_600_000;
const DAY_MS = 86_400_000;

/**
 * Runs the periodic work of a history until the signal aborts. Each job starts immediately and never overlaps itself.
 */
export async function runBackgroundJobs(
  people: LoadedPeople,
  flusher: Flusher,
  eraser: Eraser,
  directory: PeopleDirectory,
  notes: Notes,
  replay: WithdrawalReplay,
  signal: AbortSignal,
): Promise<void> {
  const { settings, logger, keys, hubs } = people.services;
  const { erasures } = eraser;
  const { tenants } = keys;
  const { flushAfterMs, interruptAfterMs, keepHistoryMs } = settings;
  const shortestKeepMs = (): number => Math.min(keepHistoryMs, tenants.shortestKeepMs);
  const expiryMs = (): number => Math.max(TICK_MS, Math.min(DAY_MS, shortestKeepMs() / 10));
  /** A pause that is a function depends on the retention, and ends early when that changes. */
  const repeat = async (name: string, pause: number | (() => number), job: () => Promise<void>): Promise<void> => {
    while (!signal.aborted) {
      const [pauseMs, woken] =
        typeof pause === "number" ? [pause, signal] : [pause(), AbortSignal.any([signal, tenants.retentionChanged])];
      await job().catch((error: unknown) => {
        if (!signal.aborted)
          logger?.error(`The ${name} failed and will be retried`, {
            event: "history.job_failed",
            job: name,
            detail: (error as Error).message,
          });
      });
      await sleep(pauseMs, undefined, { signal: woken, ref: false }).catch(ignore);
    }
  };
  const expireAll = (): Promise<void> =>
    observed(logger, "expire", async (tally) => {
      let failure: Error | undefined;
      await keys.forEachPseudonym(async (pseudonym) => {
        signal.throwIfAborted();
        if (!hubs.owns(hubs.partitionOf(pseudonym))) return;
        // If only some tenants have a retention, the other people need not be loaded.
        const key = keepHistoryMs < Infinity ? undefined : await people.keyOf(pseudonym).catch(ignore);
        if (keepMsOf(people.services, key?.name) === Infinity) return;
        // One person's problem must not keep the messages of the others from expiring.
        await people
          .use(pseudonym, async (person) => {
            const rows = await expire(person, flusher);
            await eraser.removeIfEmpty(person);
            return rows;
          })
          .then(
            (rows) => (tally.rows += rows),
            (error: unknown) => (failure = error as Error),
          );
      });
      if (failure !== undefined) throw failure;
    });
  const repeatExpiry = async (): Promise<void> => {
    while (shortestKeepMs() === Infinity && !signal.aborted)
      await once(tenants.retentionChanged, "abort", { signal }).catch(ignore);
    // A hub that has just started has no partitions yet, and would skip a whole round.
    if (hubs.isShared) await sleep(Math.min(expiryMs(), CLEANUP_MS), undefined, { signal, ref: false }).catch(ignore);
    // A hub can remove people only after its delivery has opened, because only that knows of pending events.
    const isHub = (await feedPositionOf(people.services, 0).catch(ignore)) !== undefined;
    for (let ms = 0; isHub && people.services.dependents === undefined && ms < DELIVERY_WAIT_MS; ms += POLL_MS)
      await sleep(POLL_MS, undefined, { signal, ref: false }).catch(ignore);
    await repeat("expiry", expiryMs, expireAll);
  };
  let cleanedMs = -Infinity;
  const cleanUp = async (): Promise<void> => {
    if (!erasures.hasUnfinished && performance.now() - cleanedMs < CLEANUP_MS) return;
    cleanedMs = performance.now();
    await eraser.finishAll();
  };
  const isolation = new Isolation(people);
  const waiting = people.partitions.reduce((sum, { retaining }) => sum + retaining.size, 0);
  const repeatAfterReconnection: typeof repeat = async (...job) => {
    if (waiting > RECONNECTION.people)
      await sleep(RECONNECTION.pauseMs, undefined, { signal, ref: false }).catch(ignore);
    await repeat(...job);
  };
  await Promise.all([
    hubs.isShared && repeat("check of the connections", TICK_MS, () => isolation.check()),
    repeatAfterReconnection("flush", Math.max(10, Math.min(TICK_MS, flushAfterMs / 2, interruptAfterMs / 2)), () =>
      flusher.tick(),
    ),
    repeatAfterReconnection("update of the directory", TICK_MS, () => directory.maintain(signal)),
    repeat("cleanup", UNFINISHED_MS, cleanUp),
    repeat("recording of withdrawals", UNFINISHED_MS, () => erasures.withdrawals.saveRest()),
    repeat("replay of withdrawals", CLEANUP_MS, () => replay.run(true)),
    repeat("expiry of revocations", HOUR_MS, () => erasures.revocations.dropExpired()),
    repeat("expiry of digests", HOUR_MS, () => erasures.records.dropOldDigests()),
    repeat("expiry of notes", expiryMs, () => notes.sweep(signal)),
    // A hub can miss the announcement of another hub's erasure.
    repeat("check for recent erasures", CLEANUP_MS, () => erasures.learnRepeats()),
    repeatExpiry(),
  ]);
}
