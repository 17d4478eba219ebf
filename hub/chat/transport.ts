import { ignore } from "../../common/concurrency.ts";
import { ConcordError, isTemporary } from "../../common/errors.ts";
import type { Chat, ChatMessage } from "../client/chat.ts";
import type { Hub } from "../client/hub.ts";
import { DECISION, isDecision } from "../history/model/parts/decisions.ts";
import type { MessageChunk, MessagePart } from "../history/model/schema.ts";
import { decisionsIn, withOwnDecisions } from "./decisions.ts";
import { FileUrls, type GivenFile } from "./files.ts";
import type { ChatSource } from "./outbox.ts";
import { type Progress, progressOf } from "./progress.ts";
import { cachedUIMessages } from "./ui-cache.ts";
import { type Chunk, chunksBetween, type HubUIMessage, isShown } from "./ui-messages.ts";
import { versionsOf } from "./versions.ts";

/** The part of a UI message that the transport reads. */
interface GivenMessage {
  readonly id: string;
  readonly role: string;
  readonly metadata?: unknown;
  readonly parts: readonly { readonly type: string }[];
}

interface Request {
  readonly trigger: "submit-message" | "regenerate-message";
  readonly messageId: string | undefined;
  readonly messages: readonly GivenMessage[];
  readonly body?: object | undefined;
  readonly abortSignal?: AbortSignal | undefined;
}

/** The functions of `useChat` through which the transport keeps it current. */
export interface ChatHelpers<Message extends { id: string }> {
  readonly setMessages: (update: (current: Message[]) => Message[]) => void;
  readonly resumeStream: () => unknown;
}

/** One stream that `useChat` is reading. */
interface Reading {
  readonly controller: ReadableStreamDefaultController<Chunk>;
  /** Returns whether the chat shows the effect of the request. */
  hasBegun: () => boolean;
  sentId?: string | undefined;
  answerId?: string;
  /** `useChat` begins this stream with a copy of the answer that the person has decided. */
  isContinued?: boolean;
  /** The conversation's `stopped` when the regeneration began. A higher `failed` is its failure. */
  regeneratedAt?: number;
  parts: readonly MessagePart[];
}

type Body = Record<string, unknown> | undefined;

/** The fields of a UI message's metadata that the hub fills in. An edited message has them too. */
const FACTS = ["status", "time", "sender", "stopped", "rating", "versions", "problem"];
const FAILED = "The assistant could not answer. Try again";
/** `useChat` gets at most one list of messages in this time, however many events arrive. */
const FRAME_MS = 16;

/** After a temporary failure, the chat sends a message again by itself, so its stream stays open. */
const isRejected = ({ problem }: ChatMessage): boolean => problem !== undefined && !isTemporary(problem);

/**
 * A transport for the AI SDK's `useChat`, for one conversation of the person whose token `hub` has. A bot answers, so
 * an answer does not depend on any page. Every device shows it, can resume it and can stop it (ADR 57).
 */
export class HubChatTransport {
  readonly resumeStreamIsReplay = true;
  /** The chat that the transport is built on. Use it to load further pages, and to show the connection's state. */
  readonly chat: Chat;
  readonly #hub: Hub;
  readonly #person: string;
  readonly #conversation: string;
  readonly #files: FileUrls;
  readonly #toUI: ReturnType<typeof cachedUIMessages>;
  #ui: ChatHelpers<{ id: string }> | undefined;
  #reading: Reading | undefined;
  /** The streams of earlier requests. They end with the newest, because any end sets the status of `useChat`. */
  readonly #superseded = new Set<Reading>();
  /** The messages that `useChat` was last given. Those that a request lacks are the ones that it replaces. */
  #given: readonly { id: string }[] = [];
  /** The first message that a running request is replacing. */
  #replaced: string | undefined;
  /** Requests run in order, so that a stop cannot overtake its question. */
  #requests: Promise<unknown> = Promise.resolve();
  #sending: Promise<unknown> | undefined;
  /** No stream is resumed for the questions up to this change, because they were stopped or their failure was shown. */
  #settledAt = -1;
  #isClosing = false;
  #unsubscribe = ignore;
  #frame: "idle" | "shown" | "outdated" = "idle";

  /** @param source - pass an outbox, so that unsent messages outlast a reload */
  constructor(hub: Hub, conversation: string, source: ChatSource = hub) {
    this.chat = source.chat(conversation, { details: true });
    this.#hub = hub;
    this.#person = hub.identity.person ?? "";
    this.#conversation = conversation;
    this.#files = new FileUrls(this.chat, () => this.#changed());
    this.#toUI = cachedUIMessages(this.#files.urlOf);
  }

