import { ignore } from "../../../common/concurrency.ts";
import { ConcordError } from "../../../common/errors.ts";
import {
  type Appended,
  checked,
  checkedBatch,
  checkedName,
  findRow,
  type ForPerson,
  idOfKey,
  type Message,
  type Person,
} from "../../history/internal.ts";
import { BulkThrottle } from "../../load/bulk-throttle.ts";
import { personSlice } from "../../load/time-slices.ts";
import type { Context } from "../context.ts";
import { type Destination, personAt } from "../accounts/address-resolver.ts";
import { TypingRequest } from "../schema.ts";
import { isNumber } from "./international.ts";
import { isInvalid, type Rejection, rejectionsIn, throwIfRejected } from "./rejections.ts";
import { type Checked, checkedRequest, recipientOf } from "./requests.ts";
import { queueOf } from "./space.ts";
import { partlyAccepted, type SendOptions, type Submission, submissionOf, submit } from "./submission.ts";
import { callTyping, lastReceived } from "./typing.ts";

/** The lane in which batches wait for their time slices. */
const BATCHES = "send batches";
/** A batch is written for this many people at a time, so that their writes become durable together. */
const PARALLEL_PEOPLE = 64;
/** A batch starts this many people at once. Each of the others waits in the lane of its stage. */
const UNPACED_PEOPLE = 16;
/** The later stages cost more for each person. */
const BULK = { resolving: new BulkThrottle(128), checking: new BulkThrottle(48), writing: new BulkThrottle(16) };

/** The requests of a batch that go to one person. */
type Group = readonly [person: string, requests: readonly (Checked & Destination)[]];
type Outcome = PromiseSettledResult<Appended>;

/** Identifies a message by its id, or by its position in a request with an idempotency key. */
interface Identity {
  readonly id: string | undefined;
  readonly idempotencyKey: string | undefined;
  readonly index: number;
}

/** Checks what a caller wants to send, and records it as `accepted`. The feed then puts it into the account's queue. */
export class Outbox {
  readonly #context: Context;
  readonly #submit: ForPerson<Submission, Appended>;
  /**
   * Submits unless the address is an alias, which is rare. The owner checks that, which saves a call to another hub.
   */
  readonly #submitUnlessAlias: ForPerson<Submission, Appended | undefined>;
  readonly #isKnown: ForPerson<Identity, boolean>;
  /** Returns the last message that a person has written in a conversation. */
  readonly lastReceived: ForPerson<string, Message | undefined>;

