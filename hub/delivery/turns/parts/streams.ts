import { Mutex } from "../../../../common/concurrency.ts";
import { ConcordError, invalidArgument, isTemporary } from "../../../../common/errors.ts";
import {
  addPiece,
  Answer,
  canWait,
  checkedChunk,
  type Habits,
  isReasoning,
  isUnreadable,
  type Message,
  type MessageChunk,
  partOfChunk,
  partsIn,
  type Person,
  type Piece,
  ReasoningFilter,
} from "../../../history/internal.ts";
import type { Context } from "../../context.ts";
import type { SendOptions } from "../../send/submission.ts";
import type { ToolRequest, ToolVerdict } from "../../turn-schema.ts";
import { isInGroup } from "../grouping.ts";
import type { Lease } from "../lease.ts";
import { type Growth, type Reply, storeReply } from "../replies.ts";
import { withoutLateResults } from "./approvals.ts";
import { storedPieces } from "./pieces.ts";
import { storeCall } from "./tools.ts";

// Reads the UI message streams that workers send as `chunks`, so that a client only has to pass them on.

/** Each delta costs about 250 bytes more than its text, so reasoning is stored in larger pieces as it grows. */
const REASONING = { share: 1 / 8, mostCharacters: 512 };

/** The part of `Leases` that a stream needs. */
export interface Attempts {
  markFinal(lease: Lease): Promise<void>;
  fail(lease: Lease, problem: string, isFinal: boolean): void;
}

/** The state of one reply in one attempt. */
class Stream {
  readonly mutex = new Mutex();
  /** What has been read and is not stored yet. */
  readonly pieces: Piece[] = [];
  options: Pick<Reply, "show" | "repeatTools" | "metadata"> = {};
  /** Sending it again would undo what the application has patched since. */
  storedMetadata: Reply["metadata"];
  hasCall = false;
  isFinished = false;
  /** Another attempt would fail in the same way. */
  isHopeless = false;
  readonly #answer: Answer;
  #sequence = 0;
  #reasoned = 0;

  constructor(reasoning: ReasoningFilter | undefined, isOnChannel: boolean) {
    const toolCalled = (): void => void (this.hasCall = true);
    const failedForGood = (): void => void (this.isHopeless = true);
    const waits = (chunk: MessageChunk): boolean => canWait(chunk, this.options.show ?? {}, isOnChannel);
    this.#answer = new Answer({ mustBeWhole: true, reasoning, canWait: waits, toolCalled, failedForGood });
  }

