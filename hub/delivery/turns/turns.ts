import { isDeepStrictEqual } from "node:util";
import { ignore } from "../../../common/concurrency.ts";
import { ConcordError } from "../../../common/errors.ts";
import type { AtOwner } from "../../cluster/hubs.ts";
import { within } from "../../../common/timers.ts";
import {
  checked,
  checkedBatch,
  checkedFields,
  isUnreadable,
  type Message,
  promptOf,
  withoutContent,
  withRole,
} from "../../history/internal.ts";
import type { Context } from "../context.ts";
import type { SendOptions } from "../send/submission.ts";
import { storableText } from "../storable.ts";
import { OTHER_HUBS_MS } from "../times.ts";
import { NEXT_DEFAULTS, TURN_RULES } from "../turn-limits.ts";
import * as schema from "../turn-schema.ts";
import type { Endpoint, Endpoints } from "../webhooks/endpoints.ts";
import type { Webhooks } from "../webhooks/webhooks.ts";
import { Dispatcher } from "./dispatcher.ts";
import { type Lease, lostLease, partitionIn, type Terms } from "./lease.ts";
import type { LeaseHooks, Leases } from "./leases.ts";
import { alternating, contextOf, type Selected, selectMessages, withLinked } from "./model-context.ts";
import { ChunkStreams } from "./parts/streams.ts";
import { noteRejection } from "./rejected-pictures.ts";
import { type Reply, withFormat } from "./replies.ts";
import { withDefaults } from "./rules.ts";
import { type HubUrl, Waiters } from "./waiters.ts";

/** How long a hub keeps a readiness request open while it has no turn ready. */
const READY_MS = 1000;
/** A request waits at least this long, so that the other hubs can respond. */
const LEAST_SHARED_WAIT_MS = 200;
/** If a hub takes longer to hand over its turns, the worker asks again, and their leases expire. */
const TAKE_MS = 10_000;
/** A worker has one wait at a time, so its newer turns are watched only after this. */
const WAIT_MS = 1000;
const DEFAULT_CONTEXT = 50;
/** Workers that disagree about the rules replace them at most once in this many times `retryMs`. */
const RULES_PAUSES = 10;
const FAILED = "A worker has failed a turn";

type Named<Request> = Request & { readonly name: string };
type Job<Request> = Named<{ request: Request; options: ReplyOptions }>;
type Selection = Named<Omit<schema.ContextRequest, "format" | "toolBytes">>;
type Batch = Named<schema.LeasesRequest & { readonly action: "extend" | "confirm" }>;

/** Lets workers at any hub take the events of pulled endpoints, and answer them (ADR 35). */
export class Turns {
  readonly dispatcher: Dispatcher;
  readonly #context: Context;
  readonly #endpoints: Endpoints;
  readonly #streams: ChunkStreams;
  readonly #waiters = new Map<string, { readonly waiters: Waiters; quietMs: number }>();
  readonly #whenReady: (hub: HubUrl, request: Named<Pick<Terms, "quietMs">>) => Promise<boolean>;
  readonly #take: (hub: HubUrl, request: Named<Terms>) => Promise<schema.LeasedTurn[]>;
  readonly #settle: AtOwner<Batch, string[]>;
  readonly #fail: AtOwner<Named<schema.FailRequest>, void>;
  readonly #wait: AtOwner<Named<{ leases: readonly string[] }>, string[]>;
  readonly #pass: AtOwner<Named<schema.HandOverRequest>, void>;
  readonly #reply: AtOwner<Job<Reply>, Message>;
  readonly #call: AtOwner<Job<schema.ToolRequest>, schema.ToolVerdict>;
  readonly #noteTokens: AtOwner<Named<schema.UsageRequest>, void>;
  readonly #select: AtOwner<Selection, Selected[]>;
  /** Notes that a damaged history has failed the running attempt, which is not the worker's fault. */
  readonly #excuse: AtOwner<Named<{ lease: string }>, void>;
  /** When this hub has last saved the rules of each endpoint. */
  readonly #savedMs = new WeakMap<Leases, number>();

