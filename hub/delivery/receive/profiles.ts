import { LRUCache } from "lru-cache";
import { InvariantError } from "../../../common/assert.ts";
import { truncateText } from "../../../common/text/truncate.ts";
import { isMoved } from "../../cluster/ownership.ts";
import { LIMITS, messageOf } from "../../history/internal.ts";
import type { ActiveAccount } from "../accounts/accounts.ts";
import { type Context, rowFor } from "../context.ts";
import { type Changed, type Task, taskFor, waitedMsOf } from "../queue/backlog.ts";
import { DONE, type Outcome, SKIPPED } from "../queue/outcome.ts";
import { Queue } from "../queue/queue.ts";
import { retryAfter } from "../http/retry-after.ts";

const HOUR_MS = 3_600_000;
const GIVE_UP_MS = 24 * HOUR_MS;
const REFRESH_MS = 30 * 24 * HOUR_MS;
const PARALLEL_REQUESTS = 4;
/** Bounds the people who wait in one account's queue, and those whose last request is remembered. */
const MOST_PEOPLE = 10_000;

interface Lookups {
  readonly queue: Queue;
  /** The people whose messages cause no request for now, by the id of their history. */
  readonly settled: LRUCache<string, true>;
  isReported: boolean;
}

/**
 * Asks channels for the names that their events lack. The queues are separate from all others, so that no
 * failure affects a message. They are only in memory, because a person's next message repeats a lost task.
 */
export class Profiles {
  readonly #context: Context;
  readonly #accounts = new Map<string, Lookups>();
  #isStopped = false;

  constructor(context: Context) {
    this.#context = context;
  }

  consume(item: Changed): void {
    const { type, message } = item.change;
    const name = message.conversation;
    if (type !== "received" || this.#context.accounts.find(name)?.connector.profile === undefined) return;
    if (this.#isStopped) return;
    const { queue, settled } = this.#accounts.get(name) ?? this.#open(name);
    // A queue ignores a second task with the same lane and order.
    if (!settled.has(item.personId) && queue.size < MOST_PEOPLE) queue.add({ ...taskFor(name, item), order: 0 });
  }

  /** Forgets an account's failures, because its new token may have the permission. */
  accountChanged(name: string): void {
    const lookups = this.#accounts.get(name);
    lookups?.settled.clear();
    lookups?.queue.reset();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all([...this.#accounts.values()].map(({ queue }) => queue.stop()));
  }

  #open(name: string): Lookups {
    const { times, queues } = this.#context;
    const queue = new Queue({
      parallel: PARALLEL_REQUESTS,
      retryMs: 5 * times.retryMs,
      retryMaxMs: times.retryMaxMs,
      throttledBy: queues.get(`send/${name}`),
      run: (task) =>
        this.#run(task, lookups).catch((error: unknown) => {
          if (error instanceof InvariantError) throw error;
          return isMoved(error) ? SKIPPED : retryAfter(error);
        }),
      finished: () => undefined,
    });
    const lookups: Lookups = { queue, settled: new LRUCache({ max: MOST_PEOPLE, ttl: HOUR_MS }), isReported: false };
    this.#accounts.set(name, lookups);
    return lookups;
  }

  async #run(task: Task, lookups: Lookups): Promise<Outcome> {
    const { engine, accounts, http, signal } = this.#context;
    const account = accounts.find(task.queue);
    if (account?.connector.profile === undefined || waitedMsOf(task) > GIVE_UP_MS) return SKIPPED;
    const address = await engine.runner.read(task.pseudonym, async (person) => {
      const isFresh = Date.now() - (person.key?.profile.onChannel?.timeMs ?? 0) < REFRESH_MS;
      if (isFresh) lookups.settled.set(task.personId, true);
      const row = isFresh ? undefined : await rowFor(person, task);
      return row && messageOf(row).address;
    });
    if (address === undefined) return SKIPPED;
    const found = await http.run(account.connector.profile(address, account), { account, signal }).catch(retryAfter);
    if (found.result === "retry") return found;
    if (found.problem !== undefined) this.#report(account, lookups, found.problem);
    const name = storableName(found.name);
    const username = storableName(found.username);
    if ((name ?? username) !== undefined)
      await engine.runner.write(task.pseudonym, async (person) => {
        // The person may have been erased during the request.
        if (person.key?.id !== task.personId) return;
        const onChannel = { name, username, timeMs: Date.now() };
        await person.partition.fileStates.saveProfile(person, { ...person.key.profile, onChannel });
      });
    lookups.settled.set(task.personId, true);
    return DONE;
  }

  #report(account: ActiveAccount, lookups: Lookups, given: string): void {
    const { accounts, logger } = this.#context;
    const problem = account.redact(given);
    accounts.upkeep.note(account.name, problem, "active");
    const fields = { account: account.name, step: "profile", problem };
    if (!lookups.isReported) logger.warn("An account has a problem", { event: "account.problem", ...fields });
    lookups.isReported = true;
  }
}

const storableName = (text = ""): string | undefined =>
  truncateText(text.toWellFormed().trim(), LIMITS.nameBytes) || undefined;