  constructor(context: Context) {
    const { runner } = context.engine;
    this.#context = context;
    const accept: ForPerson<Submission, Appended> = async (pseudonym, submission) => {
      if (submission.requests.every(({ input }) => input.bulk === true)) await runner.admitBulk(pseudonym);
      await context.accounts.templates.prepare(submission.requests.map(({ input }) => input));
      return runner.write(pseudonym, (person) => submit(context, person, submission));
    };
    this.#submit = runner.define("accept", accept);
    this.#submitUnlessAlias = runner.define("acceptUnlessAlias", async (pseudonym, submission) =>
      (await context.resolver.aliases.has(pseudonym)) ? undefined : await accept(pseudonym, submission),
    );
    this.#isKnown = runner.defineRead("isKnown", isKnown);
    this.lastReceived = runner.defineRead("lastReceived", lastReceived);
  }

  /** Accepts all of the messages, or none if one is rejected. The error lists every invalid entry of a batch. */
  async accept(given: readonly unknown[], options: SendOptions): Promise<Appended> {
    if (options.isBatch === true && given.length === 1)
      return this.accept(given, { ...options, isBatch: false }).catch((error: unknown) => {
        throwIfRejected(rejectionsIn(error, 0));
        throw error;
      });
    const context = this.#context;
    const requests: Checked[] = [];
    const rejections: Rejection[] = [];
    for (const [at, { what, request }] of checkedBatch(given, (what, request) => ({ what, request })).entries()) {
      if (at > 0) await personSlice(BATCHES);
      try {
        requests.push(checkedRequest(context, what, request, at));
      } catch (error) {
        if (given.length === 1) throw error;
        rejections.push(...rejectionsIn(error, at));
      }
    }
    if (options.idempotencyKey !== undefined) checkedName("idempotencyKey", options.idempotencyKey);
    const names = requests.map(({ account, address }) => personAt(account, address));
    const only = names[0];
    const needsChecks = rejections.length > 0 || options.isDryRun === true;
    if (only !== undefined && !needsChecks && names.every((name) => name === only)) {
      const submission = submissionOf(only, requests, options, false);
      const appended = await this.#submitUnlessAlias(context.engine.pseudonymOf(only), submission);
      if (appended !== undefined) return appended;
    }
    const groups = await this.#groupByPerson(requests, options);
    // Each person has their own lock and partition, so a batch for several is checked before any of it is written.
    const checks = groups.length > 1 || needsChecks ? await this.#appendAll(groups, options, true) : [];
    for (const [number, check] of checks.entries()) {
      const [entry, another] = groups[number]?.[1] ?? [];
      // An invalid entry is reported even if another one would have to wait.
      if (check.status === "rejected" && (rejections.length === 0 || isInvalid(check.reason)))
        rejections.push(...rejectionsIn(check.reason, another === undefined ? entry?.at : undefined));
    }
    throwIfRejected(rejections);
    if (options.isDryRun === true) return { messages: [], added: 0 };
    return combined(groups, await this.#appendAll(groups, options, false), requests.length);
  }

  /**
   * Marks the conversation as read and shows typing. It is a hint, so a failure of the channel is not an error.
   *
   * @param pseudonym - the history of the intended person, who may have moved to another address
   */
  async showTyping(given: unknown, pseudonym?: string): Promise<void> {
    const context = this.#context;
    const { engine, resolver } = context;
    const { account, address } = recipientOf(context, "request", checked("request", TypingRequest, given));
    if (account.connector.typing === undefined || queueOf(context, account.name).isThrottled) return;
    const own = pseudonym ?? engine.pseudonymOf((await resolver.destinationOf(account, address)).person);
    const key = await engine.keyOf(own);
    const present = key === undefined ? address : await resolver.addressOf(account, key, address);
    if (present !== undefined) await callTyping(context, account, present, await this.lastReceived(own, account.name));
  }

  async #groupByPerson(requests: readonly Checked[], options: SendOptions): Promise<Group[]> {
    const counts = new Map<string, number>();
    const resolved = await Promise.all(
      requests.map(async (request, at) => {
        const name = personAt(request.account, request.address);
        const index = counts.get(name) ?? 0;
        counts.set(name, index + 1);
        if (at >= UNPACED_PEOPLE) await BULK.resolving.wait();
        return { ...request, ...(await this.#destinationOf(request, index, options)) };
      }),
    );
    return [...Map.groupBy(resolved, ({ person }) => person)];
  }

  /**
   * Follows the aliases of an address, unless the request repeats one from before the alias was known.
   *
   * @param index - counts the earlier messages of the batch to the same address
   */
  async #destinationOf(
    { account, address, input: { id }, isInternational }: Checked,
    index: number,
    { idempotencyKey }: SendOptions,
  ): Promise<Pick<Checked, "address" | "isInternational"> & Destination> {
    const { engine, resolver } = this.#context;
    const { person, address: movedTo, isNew } = await resolver.destinationOf(account, address);
    const former = personAt(account, address);
    const isFormer =
      person !== former && (await this.#isKnown(engine.pseudonymOf(former), { id, idempotencyKey, index }));
    return {
      person: isFormer ? former : person,
      address: movedTo,
      ...(isNew && !isFormer && { isNew }),
      isInternational: movedTo === address ? isInternational : isNumber(account, movedTo),
    };
  }

  async #appendAll(groups: readonly Group[], options: SendOptions, isDryRun: boolean): Promise<Outcome[]> {
    const settled: Outcome[] = [];
    const throttle = isDryRun ? BULK.checking : BULK.writing;
    const remaining = groups.entries();
    const work = async (): Promise<void> => {
      for (const [at, group] of remaining) {
        if (at >= UNPACED_PEOPLE) await throttle.wait();
        [settled[at]] = await Promise.allSettled([this.#appendFor(group, options, isDryRun)]);
      }
    };
    await Promise.all(groups.slice(0, PARALLEL_PEOPLE).map(work));
    return settled;
  }

  async #appendFor([name, group]: Group, options: SendOptions, isDryRun: boolean): Promise<Appended> {
    const { engine, resolver } = this.#context;
    const appended = await this.#submit(engine.pseudonymOf(name), submissionOf(name, group, options, isDryRun));
    const { account, address = "" } = group.find(({ isNew }) => isNew) ?? {};
    // The messages are accepted even if this fails, and the next event of the address records its history.
    if (account !== undefined && !isDryRun) await resolver.learn(account, name, { addresses: [address] }).catch(ignore);
    return appended;
  }
}

/** Puts the messages of all people back into the order of the batch, or throws if a person's write has failed. */
function combined(groups: readonly Group[], outcomes: readonly Outcome[], count: number): Appended {
  const messages = new Array<Message>(count);
  let added = 0;
  for (const [number, outcome] of outcomes.entries()) {
    if (outcome.status === "rejected")
      throw groups.length === 1 || outcomes.every(hasFailed) ? outcome.reason : partlyAccepted(outcome.reason);
    for (const [at, message] of outcome.value.messages.entries()) messages[groups[number]?.[1][at]?.at ?? 0] = message;
    added += outcome.value.added;
  }
  return { messages, added };
}

async function isKnown(person: Person, { id: given, idempotencyKey, index }: Identity): Promise<boolean> {
  const id = given ?? (person.key && idempotencyKey && idOfKey(person.key, idempotencyKey, index));
  return id !== undefined && (await findRow(person, id)) !== undefined;
}

/** Returns whether a write has certainly changed nothing. */
const hasFailed = (result: Outcome): boolean =>
  result.status === "rejected" && ConcordError.is(result.reason) && result.reason.outcome === "failed";
