import { isoTime } from "../../../common/text/iso-time.ts";
import { ignore } from "../../../common/concurrency.ts";
import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import { featuresOfSend } from "../../cluster/features.ts";
import {
  type Appended,
  appendMessages,
  checked,
  checkedBatch,
  checkedFields,
  checkedName,
  findRow,
  type ForPerson,
  idOfKey,
  isLive,
  isNotFound,
  type Message,
  type MessageInput,
  type Person,
} from "../../history/internal.ts";
import { personSlice } from "../../load/time-slices.ts";
import type { ActiveAccount } from "../accounts/accounts.ts";
import type { Context } from "../context.ts";
import { type Destination, personAt } from "../accounts/address-resolver.ts";
import { hasShared } from "../accounts/periods.ts";
import { DELIVERY_LIMITS, SendRequest, TypingRequest } from "../schema.ts";
import { isNumber, wasInternational } from "./international.ts";
import { isInvalid, type Rejection, rejectionsIn, throwIfRejected } from "./rejections.ts";
import { checkQueue, checkShelves, queueOf } from "./space.ts";
import { callTyping, lastReceived } from "./typing.ts";

/** The lane in which batches wait for their time slices. */
const BATCHES = "send batches";
/** A batch is written for this many people at a time, because their writes become durable and continue together. */
const PARALLEL_PEOPLE = 64;

export interface SendOptions {
  readonly idempotencyKey?: string | undefined;
  readonly traceparent?: string | undefined;
  /** The caller whose share of storage the messages count against. */
  readonly caller?: string | undefined;
  /** The caller has sent a list, so its error has `errors` even if it has one entry. */
  readonly isBatch?: boolean;
  /** Runs every check, but accepts nothing. */
  readonly isDryRun?: boolean;
}

interface Recipient {
  readonly account: ActiveAccount;
  readonly address: string;
}

interface Checked extends Recipient {
  /** Names the request in errors. */
  readonly what: string;
  /** Its place in the batch. */
  readonly at: number;
  readonly input: MessageInput;
  readonly ttlSeconds: number;
  /** The address is a number that was given with its country code. */
  readonly isInternational: boolean;
  readonly recipientName: string | undefined;
}

