import { type ConcordError, invalidArgument } from "../../../../common/errors.ts";
import type { MessageChunk } from "../schema.ts";
import type { Piece } from "./chunks.ts";
import type { ModelPart } from "./model-part.ts";
import type { ReasoningFilter } from "./reasoning.ts";

// These are the finish reasons of the AI SDK, and those that it and other libraries pass on from their providers.
const FILTERED = /^(content.filter|refusal|safety|recitation|blocklist|prohibited|spii|guardrail|sensitive$)/i;
const TOO_LONG = /^((model_)?length|max_|(model_)?context_)/i;
const ENDED_EARLY = /^(interrupted|steered|abort(ed)?|insufficient_system_resource|network_error)$|deadline/i;

const FAILED = "The model's stream was aborted or has failed";
const UNKNOWN = "The stream is not from the AI SDK, LangChain or OpenAI's SDK. Pass a stream of its text";
const WITHHELD = "The model's answer was refused or filtered. Let a human answer";
const BROKEN_OFF = "The model's stream ended before its answer did. Check the model's server";
const CUT = "The model's answer was cut off at its limit of tokens. Raise the limit";
const AFTER_TOOL = "The model's stream ended with a tool call. In the AI SDK, set or raise stopWhen";
const NO_RESULT =
  "A tool call has no result, and its person cannot give one. Give the tool an execute, or show it to a page";
const UNEXPLAINED = "The model's stream ended for an unknown reason, so it may be incomplete";
const REPEATED = "The AI SDK may have repeated a part of the answer. Remove streamRetries";

export interface AnswerHooks {
  /** Whether an answer fails if it is known to be incomplete. */
  readonly mustBeWhole: boolean;
  readonly reasoning?: ReasoningFilter | undefined;
  /** Returns whether the turn would run again after a failure. */
  canRetry?(): boolean;
  /** Returns whether the answer may end with this call or request for approval, and wait for its person. */
  canWait?(chunk: MessageChunk): boolean;
  toolCalled(name: string | undefined): void;
  /** Another attempt would fail in the same way. */
  failedForGood(): void;
}

/** Reads a model's stream, and decides from its parts whether it is a whole answer (ADR 80). */
export class Answer {
  /** Says what may be wrong with an answer that is sent anyway. */
  warning: ConcordError | undefined;
  readonly #hooks: AnswerHooks;
  /** The white space that waits for the next word. */
  #pending = "";
  /** The last chunk of each call that has no result. */
  readonly #openCalls = new Map<string, MessageChunk>();
  #hasText = false;
  #hasFile = false;
  #hasChunks = false;
  #endsInTool = false;
  #isKnown: boolean | undefined;
  #ending: string | undefined;
  #mayHaveRepeat = false;
  #previous: string | undefined;

  constructor(hooks: AnswerHooks) {
    this.#hooks = hooks;
  }