  /**
   * Keeps `useChat` current: it loads the messages, shows what other devices do, resumes answers, and lets `stop` stop
   * the bot. Call it in an effect, and return its result.
   */
  attach<Message extends { id: string }>(helpers: ChatHelpers<Message>): () => void {
    const ui = (this.#ui = { ...helpers } as unknown as ChatHelpers<{ id: string }>);
    const unsubscribe = this.chat.subscribe(() => this.#changed());
    this.#update();
    return () => {
      if (this.#ui === ui) this.#ui = undefined;
      unsubscribe();
    };
  }

  sendMessages(request: Request): Promise<ReadableStream<Chunk>> {
    const { messages, trigger } = request;
    const body = Object.keys(request.body ?? {}).length > 0 ? { ...request.body } : undefined;
    const ids = new Set(messages.map(({ id }) => id));
    const lastKept = this.#given.findLastIndex(({ id }) => ids.has(id));
    const isNew = trigger === "submit-message" && messages.at(-1)?.role === "user";
    const last = messages.at(-1) as GivenMessage;
    const isContinued = trigger === "submit-message" && this.#find(last.id)?.parts?.some(({ waitsFor }) => waitsFor);
    if (isContinued === true) return Promise.resolve(this.#continue(last, request.abortSignal, body));
    const target = request.messageId ?? this.#given[lastKept + 1]?.id;
    const isQuestion = !isNew && target !== undefined && ids.has(target);
    this.#replaced = isQuestion ? this.#given[lastKept + 1]?.id : target;
    const stream = this.#open(request.abortSignal, () => false);
    const reading = this.#reading as Reading;
    this.#enqueue(async () => {
      await (isNew ? this.#submit(reading, last, target, body) : this.#regenerate(reading, target ?? last.id, body));
      this.#update();
    }).catch((error: unknown) => this.#fail(reading, error));
    return Promise.resolve(stream);
  }

  async reconnectToStream(request: { readonly abortSignal?: AbortSignal }): Promise<ReadableStream<Chunk> | null> {
    if (this.chat.getSnapshot().details === undefined) await this.#loaded();
    if (request.abortSignal?.aborted === true || !this.#needsStream()) return null;
    const stream = this.#open(request.abortSignal, () => true);
    this.#update();
    return stream;
  }

  /** Stops the answer, on every device. The text so far stays. */
  async stop(): Promise<void> {
    const before = this.#settledAt;
    this.#settledAt = Infinity;
    try {
      this.#settledAt =
        (await this.#enqueue(() => this.#sending).then(() => this.#hub.stop(this.#person, this.#conversation)))
          .stopped ?? before;
    } catch (error) {
      this.#settledAt = before;
      throw error;
    } finally {
      if (this.#reading === undefined) this.#replaced = undefined;
      this.#update();
    }
  }

  /** Switches to one of the `versions` in a message's metadata. */
  async chooseVersion(id: string): Promise<void> {
    await this.#enqueue(() => this.#hub.chooseVersion(this.#person, this.#conversation, id));
  }

  /** Rates an answer, which every device then has in its metadata. Null removes the rating. */
  async rate(id: string, rating: NonNullable<ChatMessage["rating"]> | null): Promise<void> {
    await this.#hub.update(this.#person, id, { rating });
  }

  /** Returns a URL for `href`, given the `url` of a file part. Only pictures are downloaded without this call. */
  fileUrl(url: string): Promise<string> {
    return this.#files.resolve(url);
  }

  #enqueue<Result>(work: () => Result | Promise<Result>): Promise<Result> {
    const result = this.#requests.then(work);
    this.#requests = result.catch(ignore);
    return result;
  }

  #find(id: string | undefined): ChatMessage | undefined {
    return this.chat.getSnapshot().messages.find((each) => each.id === id);
  }

  async #submit(
    reading: Reading,
    { id, parts, metadata }: GivenMessage,
    target: string | undefined,
    body: Body,
  ): Promise<void> {
    const text = parts.flatMap((part) => (part.type === "text" && "text" in part ? String(part.text) : [])).join("\n");
    const files = await Promise.all(
      parts.filter(({ type }) => type === "file").map((part) => this.#files.read(part as unknown as GivenFile)),
    );
    const old = this.#find(target);
    if (old?.position === 0) this.chat.discard(old.id);
    const replaces = old?.position === 0 ? old.replaces : target;
    const data = parts.filter(({ type }) => type.startsWith("data-"));
    const own = Object.entries(Object(metadata) as object).filter(([field]) => !FACTS.includes(field));
    // An edit has the id of the message that it replaces, which that message keeps.
    const options = {
      ...(id !== target && { id }),
      ...(replaces !== undefined && { replaces }),
      ...(own.length > 0 && { metadata: Object.fromEntries(own) }),
      ...(data.length > 0 && { parts: data }),
      ...(body && { body }),
      files,
      recordFailure: true,
    };
    const sending = this.chat.send(text.toWellFormed(), options);
    this.#replaced = undefined;
    reading.hasBegun = () => true;
    reading.sentId = this.chat.getSnapshot().messages.at(-1)?.id;
    // The chat keeps the order from here on, and shows the next message at once.
    this.#sending = sending;
  }

  /** Sends the page's approvals and tool results, and streams the next answer. */
  #continue({ id, parts }: GivenMessage, signal: AbortSignal | undefined, body: Body): ReadableStream<Chunk> {
    const data: MessageChunk[] = decisionsIn(this.#find(id), { parts });
    const { position } = this.#find(id) as ChatMessage;
    const stream = this.#open(signal, () => this.#progress().askedAt > position);
    const reading = this.#reading as Reading;
    reading.isContinued = true;
    // All devices use the same id, so the first decision counts and the others follow its answer.
    const decision = { id: `decision_${id}`, conversation: this.#conversation, replyTo: id, recordFailure: true };
    this.#enqueue(async () => {
      const message = { ...decision, role: "user", parts: [{ type: DECISION, data }], ...(body && { body }) };
      if (data.length > 0) await this.#hub.append(this.#person, message, { onConflict: "skip" });
      this.#update();
    }).catch((error: unknown) => this.#fail(reading, error));
    return stream;
  }

  async #regenerate(reading: Reading, id: string, body: Body): Promise<void> {
    await this.#sending;
    if (this.#find(id)?.status === "unsent") {
      this.#sending = this.chat.retry((reading.sentId = id));
      reading.hasBegun = () => true;
      return;
    }
    const { askedAt } = this.#progress();
    const { stopped = 0 } = await this.#hub.regenerate(this.#person, this.#conversation, id, body);
    if (this.chat.getSnapshot().hasNewer === true) await this.chat.jumpTo();
    reading.regeneratedAt = stopped;
    reading.hasBegun = () => this.#progress().askedAt > askedAt || this.#isUndone();
  }

  /** Returns whether a stop or a later switch has ended the regeneration, so that the earlier answer may be back. */
  #isUndone(): boolean {
    return (this.chat.getSnapshot().details?.stopped ?? 0) > (this.#reading?.regeneratedAt ?? Infinity);
  }

  #loaded(): Promise<void> {
    return new Promise((resolve, reject) => {
      const check = (): void => {
        const { details, connection, error } = this.chat.getSnapshot();
        if (details === undefined && connection !== "closed") return;
        // A stream that follows keeps the chat's connection.
        setTimeout(unsubscribe);
        if (details === undefined) reject(error ?? new ConcordError("CONCORD_STOPPED", "The chat is closed"));
        else resolve();
      };
      const unsubscribe = this.chat.subscribe(check);
      check();
    });
  }

  /** Returns the messages as they will be when the running edits and regenerations are stored. */
  #messages(): ChatMessage[] {
    const all = this.chat.getSnapshot().messages.filter(isShown);
    const waiting = all.filter(({ position }) => position === 0);
    const edits = waiting.filter((each) => !isRejected(each));
    if (this.#find(this.#replaced) === undefined || this.#isUndone()) this.#replaced = undefined;
    const end = all.findIndex(({ id }) => id === this.#replaced || edits.some(({ replaces }) => replaces === id));
    return end < 0 ? all : [...new Set([...all.slice(0, end), ...waiting])];
  }

  #progress(): Progress {
    // A decision that has come too late gets no answer.
    const isLate = (each: ChatMessage, at: number, all: ChatMessage[]): boolean =>
      isDecision(each) && each.replyTo !== all[at - 1]?.id;
    const messages = this.#messages().filter((each, at, all) => !isRejected(each) && !isLate(each, at, all));
    return progressOf(messages, this.chat.getSnapshot().details);
  }

  #needsStream(): boolean {
    const { details, hasNewer, connection } = this.chat.getSnapshot();
    const { state, askedAt } = this.#progress();
    if (details === undefined || hasNewer === true || connection === "closed") return false;
    return state !== "done" && (askedAt || Number.MAX_SAFE_INTEGER) > this.#settledAt;
  }

  #open(signal: AbortSignal | undefined, hasBegun: Reading["hasBegun"]): ReadableStream<Chunk> {
    if (this.#reading !== undefined) this.#superseded.add(this.#reading);
    else this.#unsubscribe = this.chat.subscribe(() => this.#changed());
    let reading: Reading;
    const stream = new ReadableStream<Chunk>({
      start: (controller) => void (reading = this.#reading = { controller, hasBegun, parts: [] }),
      cancel: () => {
        this.#superseded.delete(reading);
        this.#end(reading, (each) => (each === reading ? undefined : each.controller.close()));
      },
    });
    // `useChat` also aborts when its component unmounts, and that must not stop the bot. React then detaches the
    // transport in the same step.
    const onAbort = (): void => {
      const ui = this.#reading === reading ? this.#ui : undefined;
      this.#close(reading);
      queueMicrotask(
        () => ui !== undefined && ui === this.#ui && this.#reading === undefined && void this.stop().catch(ignore),
      );
    };
    signal?.addEventListener("abort", onAbort);
    return stream;
  }

  #end(reading: Reading, finish: (each: Reading) => unknown): void {
    if (this.#reading !== reading) return;
    for (const each of [...this.#superseded, reading]) finish(each);
    const unsubscribe = this.#unsubscribe;
    this.#superseded.clear();
    this.#reading = undefined;
    // `useChat` is still applying the last chunks, which must not overwrite newer messages or the next status.
    this.#isClosing = true;
    setTimeout(() => {
      this.#isClosing = false;
      this.#update();
      unsubscribe();
    });
  }

  #close(reading: Reading, last?: Chunk): void {
    this.#end(reading, ({ controller }) => {
      if (last !== undefined) controller.enqueue(last);
      controller.close();
    });
  }

  #fail(reading: Reading, error: unknown): void {
    this.#replaced = undefined;
    if (this.#superseded.delete(reading)) reading.controller.error(error);
    this.#end(reading, ({ controller }) => controller.error(error));
  }

  #changed(): void {
    const isIdle = this.#frame === "idle";
    this.#frame = isIdle ? "shown" : "outdated";
    if (!isIdle) return;
    setTimeout(() => {
      const isOutdated = this.#frame === "outdated";
      this.#frame = "idle";
      if (isOutdated) this.#changed();
    }, FRAME_MS);
    this.#update();
  }

  #update(): void {
    const snapshot = this.chat.getSnapshot();
    const reading = this.#reading;
    if (reading !== undefined && snapshot.connection === "closed")
      this.#fail(reading, snapshot.error ?? new Error(FAILED));
    const versions = versionsOf(snapshot);
    const shown = this.#messages().filter((each) => !isDecision(each));
    const askedAt = shown.findLast(({ role, position }) => role === "user" && position > 0)?.position ?? 0;
    const toUI = (message: ChatMessage): HubUIMessage =>
      this.#toUI(message, versions.get(message.id), message.position < askedAt);
    if (this.#reading?.hasBegun() === true) this.#advance(this.#reading, toUI);
    if (this.#ui === undefined || this.#isClosing || (snapshot.details === undefined && shown.length === 0)) return;
    const messages = (this.#given = shown.map(toUI));
    // The stream writes the growing answer.
    const streamed = this.#reading?.answerId;
    this.#ui.setMessages((current) =>
      messages.flatMap((each): { id: string }[] =>
        each.id === streamed
          ? current.filter(({ id }) => id === streamed)
          : [withOwnDecisions(each, () => current.find(({ id }) => id === each.id) as HubUIMessage | undefined)],
      ),
    );
    if (this.#reading === undefined && this.#needsStream()) this.#ui.resumeStream();
  }

  #advance(reading: Reading, toUI: (message: ChatMessage) => HubUIMessage): void {
    const { state, answer, askedAt } = this.#progress();
    const last = this.chat.getSnapshot().messages.at(-1);
    if (last !== undefined && isRejected(last) && last.id === reading.sentId) {
      this.#fail(reading, last.problem);
      return;
    }
    const hasFailed = (this.chat.getSnapshot().details?.failed ?? 0) > (reading.regeneratedAt ?? Infinity);
    const send = (chunk: Chunk): void => reading.controller.enqueue(chunk);
    if (reading.answerId === undefined && answer !== undefined) {
      send({ type: "start", messageId: (reading.answerId = answer.id) });
      send({ type: reading.isContinued === true ? "reset-step" : "start-step" });
      // A short answer can end before `setMessages` has had it.
      if (this.#ui !== undefined && this.#given.at(-1)?.id !== answer.id) this.#given = [...this.#given, answer];
    }
    const own = this.#find(reading.answerId);
    if (own !== undefined) {
      const { parts, metadata } = toUI(own);
      const chunks = chunksBetween(reading.parts, parts);
      if (chunks.length > 0 || state !== "pending")
        chunks.push({ type: "message-metadata", messageMetadata: metadata });
      chunks.forEach(send);
      reading.parts = parts;
    }
    if (state === "failed") this.#settledAt = Math.max(this.#settledAt, askedAt);
    if (state === "failed" || (hasFailed && state === "done"))
      this.#close(reading, { type: "error", errorText: FAILED });
    else if (state === "done" || reading.answerId !== answer?.id || this.chat.getSnapshot().hasNewer === true)
      this.#close(reading, { type: "finish" });
  }
}