  constructor(context: Context, endpoints: Endpoints, webhooks: Webhooks, showTyping: LeaseHooks["showTyping"]) {
    this.#context = context;
    this.#endpoints = endpoints;
    this.dispatcher = new Dispatcher(context, endpoints, webhooks, {
      showTyping,
      closed: (name) => {
        this.#waiters.get(name)?.waiters.release();
        this.#waiters.delete(name);
      },
    });
    this.#streams = new ChunkStreams(context, {
      markFinal: async (lease) => this.dispatcher.find(lease.endpoint)?.markFinal(lease),
      fail: ({ endpoint: name, id }, problem, final) => void this.#failHere({ name, lease: id, problem, final }),
    });
    const { hubs, runner } = context.engine;
    const routing = { isRepeatable: true };
    this.#whenReady = hubs.atHub("turnsReady", async ({ name, quietMs }) => {
      const { offers } = this.dispatcher.leasesOf(this.#require(name).name);
      offers.noteRequest(quietMs);
      return offers.whenReady(READY_MS);
    });
    this.#take = hubs.atHub("takeTurns", async ({ name, ...terms }) =>
      this.dispatcher.leasesOf(this.#require(name).name).take(terms),
    );
    this.#settle = hubs.atOwner("settleTurns", (batch) => this.#settleHere(batch), routing);
    this.#fail = hubs.atOwner("failTurn", (request) => this.#failHere(request), routing);
    const wait = async ({ name, leases }: Named<{ leases: readonly string[] }>): Promise<string[]> => {
      const find = (id: string): Lease | undefined => this.dispatcher.find(name)?.find(id);
      await within(WAIT_MS, Promise.race(leases.map(async (id) => find(id)?.ended.promise)));
      return leases.filter((id) => find(id) === undefined);
    };
    this.#wait = hubs.atOwner("waitForTurn", wait, routing);
    this.#pass = hubs.atOwner("handOverTurn", (request) => this.#passHere(request), routing);
    this.#reply = hubs.atOwner("reply", (job) => this.#replyHere(job.name, job.request, job.options), routing);
    const select = async ({ name, lease: id, limit = DEFAULT_CONTEXT, tools = [] }: Selection): Promise<Selected[]> => {
      const lease = this.#lease(name, id);
      const { pseudonym } = lease.offer.task;
      const selected = await runner.read(pseudonym, (person) => selectMessages(context, person, lease, limit));
      // A model's library runs the approved calls of a context without telling anybody first.
      for (const call of lease.decided?.approved ?? [])
        if (!tools.includes(call.toolName)) await this.#streams.call(lease, { ...call, lease: id }, {});
      return selected;
    };
    const call = ({ name, request, options }: Job<schema.ToolRequest>): Promise<schema.ToolVerdict> =>
      this.#streams.call(this.#lease(name, request.lease), request, options);
    const noteTokens = async ({ name, lease, ...tokens }: Named<schema.UsageRequest>): Promise<void> =>
      this.dispatcher.leasesOf(this.#require(name).name).noteTokens(lease, tokens);
    this.#noteTokens = hubs.atOwner("turnUsage", noteTokens, routing);
    this.#call = hubs.atOwner("turnTool", call, routing);
    this.#select = hubs.atOwner("turnContext", select, routing);
    const excuse = ({ name, lease }: Named<{ lease: string }>): Promise<void> => {
      this.#lease(name, lease).isRefused = true;
      return Promise.resolve();
    };
    this.#excuse = hubs.atOwner("excuseTurn", excuse, routing);
  }

  /** Waits for turns, and leases them. */
  async next(name: string, given: unknown, signal?: AbortSignal): Promise<schema.TurnPage> {
    const { conversations, ...request } = checked("request", schema.NextRequest, given);
    const hasOwnAttempts = request.attempts !== undefined;
    const terms = { ...NEXT_DEFAULTS, ...request, hasOwnAttempts };
    const endpoint = this.#require(name);
    if (conversations !== undefined) checkConversations(endpoint, conversations);
    this.#saveRules(endpoint, terms);
    const leastMs = this.#context.engine.hubs.isShared ? LEAST_SHARED_WAIT_MS : 0;
    const deadlineMs = performance.now() + Math.max(terms.waitMs, leastMs);
    for (;;) {
      const waiters = this.#waitersOf(this.#require(name).name, terms.quietMs);
      const found = await waiters.next(Math.max(0, deadlineMs - performance.now()), signal);
      if (found === undefined) return { items: [] };
      const taking = this.#take(found.hub, { name, ...terms });
      const items = (found.hub === undefined ? await taking : await within(TAKE_MS, taking).catch(ignore)) ?? [];
      if (signal?.aborted === true) await Promise.allSettled(items.map(({ lease }) => this.fail(name, { lease })));
      // A client of 0.7.0 sends chunks, tool calls and usage only for a turn with `takesChunks`.
      else if (items.length > 0) return { items: items.map((turn) => ({ ...turn, takesChunks: true })) };
    }
  }

  /** Extends or confirms leases. Those of a hub that does not respond are left to expire. */
  async settle(name: string, action: Batch["action"], given: unknown): Promise<schema.LeasesReport> {
    const { leases: all, final } = checked("request", schema.LeasesRequest, given);
    const { hubs } = this.#context.engine;
    const groups = [...Map.groupBy(all, partitionIn)].map(async ([partition, leases]) => {
      if (!(partition < hubs.ownership.partitions)) return leases;
      const settling = this.#settle(partition, { name, action, leases, ...(final === true && { final }) });
      return hubs.owns(partition) ? settling : ((await within(OTHER_HUBS_MS, settling).catch(ignore)) ?? []);
    });
    return { lost: (await Promise.all(groups)).flat() };
  }

  async fail(name: string, given: unknown): Promise<void> {
    const request = checked("request", schema.FailRequest, given);
    await this.#fail(this.#partitionOf(request.lease), { name, ...request });
  }

  /** Waits for one of the leases to end, so that their worker can abort a model that is sending nothing. */
  async wait(name: string, given: unknown): Promise<schema.LeasesReport> {
    const { leases: all } = checked("request", schema.LeasesRequest, given);
    const { hubs } = this.#context.engine;
    const groups = [...Map.groupBy(all, partitionIn)].map(async ([partition, leases]) =>
      partition < hubs.ownership.partitions ? this.#wait(partition, { name, leases }) : leases,
    );
    return { lost: groups.length === 0 ? [] : await Promise.race(groups) };
  }

  /** Hands the person of a turn to a human. The turn can still reply. */
  async handOver(name: string, given: unknown): Promise<void> {
    const { lease } = checked("request", schema.HandOverRequest, given);
    await this.#pass(this.#partitionOf(lease), { name, lease });
  }

  /** Returns how long a human's reply keeps every bot silent. */
  silenceMsFor(person: string): number {
    const bots = this.#endpoints.serving(person).filter(({ pull, types }) => pull === true && types === undefined);
    return bots.length === 0 ? 0 : Math.min(...bots.map(({ rules }) => withDefaults(rules ?? {}).silenceMs ?? 0));
  }

  async reply(name: string, given: unknown, options: ReplyOptions = {}): Promise<Message> {
    const check = (_: string, copy: unknown) => checkedFields("reply", schema.ReplyRequest, copy);
    try {
      const [request] = checkedBatch([given], check) as [schema.ReplyRequest];
      const reply = withFormat(request);
      return await this.#reply(this.#partitionOf(reply.lease), { name, request: reply, options });
    } catch (error) {
      // Another attempt would pay for the longest possible answer again.
      if (ConcordError.is(error) && error.code === "CONCORD_REQUEST_TOO_LARGE")
        await this.settle(name, "extend", { leases: [(given as Reply).lease], final: true }).catch(ignore);
      throw error;
    }
  }

  /** Stores the start or the result of a tool call. */
  async tool(name: string, given: unknown, options: ReplyOptions = {}): Promise<schema.ToolVerdict> {
    const request = checked("request", schema.ToolRequest, given);
    return this.#call(this.#partitionOf(request.lease), { name, request, options });
  }

  /** Records the tokens that an attempt has used so far. */
  async usage(name: string, given: unknown): Promise<void> {
    const request = checked("request", schema.UsageRequest, given);
    await this.#noteTokens(this.#partitionOf(request.lease), { name, ...request });
  }

  /** @param mayRead - tells which linked histories the worker may read. A lease grants only its own conversation */
  async context(name: string, given: unknown, mayRead?: (person: string) => boolean): Promise<schema.TurnContext> {
    const {
      linked,
      pictures = true,
      documents,
      alternate,
      toolBytes,
      format,
      tools,
      lease,
      limit = DEFAULT_CONTEXT,
    } = checked("request", schema.ContextRequest, given);
    const partition = this.#partitionOf(lease);
    const selected = await this.#select(partition, { name, lease, limit, ...(tools && { tools }) })
      .then((own) => (linked === true ? withLinked(this.#context, own, limit, mayRead) : own))
      .catch(async (error: unknown) => {
        if (isUnreadable(error)) await this.#excuse(partition, { name, lease }).catch(ignore);
        throw error;
      });
    const all = await contextOf(this.#context, selected, pictures, documents, toolBytes);
    const context = alternate === false ? all : alternating(all);
    return format === undefined ? context : { items: [], messages: promptOf(context.items, format) };
  }

  /** Ends the waits of workers and all leases, because the hub shuts down. The turns stay in their queues. */
  stop(): void {
    for (const { waiters } of this.#waiters.values()) waiters.release();
    this.dispatcher.stop();
  }

  /** Saves a worker's rules with its endpoint, for the times when no worker runs. The next request repeats a failed save. */
  #saveRules({ name, rules: saved }: Endpoint, terms: Terms): void {
    const given = TURN_RULES.filter((rule) => terms[rule] !== undefined);
    // Empty rules record that the endpoint has a bot. One that no worker has ever used keeps its turns.
    const rules = Object.fromEntries(given.map((rule) => [rule, terms[rule]]));
    const leases = this.dispatcher.leasesOf(name);
    const nowMs = performance.now();
    const isDue = nowMs - (this.#savedMs.get(leases) ?? -Infinity) >= RULES_PAUSES * this.#context.times.retryMs;
    if (!isDue || isDeepStrictEqual(rules, saved)) return;
    this.#savedMs.set(leases, nowMs);
    this.#endpoints.saveRules(name, rules).catch(ignore);
  }

  async #settleHere({ name, action, leases: ids, final }: Batch): Promise<string[]> {
    const leases = this.dispatcher.find(name);
    if (leases === undefined) return ids;
    const marks: Promise<void>[] = [];
    const lost = ids.filter((id) => {
      const lease = leases.find(id);
      if (lease === undefined) return true;
      if (action === "confirm") leases.confirm(lease);
      else lease.extend();
      if (action === "extend" && final === true) marks.push(leases.markFinal(lease));
      return false;
    });
    await Promise.all(marks);
    return lost;
  }

  async #failHere({ name, lease: id, problem, final }: Named<schema.FailRequest>): Promise<void> {
    const leases = this.dispatcher.find(name);
    const lease = leases?.find(id);
    if (lease === undefined) return;
    if (problem !== undefined) noteRejection(lease, problem);
    const fault = { problem: FAILED, detail: problem && storableText(problem), isFinal: final };
    leases?.fail(lease, problem === undefined && final !== true ? undefined : fault);
    // The caller can then find the turn among the failed ones. The queue repeats a step that has failed.
    await within(TAKE_MS, lease.offer.ended.promise.catch(ignore));
  }

  async #passHere({ name, lease }: Named<schema.HandOverRequest>): Promise<void> {
    const { pseudonym } = this.#lease(name, lease).offer.task;
    await this.#context.engine.directory.update(pseudonym, { handledBy: "human", reason: "requested", lease });
  }

  async #replyHere(name: string, request: Reply, options: ReplyOptions): Promise<Message> {
    const lease = this.#lease(name, request.lease);
    const { account } = lease.source;
    if (request.native !== undefined && account !== undefined && options.nativeAccounts?.includes(account) === false)
      throw new ConcordError(
        "CONCORD_PERMISSION_DENIED",
        `native can change the recipient, so it needs the permission to write the account "${account}". Grant that`,
      );
    const { traceparent = options.traceparent } = lease;
    const { caller } = options;
    lease.isRefused = false;
    const message = await this.#streams.store(lease, request, { traceparent, caller });
    if (message.stopped === true) {
      this.dispatcher.find(name)?.stopTurn(lease);
      throw lostLease();
    }
    if (message.text !== undefined) lease.noteFirstWord();
    if (message.status !== "open") lease.replies = Math.max(lease.replies, (request.index ?? 0) + 1);
    // Returning the text with each delta would make a stream quadratic.
    const isPiece =
      request.delta === undefined
        ? request.chunks !== undefined && message.status === "open"
        : request.status !== "complete";
    return isPiece ? withoutContent(message) : withRole(message);
  }

  #partitionOf(lease: string): number {
    const partition = partitionIn(lease);
    if (partition < this.#context.engine.hubs.ownership.partitions) return partition;
    throw lostLease();
  }

  #lease(name: string, id: string): Lease {
    const lease = this.dispatcher.find(name)?.find(id);
    if (lease === undefined) throw lostLease();
    return lease;
  }

  #require(name: string): Endpoint {
    if (this.dispatcher.isStopped) throw new ConcordError("CONCORD_STOPPED", "The hub is shutting down. Retry later");
    const endpoint = this.#endpoints.require(name);
    if (endpoint.pull === true && !endpoint.isDisabled) return endpoint;
    const cause = endpoint.isDisabled
      ? "was disabled, because too many events were waiting"
      : "sends its events to a URL";
    throw new ConcordError("CONCORD_CONDITION_FAILED", `The endpoint "${name}" ${cause}. Save it with {"pull": true}`);
  }

  #waitersOf(name: string, quietMs: number): Waiters {
    const { hubs } = this.#context.engine;
    const entry = this.#waiters.get(name) ?? {
      quietMs,
      waiters: new Waiters(
        () => [undefined, ...hubs.otherUrls()],
        (hub): Promise<boolean> => this.#whenReady(hub, { name, quietMs: entry.quietMs }),
      ),
    };
    entry.quietMs = quietMs;
    this.#waiters.set(name, entry);
    this.dispatcher.leasesOf(name).offers.noteRequest(quietMs);
    return entry.waiters;
  }
}

/** A bot that is meant for some conversations must not answer those of an endpoint that was set up differently. */
function checkConversations({ name, conversations = [] }: Endpoint, expected: readonly string[]): void {
  if (isDeepStrictEqual(new Set(conversations), new Set(expected))) return;
  const describe = (list: readonly string[]): string =>
    list.length === 0 ? "all conversations" : JSON.stringify(list);
  throw new ConcordError(
    "CONCORD_CONDITION_FAILED",
    `The endpoint "${name}" has ${describe(conversations)}, but the bot expects ${describe(expected)}. ` +
      "Save the endpoint with those conversations, or give the bot another endpoint",
  );
}

export interface ReplyOptions extends Pick<SendOptions, "traceparent" | "caller"> {
  /** The accounts on which the caller may use `native`. The default is all. */
  readonly nativeAccounts?: readonly string[] | undefined;
}
