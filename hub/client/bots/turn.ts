import { ignore } from "../../../common/concurrency.ts";
import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import { pause } from "../../../common/timers.ts";
import { NEXT_DEFAULTS } from "../../delivery/turn-limits.ts";
import type {
  ContextRequest,
  LeasedTurn,
  NextRequest,
  ReplyRequest,
  ToolRequest,
  ToolVerdict,
} from "../../delivery/turn-schema.ts";
import { Answer } from "../../history/model/parts/answer.ts";
import { PROMPT_FORMATS, promptOf, type Prompts } from "../../history/model/parts/prompt.ts";
import { type Habits, ReasoningFilter } from "../../history/model/parts/reasoning.ts";
import { canWait } from "../../history/model/parts/shown.ts";
import type { Message, ShownParts } from "../../history/model/schema.ts";
import type { TokenUsage } from "../../history/model/usage.ts";
import type { Hub } from "../hub.ts";
import type { Deltas } from "./deltas.ts";
import { isRejectedRequest } from "./model-errors.ts";
import { piecesOf } from "./model-parts.ts";
import { type Post, ReplyWriter } from "./reply-writer.ts";
import type { CallOptions } from "../routes.ts";
import { type ToolOptions, wrapped } from "./tools.ts";
import { addTokens, metered, tokensIn } from "./usage.ts";

/** The fields of a send request that a reply can have. */
export type ReplyOptions = Omit<
  ReplyRequest,
  "lease" | "index" | "status" | "delta" | "offset" | "chunks" | "sequence" | "show" | "repeatTools"
>;

/** Chunks of text, or the stream of a model: the AI SDK's full or UI stream, LangChain's, or that of OpenAI's SDK. */
export type ReplyStream = AsyncIterable<string | object> | (Iterable<string | object> & object);

/** The options of `receive` that concern a model's stream. */
export interface AnswerOptions extends Pick<NextRequest, "hideReasoning"> {
  /**
   * With false, an answer that has broken off, or has stopped at the limit of tokens or at a tool call, is sent.
   * @default true
   */
  readonly wholeAnswers?: boolean | undefined;
  /** With true, a turn whose stream has shown a tool call is retried instead of being set aside. @default false */
  readonly repeatTools?: boolean | undefined;
}

/** A text, a stream, or a send request, whose `account` and `to` are those of the turn. */
export type Reply =
  | string
  | ReplyStream
  | (Omit<ReplyOptions, "text"> & {
      text?: string | ReplyStream;
      account?: string | undefined;
      to?: string | undefined;
    });

/** The options of `modelMessages`. */
export interface PromptOptions<Format extends keyof Prompts> extends Omit<
  ContextRequest,
  "lease" | "format" | "tools"
> {
  /** `ai` is for the AI SDK, `openai` for Chat Completions and LangChain, and `responses` for the Responses API. @default "ai" */
  readonly format?: Format | undefined;
}

/** A person's messages since their last turn, with the methods that answer them. */
export interface Turn extends Readonly<LeasedTurn> {
  /** Aborts when the turn was stopped or has run out of time, a human has taken over, or another worker has got it. */
  readonly signal: AbortSignal;
  /**
   * Answers in the turn's conversation, and splits a long text. If an earlier attempt has sent this reply already, it
   * resolves with that message and sends nothing. An empty string sends nothing either.
   */
  readonly reply: (content: Reply, options?: ReplyOptions) => Promise<Message | undefined>;
  /**
   * Wraps tools, so that the hub stores each call before it runs and each result before the model goes on. A retry then
   * continues after the last finished tool. Pass the AI SDK's tools, or functions that take their input first.
   */
  readonly tools: <Tools extends object>(tools: Tools, options?: ToolOptions<Tools>) => Tools;
  /** Adds the `usage` of a model's response to the attempt's. `reply` does that for the streams that it reads. */
  readonly addUsage: (usage: object, model?: string) => void;
  /** Hands the person to a human, who is alerted. This turn can still reply, but no later one starts. */
  readonly handOver: () => Promise<void>;
  /** Returns the conversation for a model, oldest first. It ends with the turn's messages and their pictures. */
  readonly modelMessages: <Format extends keyof Prompts = "ai">(
    options?: PromptOptions<Format>,
  ) => Promise<Prompts[Format][]>;
}