/** The messages of a batch that go to one person. */
interface Submission extends SendOptions {
  readonly name: string;
  readonly requests: readonly (Omit<Checked, "account"> & { readonly account: string })[];
  readonly isDryRun: boolean;
}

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
  readonly #lastReceived: ForPerson<string, Message | undefined>;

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
    this.#lastReceived = runner.defineRead("lastReceived", lastReceived);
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
    const counts = new Map<string, number>();
    const resolved = await Promise.all(
      requests.map(async (request) => {
        const name = personAt(request.account, request.address);
        const index = counts.get(name) ?? 0;
        counts.set(name, index + 1);
        return { ...request, ...(await this.#destinationOf(request, index, options)) };
      }),
    );
    const groups = [...Map.groupBy(resolved, ({ person }) => person)];
    // Each person has their own lock and partition, so a batch for several is checked before any of it is written.
    const appendAll = async (isDryRun: boolean): Promise<PromiseSettledResult<Appended>[]> => {
      const settled: PromiseSettledResult<Appended>[] = [];
      for (let at = 0; at < groups.length; at += PARALLEL_PEOPLE) {
        if (at > 0) await personSlice(BATCHES);
        const slice = groups.slice(at, at + PARALLEL_PEOPLE);
        const appends = slice.map(([person, group]) => this.#appendFor(person, group, options, isDryRun));
        settled.push(...(await Promise.allSettled(appends)));
      }
      return settled;
    };
    const checks = groups.length > 1 || needsChecks ? await appendAll(true) : [];
    for (const [number, check] of checks.entries()) {
      const [entry, another] = groups[number]?.[1] ?? [];
      // An invalid entry is reported even if another one would have to wait.
      if (check.status === "rejected" && (rejections.length === 0 || isInvalid(check.reason)))
        rejections.push(...rejectionsIn(check.reason, another === undefined ? entry?.at : undefined));
    }
    throwIfRejected(rejections);
    if (options.isDryRun === true) return { messages: [], added: 0 };
    const outcomes = await appendAll(false);
    const messages = new Array<Message>(requests.length);
    let added = 0;
    for (const [number, outcome] of outcomes.entries()) {
      if (outcome.status === "rejected")
        throw groups.length === 1 || outcomes.every(hasFailed) ? outcome.reason : partlyAccepted(outcome.reason);
      for (const [at, message] of outcome.value.messages.entries())
        messages[groups[number]?.[1][at]?.at ?? 0] = message;
      added += outcome.value.added;
    }
    return { messages, added };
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
    if (present !== undefined) await callTyping(context, account, present, await this.#lastReceived(own, account.name));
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

  async #appendFor(
    name: string,
    group: readonly (Checked & Destination)[],
    options: SendOptions,
    isDryRun: boolean,
  ): Promise<Appended> {
    const { engine, resolver } = this.#context;
    const appended = await this.#submit(engine.pseudonymOf(name), submissionOf(name, group, options, isDryRun));
    const { account, address = "" } = group.find(({ isNew }) => isNew) ?? {};
    // The messages are accepted even if this fails, and the next event of the address records its history.
    if (account !== undefined && !isDryRun) await resolver.learn(account, name, { addresses: [address] }).catch(ignore);
    return appended;
  }
}

/**
 * Accepts one message into this person's history, without following aliases. The caller has checked that the person
 * has a history, and waits for durability.
 */
export async function acceptFor(
  context: Context,
  person: Person,
  request: unknown,
  options: SendOptions,
): Promise<Message> {
  const requests = [checkedRequest(context, "message", request, 0)];
  const { messages } = await submit(context, person, submissionOf(person.existingKey.name, requests, options, false));
  return messages[0] as Message;
}

function submissionOf(name: string, group: readonly Checked[], options: SendOptions, isDryRun: boolean): Submission {
  const requests = group.map(({ account, what, at, address, input, ttlSeconds, isInternational, recipientName }) => ({
    what,
    at,
    address,
    input,
    ttlSeconds,
    isInternational,
    recipientName,
    account: account.name,
  }));
  const { idempotencyKey, traceparent, caller } = options;
  return { idempotencyKey, traceparent, caller, name, requests, isDryRun };
}

export function recipientOf({ accounts }: Context, what: string, request: TypingRequest): Recipient {
  const account = accounts.require(request.account);
  if (typeof request.to === "number" && !Number.isSafeInteger(request.to))
    throw invalidArgument(`${what}.to is too large for a JSON number, and may have been rounded. Pass it as a string`);
  const typed = String(request.to);
  const address = rejecting(`${what}.to`, () => account.connector.address?.(typed) ?? typed);
  checkedName(`${what}.to`, address);
  checkedName(`The person of ${what}.to`, personAt(account, address));
  return { account, address };
}

function checkedRequest(context: Context, what: string, given: unknown, at: number): Checked {
  const fieldsGiven = checkedFields(what, SendRequest, given);
  const { recipientName, ...request } = fieldsGiven;
  const { account, to, ttlSeconds = DELIVERY_LIMITS.ttlSeconds, bulk, choices: buttons, ...fields } = request;
  const choices = buttons?.map((choice, index) => withId(`${what}.choices[${index}]`, choice));
  const { text = "", files, location, template, reaction, replyTo, native } = fields;
  const isOpen = request.status === "open";
  for (const feature of featuresOfSend(fieldsGiven)) context.engine.hubs.require(feature, what);
  if (recipientName !== undefined) checkedName(`${what}.recipientName`, recipientName);
  if (isOpen && (reaction ?? template) !== undefined)
    throw invalidArgument(`${what} is open, but a reaction or a template cannot grow. Leave out status`);
  if (isOpen && (request.sendAt ?? request.campaign) !== undefined)
    throw invalidArgument(`${what} is open, so it cannot have sendAt or campaign. Send the complete text`);
  if (Date.parse(request.sendAt ?? "") > Date.now() + DELIVERY_LIMITS.scheduleDays * 86_400_000)
    throw invalidArgument(`${what}.sendAt is more than a year ahead. Choose an earlier time`);
  const hasContent = isOpen || text !== "" || [files, location, template].some((field) => field !== undefined);
  if (reaction !== undefined && (hasContent || choices !== undefined || replyTo === undefined))
    throw invalidArgument(`${what}.reaction needs replyTo and no other content`);
  if (!hasContent && reaction === undefined && native === undefined)
    throw invalidArgument(`${what} is empty, expected text, files, location, template, reaction or native`);
  if (native !== undefined && (typeof native !== "object" || Array.isArray(native)))
    throw invalidArgument(`${what}.native must be an object`);
  if (choices !== undefined && new Set(choices.map(({ id }) => id)).size < choices.length)
    throw invalidArgument(`${what}.choices has the same id twice. Give each choice its own id`);
  const input: MessageInput = { conversation: account, account, direction: "out", status: "accepted", ...fields };
  if (choices !== undefined) input.choices = choices;
  // The length of a stream is unknown.
  if (isOpen) input.split ??= true;
  if (bulk === true || request.campaign !== undefined) input.bulk = true;
  const recipient = recipientOf(context, what, { account, to });
  const isInternational = recipient.account.connector.isInternational?.(String(to)) === true;
  return { what, at, input, ttlSeconds, isInternational, recipientName, ...recipient };
}

/** Defaults a link's id to its URL, because clients expect every choice of a message to have an id. */
function withId(what: string, choice: NonNullable<SendRequest["choices"]>[number]): typeof choice & { id: string } {
  const id = choice.id ?? choice.url;
  if (id === undefined) throw invalidArgument(`${what} has neither id nor url. Give a reply an id, or a link a url`);
  return { ...choice, id };
}

async function isKnown(person: Person, { id: given, idempotencyKey, index }: Identity): Promise<boolean> {
  const id = given ?? (person.key && idempotencyKey && idOfKey(person.key, idempotencyKey, index));
  return id !== undefined && (await findRow(person, id)) !== undefined;
}

async function submit(context: Context, person: Person, submission: Submission): Promise<Appended> {
  person.assertWriting();
  const { name, requests, idempotencyKey, traceparent, caller, isDryRun } = submission;
  // A queue lags behind the accepted messages by a moment, which matters only if the limit is within reach.
  const waiting = (account: string): number => queueOf(context, account).sizeOf(person.key?.id ?? "");
  if (
    requests.length > 1 ||
    requests.some(({ account }) => waiting(account) > DELIVERY_LIMITS.waitingInConversation / 4)
  )
    await person.settled().then(() => context.backlogs.find(person.pseudonym)?.feed.caughtUp());
  const inputs = requests.map(({ input }) => input);
  const complete = async (input: MessageInput, at: number, earlier: number): Promise<MessageInput> => {
    if (at > 0) await personSlice(person.pseudonym);
    const request = requests[at] as Submission["requests"][number];
    const { what, address, ttlSeconds } = request;
    const account = context.accounts.require(request.account);
    const { replyTo } = input;
    const isInBatch = (): boolean => inputs.slice(0, at).some(({ id }) => id === replyTo);
    if (replyTo !== undefined && !isInBatch()) await checkReply(person, what, account.name, replyTo);
    // The text of an open message is still to come, so a stand-in lets the connector check the rest.
    const draft = input.status === "open" ? { ...input, address, text: "Text" } : { ...input, address };
    rejecting(what, () => account.connector.validate?.(draft, account));
    const [nowMs, sendAtMs] = [Date.now(), input.sendAt === undefined ? 0 : Date.parse(input.sendAt)];
    if (sendAtMs > nowMs || input.campaign !== undefined) checkShelves(context, account.name, earlier);
    else checkQueue(context, account.name, person, earlier);
    const expires = isoTime(Math.max(nowMs, sendAtMs) + 1000 * ttlSeconds);
    const international =
      request.isInternational || (isNumber(account, address) && (await wasInternational(person, address)));
    if (input.campaign !== undefined) await context.campaigns.admit(input.campaign, account.name, isDryRun);
    const completed = { ...input, address, ...context.accounts.templates.textOf(input) };
    if (international) completed.international = international;
    completed.expires = expires;
    if (traceparent !== undefined) completed.traceparent = traceparent;
    return completed;
  };
  const isNew = ({ campaign }: MessageInput): boolean =>
    campaign !== undefined && context.campaigns.find(context.campaigns.idOf(campaign)) === undefined;
  // A rejected request must not create a campaign.
  if (!isDryRun && inputs.some(isNew)) await submit(context, person, { ...submission, isDryRun: true });
  try {
    const appended = await appendMessages(person, name, inputs, { idempotencyKey, accept: complete, isDryRun, caller });
    const named = requests.findLast((each) => each.recipientName !== undefined);
    if (!isDryRun && named !== undefined) await saveName(context, person, named);
    return appended;
  } catch (error) {
    if (requests.length > 1 && isInvalid(error)) {
      const rejections: Rejection[] = [];
      const accept: typeof complete = (input, at, earlier) =>
        complete(input, at, earlier).catch((cause: unknown) => {
          if (isInvalid(cause)) rejections.push(...rejectionsIn(naming(name, cause), requests[at]?.at));
          return input;
        });
      await appendMessages(person, name, inputs, { idempotencyKey, accept, isDryRun: true }).catch(ignore);
      throwIfRejected(rejections);
    }
    throw naming(name, error);
  }
}

/** Saves `recipientName`. The messages are already committed, so a failure is reported as an unknown outcome. */
async function saveName(context: Context, person: Person, request: Submission["requests"][number]): Promise<void> {
  const { account, address, recipientName } = request;
  const { name, profile } = person.existingKey;
  // If the number has had two holders, the sender may have the name of the other one.
  const isOnlyHolder = name === personAt(context.accounts.require(account), address) && !hasShared(profile.periods);
  if (!isOnlyHolder || profile.recipientName === recipientName) return;
  await person.partition.fileStates.saveProfile(person, { ...profile, recipientName }).catch((cause: unknown) => {
    throw partlyAccepted(cause);
  });
}

/** Adds the person to an error, because the caller gave an address, and may not know whose history it leads to. */
const naming = (name: string, error: unknown): unknown =>
  isNotFound(error)
    ? new ConcordError("CONCORD_NOT_FOUND", `${(error as Error).message}. The person is ${JSON.stringify(name)}`)
    : error;

async function checkReply(person: Person, what: string, conversation: string, id: string): Promise<void> {
  const row = await findRow(person, id);
  if (row !== undefined && isLive(row) && row.conversation === conversation) return;
  throw new ConcordError(
    "CONCORD_NOT_FOUND",
    `${what}.replyTo is not a message in this conversation. Pass the id of a message, not its channelId`,
  );
}

/** Turns the error of a connector's check into a response to the caller. */
function rejecting<Result>(what: string, check: () => Result): Result {
  try {
    return check();
  } catch (cause) {
    throw invalidArgument(`${what} cannot be sent: ${cause instanceof Error ? cause.message : String(cause)}`);
  }
}

/** Returns whether a write has certainly changed nothing. */
const hasFailed = (result: PromiseSettledResult<unknown>): boolean =>
  result.status === "rejected" && ConcordError.is(result.reason) && result.reason.outcome === "failed";

const partlyAccepted = (cause: unknown): ConcordError =>
  new ConcordError(
    "CONCORD_OUTCOME_UNKNOWN",
    "Only a part of the batch may have been accepted. Repeat it with the same ids or idempotency key",
    { cause },
  );