  /** Reads the chunks of a request, except those that an earlier request has had. */
  read({ chunks = [], sequence = this.#sequence, show, repeatTools, metadata }: Reply): void {
    if (sequence > this.#sequence)
      throw invalidArgument(`reply.sequence is ${sequence}, but only ${this.#sequence} chunks have arrived. Send each`);
    this.options = { ...this.options, ...(show && { show }), ...(repeatTools && { repeatTools }) };
    if (metadata !== undefined) this.options.metadata = metadata;
    for (const [at, given] of chunks.entries()) {
      if (sequence + at < this.#sequence) continue;
      const chunk = checkedChunk(`reply.chunks[${at}]`, given);
      this.#sequence += 1;
      for (const piece of this.#answer.push(partOfChunk(chunk))) this.#add(piece);
      if (chunk.type !== "finish") continue;
      for (const piece of this.#answer.end()) this.#add(piece);
      this.isFinished = true;
    }
  }

  #add(piece: Piece): void {
    if (typeof piece === "string" || piece.type !== "message-metadata") addPiece(this.pieces, piece);
    else this.options.metadata = { ...this.options.metadata, ...(Object(piece["messageMetadata"]) as object) };
  }

  /** Removes the pieces that are due. Only a little reasoning waits, and only while nothing follows it. */
  take(isFollowed: boolean): Piece[] {
    const [first, second] = this.pieces;
    if (isReasoning(first) && second === undefined && !isFollowed) {
      const { length } = first.delta ?? "";
      if (length < Math.min(REASONING.mostCharacters, this.#reasoned * REASONING.share)) return [];
      this.#reasoned += length;
    }
    return this.pieces.splice(0);
  }
}

/** A tool's result may be about one member of a group, whose erasure would not find it. */
function forGroup(pieces: readonly Piece[], stream: Stream): Piece[] {
  const chunks = pieces.filter((piece) => typeof piece !== "string");
  stream.isHopeless ||= chunks.some(
    ({ type, isAutomatic }) => type === "tool-approval-request" && isAutomatic !== true,
  );
  if (stream.isHopeless)
    throw invalidArgument("A tool needs approval, which no group can give. Offer it only in direct chats");
  return pieces.filter((piece) => typeof piece === "string" || piece.type === "file");
}

export class ChunkStreams {
  readonly #context: Context;
  readonly #attempts: Attempts;
  readonly #streams = new WeakMap<Lease, Map<number, Stream>>();
  /** What has been learned about the model of each endpoint. */
  readonly #habits = new Map<string, Habits>();

  constructor(context: Context, attempts: Attempts) {
    this.#context = context;
    this.#attempts = attempts;
  }

  /** Stores a reply, with or without chunks. */
  store(lease: Lease, request: Reply, options: SendOptions): Promise<Message> {
    const stream = this.#streamOf(lease, request);
    if (stream !== undefined) return stream.mutex.run(() => this.#grow(lease, stream, request, options));
    return this.#write(lease, (person) => storeReply(this.#context, person, lease, request, options));
  }

  /** Stores the start or the result of a tool call. */
  async call(lease: Lease, request: ToolRequest, options: SendOptions): Promise<ToolVerdict> {
    if (!isInGroup(this.#context, lease.source))
      return this.#write(lease, (person) => storeCall(this.#context, person, lease, request, options));
    // An answer in a group keeps no calls, so a retry could not know what has run.
    if (request.repeat !== true) await this.#attempts.markFinal(lease);
    return { run: request.errorText === undefined && request.output === undefined };
  }

  #write<Result>(lease: Lease, work: (person: Person) => Promise<Result>): Promise<Result> {
    return this.#context.engine.runner.write(lease.offer.task.pseudonym, work).catch((error: unknown) => {
      lease.isRefused = isTemporary(error) || isUnreadable(error);
      throw error;
    });
  }

  #streamOf(lease: Lease, { index = 0, chunks, status, text, delta }: Reply): Stream | undefined {
    const streams = this.#streams.get(lease) ?? new Map<number, Stream>();
    // Such a request starts the reply again.
    if (status === "open" || text !== undefined || (chunks ?? status ?? delta) === undefined) streams.delete(index);
    if (chunks === undefined || streams.has(index)) return streams.get(index);
    const habits = this.#habits.getOrInsert(lease.endpoint, {});
    const reasoning = lease.terms.hideReasoning === false ? undefined : new ReasoningFilter(habits);
    const stream = new Stream(reasoning, lease.source.account !== undefined);
    this.#streams.set(lease, streams.set(index, stream));
    return stream;
  }

  async #grow(lease: Lease, stream: Stream, request: Reply, options: SendOptions): Promise<Message> {
    const context = this.#context;
    let mayRepeat = false;
    const markCall = async (): Promise<void> => {
      if (stream.hasCall && stream.options.repeatTools !== true) await this.#attempts.markFinal(lease);
      stream.hasCall = false;
    };
    try {
      stream.read(request);
      await markCall();
      const { show = {}, metadata: wanted } = stream.options;
      const metadata = wanted === stream.storedMetadata ? undefined : wanted;
      const reply = { ...request, ...(metadata && { metadata }), ...(stream.isFinished && { status: "complete" }) };
      mayRepeat = true;
      const message = await this.#write(lease, async (person) => {
        const uploads: string[] = [];
        const growth: Growth = async (old) => {
          const pieces = stream.take((reply.delta ?? reply.status) !== undefined);
          mayRepeat = pieces.length === 0;
          const kept = isInGroup(context, lease.source)
            ? forGroup(pieces, stream)
            : await withoutLateResults(context, person, lease, partsIn(old), pieces);
          return storedPieces(context, person, old, kept, show, uploads);
        };
        return storeReply(context, person, lease, reply as Reply, options, growth).catch((error: unknown) => {
          for (const id of uploads) person.tail.released.add(id);
          throw error;
        });
      });
      stream.storedMetadata = wanted;
      return message;
    } catch (error) {
      if (mayRepeat && isTemporary(error)) throw error;
      // The chunks are counted but not stored, so the reply cannot go on.
      await markCall();
      const isTooLarge = ConcordError.is(error) && error.code === "CONCORD_REQUEST_TOO_LARGE";
      const { message } = error as Error;
      this.#attempts.fail(lease, message, stream.isHopeless || isTooLarge);
      throw ConcordError.is(error) ? error : invalidArgument(message);
    }
  }
}