const isStream = (value: unknown): value is ReplyStream =>
  typeof value === "object" && value !== null && (Symbol.asyncIterator in value || Symbol.iterator in value);

/** The state that the attempts of one worker share. */
export interface Shared {
  readonly habits: Habits;
  readonly deltas: Deltas;
}

/** One attempt at a turn in this process. */
export class Attempt {
  readonly turn: Turn;
  /** If this attempt fails, the turn is set aside at once. */
  isFinal = false;
  readonly #onError: (error: unknown) => void;
  readonly #options: AnswerOptions;
  readonly #habits: Habits;
  readonly #deltas: Deltas;
  readonly #isLast: boolean;
  #hasPictures: boolean;
  readonly #hub: Hub;
  readonly #endpoint: string;
  readonly #controller = new AbortController();
  readonly #call: CallOptions;
  #tokens: TokenUsage = {};
  #reporting: Promise<void> | undefined;
  /** The number of replies that have been stored. A reply that fails leaves its number to the next. */
  #index = 0;
  /** The newest reply. Replies run in the order of their calls. */
  #last: Promise<unknown> | undefined;
  /** The request that has told the hub of a tool call since the last reply. */
  #marking: Promise<unknown> | undefined;
  /** The names of the tools that `turn.tools` has wrapped. */
  readonly #wrapped = new Set<string>();
  /** The writer of the stream that is being read. */
  #writer: ReplyWriter | undefined;
  #waitingReplies = 0;
  /** Why the hub has not stored a call or its result. The attempt cannot answer after that. */
  #lostCall: Error | undefined;
  /** The calls that wait until a reply ends, or begins to read its stream. */
  readonly #waitingCalls: (() => void)[] = [];