  /** Yields what a part adds to the answer, whose text begins with its first word. It throws if the answer has failed. */
  *push(part: ModelPart): Generator<Piece> {
    for (const each of this.#hooks.reasoning?.pass(part) ?? [part]) yield* this.#read(each);
  }

  /** Yields the rest, and throws if the answer must not be sent. */
  *end(): Generator<Piece> {
    for (const part of this.#hooks.reasoning?.flush() ?? []) yield* this.#read(part);
    const ending = this.#ending;
    if (ending === FAILED) throw new Error(FAILED);
    if (this.#isKnown === false) throw this.#final(UNKNOWN);
    const open = [...this.#openCalls.values()];
    const waits = open.length > 0 && open.every((chunk) => this.#hooks.canWait?.(chunk));
    const isEmpty = !this.#hasText && !this.#hasFile && !waits;
    const isStuck = this.#endsInTool && !waits;
    const afterTool = open.length > 0 ? NO_RESULT : AFTER_TOOL;
    const problem = ending === BROKEN_OFF || ending === CUT || !isStuck ? ending : afterTool;
    const isRejected = this.#hooks.mustBeWhole || isEmpty;
    if (problem === BROKEN_OFF && (isRejected || this.#hooks.canRetry?.() === true)) throw new Error(problem);
    if ((problem === afterTool || problem === CUT) && isRejected) throw this.#final(problem);
    if (isEmpty) throw invalidArgument("The model's stream ended without text. Check the model's settings");
    const warning = problem ?? (this.#mayHaveRepeat ? REPEATED : undefined);
    if (warning !== undefined) this.warning = invalidArgument(`${warning}. The text was sent`);
  }

  *#read(part: ModelPart): Generator<Piece> {
    const { type, id, text, finishReason, rawFinishReason, chunk, messageMetadata } = part;
    if (type === undefined) throw this.#final(UNKNOWN);
    if (type === "error") throw part.error;
    if (type === "abort" || finishReason === "error") throw new Error(FAILED);
    if (FILTERED.test(finishReason ?? "") || FILTERED.test(rawFinishReason ?? "")) throw this.#final(WITHHELD);
    this.#isKnown ||= type === "start" || type === "text-delta";
    if (type === "tool-call") this.#hooks.toolCalled(part.toolName);
    if (chunk !== undefined) this.#noteCall(chunk);
    this.#endsInTool ||= type === "tool-call" || finishReason === "tool-calls";
    if (type === "file" && chunk !== undefined) [this.#hasFile, this.#endsInTool] = [true, false];
    if (type === "start-step") this.#ending = FAILED;
    if (type === "finish-step" || type === "finish") this.#ending = endingOf(part);
    // No part reports a repeated call. The AI SDK only replaces an id that the provider uses again.
    const mayBeRepeat = type === "text-start" && this.#previous === "text-end" && id?.startsWith("aitxt-") === true;
    this.#mayHaveRepeat ||= mayBeRepeat;
    this.#previous = type;
    // A tool that the provider runs stays within its step.
    if (this.#hasText && (type === "finish-step" || type === "tool-result" || mayBeRepeat)) this.#pending = "\n\n";
    if (messageMetadata !== undefined) yield { type: "message-metadata", messageMetadata };
    // An answer that has only text needs no parts.
    if (type === "start-step" && this.#hasChunks) yield { type };
    this.#hasChunks ||= chunk !== undefined;
    if (chunk !== undefined) yield chunk;
    if (type !== "text-delta" || typeof text !== "string" || text === "") return;
    this.#pending += text;
    if (text.trim() !== "") [this.#hasText, this.#endsInTool] = [true, false];
    if (!this.#hasText) return;
    const words = this.#pending;
    this.#pending = "";
    yield words;
  }

  #noteCall(chunk: MessageChunk): void {
    const { type, toolCallId = "", providerExecuted } = chunk;
    if (type === "tool-approval-request" || (type === "tool-input-available" && providerExecuted !== true))
      this.#openCalls.set(toolCallId, chunk);
    else if (type.startsWith("tool-output-")) this.#openCalls.delete(toolCallId);
  }

  #final(message: string): ConcordError {
    this.#hooks.failedForGood();
    return invalidArgument(message);
  }
}

/** Returns what is wrong with the end of a step. Any reason that is not listed, such as `eos`, ends a whole answer. */
function endingOf({ finishReason = "", rawFinishReason: raw }: ModelPart): string | undefined {
  const reasons = [finishReason, raw ?? ""];
  if (reasons.some((reason) => TOO_LONG.test(reason))) return CUT;
  // Since version 6, the AI SDK reports `other` without a raw reason if the provider's stream has ended without one.
  if (reasons.some((reason) => ENDED_EARLY.test(reason)) || (finishReason === "other" && raw === undefined))
    return BROKEN_OFF;
  // Version 5 has this one word for both a closed connection and a reason that it does not know.
  return finishReason === "unknown" ? UNEXPLAINED : undefined;
}