  constructor(
    hub: Hub,
    endpoint: string,
    leased: LeasedTurn,
    onError: (error: unknown) => void,
    options: AnswerOptions & Pick<NextRequest, "attempts">,
    { habits, deltas }: Shared,
  ) {
    this.#habits = habits;
    this.#deltas = deltas;
    this.#isLast = leased.attempt >= (options.attempts ?? NEXT_DEFAULTS.attempts);
    this.#hasPictures = leased.attempt === 1 && leased.messages.some(({ files }) => files !== undefined);
    this.#onError = onError;
    this.#options = options;
    this.#hub = hub;
    this.#endpoint = endpoint;
    this.#call = { signal: this.#controller.signal, traceparent: leased.traceparent };
    this.turn = {
      ...leased,
      signal: this.#controller.signal,
      reply: (content, options) => this.#enqueue(() => this.#reply(content, options)),
      tools: (tools, given) => wrapped(tools, given ?? {}, this.#wrapped, (call) => this.#storeCall(call)),
      addUsage: (usage, model) => this.#addTokens(tokensIn(usage, model)),
      handOver: () => this.#checked(hub.handOver(endpoint, { lease: leased.lease }, this.#call)),
      modelMessages: (options) => this.#modelMessages(options),
    };
  }

  abort(reason: unknown): void {
    this.#controller.abort(reason);
  }

  /** Ends the attempt with its handler's error. A request that the model has rejected gets one more attempt. */
  fail(error: unknown, wasRejected: boolean): void {
    this.isFinal ||= wasRejected && !this.#hasPictures && isRejectedRequest(error);
    this.abort(error);
  }

  /** Rejects if the last reply fails, so that a handler which ignores the error cannot leave the person unanswered. */
  async replied(): Promise<void> {
    await this.#last;
    await this.#reporting;
  }

  /** The report outlives an abort, because a stopped answer has cost tokens too. */
  #addTokens(more: TokenUsage): void {
    const { lease, traceparent } = this.turn;
    this.#tokens = addTokens(this.#tokens, more);
    const report = (): Promise<void> =>
      this.#hub.usage(this.#endpoint, { ...this.#tokens, lease }, { traceparent }).catch((error: unknown) => {
        if (!ConcordError.is(error) || error.code !== "CONCORD_LEASE_NOT_FOUND") this.#onError(error);
      });
    this.#reporting = this.#reporting?.then(report) ?? report();
  }

  #enqueue<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#waitingReplies += 1;
    const run = (): Promise<Result> =>
      work().finally(() => {
        this.#waitingReplies -= 1;
        this.#advance();
      });
    const reply = this.#last?.then(run, run) ?? run();
    reply.catch(ignore);
    this.#last = reply;
    return reply;
  }

  #advance(writer?: ReplyWriter): void {
    this.#writer = writer;
    for (const wake of this.#waitingCalls.splice(0)) wake();
  }

  /** Stores a call in the stream that is being read, after what the model has said, or else in the next reply. */
  async #storeCall(call: Omit<ToolRequest, "lease">): Promise<ToolVerdict> {
    const { lease } = this.turn;
    await pause(0);
    while (this.#writer === undefined && this.#waitingReplies > 0)
      await new Promise<void>((resolve) => this.#waitingCalls.push(resolve));
    const request = { ...call, lease, index: this.#index, show: this.#writer?.show ?? {} };
    try {
      await this.#writer?.flush();
      return await this.#checked(this.#hub.tool(this.#endpoint, request, this.#call));
    } catch (error) {
      // The model would take this for the tool's own error, and answer accordingly.
      this.#lostCall ??= error as Error;
      throw error;
    }
  }

  async #modelMessages<Format extends keyof Prompts>(
    options: PromptOptions<Format> | undefined,
  ): Promise<Prompts[Format][]> {
    const { lease } = this.turn;
    if (typeof (options ?? {}) !== "object")
      throw invalidArgument("modelMessages takes options, such as { limit: 20 }");
    const { format = "ai" as Format, ...request } = options ?? {};
    if (!PROMPT_FORMATS.includes(format)) throw invalidArgument(`format must be one of ${PROMPT_FORMATS.join(", ")}`);
    const tools = this.turn.approved && { tools: [...this.#wrapped] };
    const asked = { ...request, ...tools, lease };
    const { items } = await this.#checked(this.#hub.context(this.#endpoint, asked, this.#call));
    this.#hasPictures = items.some(({ pictures, documents }) => pictures ?? documents);
    return promptOf(items, format);
  }

  async #reply(content: Reply, options: ReplyOptions | undefined): Promise<Message | undefined> {
    const isText = typeof content === "string" || isStream(content);
    if ((content as unknown) === undefined)
      throw invalidArgument("The reply is undefined. Install ai@7, or pass fullStream");
    if (!isText && Object.prototype.toString.call(content) !== "[object Object]")
      throw invalidArgument("The reply is not a string, a send request or a stream. If it is a promise, await it");
    if (!isText && "fullStream" in content) throw invalidArgument("The reply is a model's result. Pass its stream");
    const request: Exclude<Reply, string | ReplyStream> = { ...options, ...(isText ? { text: content } : content) };
    const { account = this.turn.account, to = this.turn.address, text, ...fields } = request;
    if (account !== this.turn.account || to !== this.turn.address)
      throw invalidArgument("The reply has another account or recipient than its turn. Use hub.send");
    const { files, location, template, reaction, native, content: json } = fields;
    const hasMore = (files ?? location ?? template ?? reaction ?? native ?? json) !== undefined;
    if (typeof text === "string" && text.trim() === "" && !hasMore) return undefined;
    const message = isStream(text)
      ? await this.#stream(text, fields)
      : await this.#post({ ...fields, ...(text !== undefined && { text: wellFormed(text) }) });
    this.#index += 1;
    this.#marking = undefined;
    return message;
  }

  async #stream(stream: ReplyStream, fields: ReplyOptions): Promise<Message> {
    const { account, approved = [] } = this.turn;
    // `#toolCalled` tells the hub which calls forbid a retry.
    const post: Post = async (request) =>
      (await this.#addToBatch(request))
        ? undefined
        : this.#post({ ...request, ...(request.chunks && { repeatTools: true }) });
    const writer = new ReplyWriter(post, this.#deltas, fields, account !== undefined);
    this.#advance(writer);
    for (const { toolName } of approved) this.#toolCalled(toolName);
    const parts = metered(stream, (tokens) => this.#addTokens(tokens));
    async function* withoutOptions(): AsyncGenerator {
      for await (const part of parts) {
        const { type, show } = Object(part) as { type?: unknown; show?: ShownParts };
        // `withSteps` adds this part.
        if (type === "show" && show !== undefined) writer.show = show;
        else yield part;
      }
    }
    const answer = new Answer({
      mustBeWhole: this.#options.wholeAnswers !== false,
      reasoning: this.#options.hideReasoning === false ? undefined : new ReasoningFilter(this.#habits),
      canRetry: () => !this.#isLast && !this.isFinal,
      canWait: (chunk) => canWait(chunk, writer.show, account !== undefined),
      toolCalled: (name) => this.#toolCalled(name),
      failedForGood: () => (this.isFinal = true),
    });
    try {
      const ids = approved.map(({ toolCallId }) => toolCallId);
      for await (const piece of piecesOf(withoutOptions(), answer, ids)) {
        if (this.#lostCall !== undefined) throw this.#lostCall;
        writer.add(piece);
      }
      const stored = await writer.complete();
      if (answer.warning !== undefined) this.#onError(answer.warning);
      return stored;
    } catch (error) {
      await writer.stop();
      if (writer.stored === undefined || writer.stored.status === "open") throw error;
      return writer.stored;
    }
  }

  /** @param name - is empty in the later fragments of a call */
  #toolCalled(name = ""): void {
    if (name === "" ? this.#wrapped.size === 0 : !this.#wrapped.has(name)) this.#markFinal().catch(this.#onError);
  }

  /** The hub must know too, because a worker that crashes or runs out of time reports nothing. */
  async #markFinal(): Promise<void> {
    if (this.#options.repeatTools === true) return;
    this.isFinal = true;
    await (this.#marking ??= this.#hub.extend(this.#endpoint, { leases: [this.turn.lease], final: true }));
  }

  async #post(request: Omit<ReplyRequest, "lease">): Promise<Message> {
    const { lease } = this.turn;
    await this.#mayWrite();
    return this.#checked(this.#hub.reply(this.#endpoint, { ...request, lease, index: this.#index }, this.#call));
  }

  /** Returns whether the request was stored with the deltas of other turns. */
  async #addToBatch({ delta, offset = 0, chunks, status }: Omit<ReplyRequest, "lease">): Promise<boolean> {
    const { lease, signal } = this.turn;
    if (delta === undefined || (chunks ?? status) !== undefined) return false;
    await this.#mayWrite();
    return this.#checked(this.#deltas.add({ lease, index: this.#index, delta, offset }, signal));
  }

  async #mayWrite(): Promise<void> {
    // The hub takes only a reply that follows the tool call for the answer.
    await this.#marking?.catch(ignore);
    if (this.#lostCall !== undefined) throw this.#lostCall;
  }

  /** Aborts the turn if the hub says that its lease has ended, and then rejects with the reason of the abort. */
  #checked<Result>(call: Promise<Result>): Promise<Result> {
    return call.catch((error: unknown) => {
      if (ConcordError.is(error) && error.code === "CONCORD_LEASE_NOT_FOUND") this.abort(error);
      this.turn.signal.throwIfAborted();
      throw error;
    });
  }
}

const wellFormed = (text: string): string => (typeof text === "string" ? text.toWellFormed() : text);
