import { type ConcordError, invalidArgument } from "../../common/errors.ts";
import { type ModelPart, partsOf } from "./model-parts.ts";

// These are the finish reasons of the AI SDK, and those that other libraries pass on from their providers.
const FILTERED = /^(content.filter|refusal|safety|recitation|blocklist|prohibited|spii|guardrail)/i;
const TOO_LONG = /^(length|max_|(model_)?context_)/i;
const BROKEN = /^(error|interrupted|unknown|steered)$|deadline/i;
/** The AI SDK waits two seconds before it repeats a step. A shorter delay may be the reader's own. */
const RESTART_MS = 1000;

const BROKEN_OFF = "The model's stream was aborted or has failed";
const UNKNOWN = "The stream is not from the AI SDK, LangChain or OpenAI's SDK. Pass a stream of its text";
const WITHHELD = "The model's answer was refused or filtered. Let a human answer";
const CUT = "The model's answer was cut off at its limit of tokens. Raise the limit";
const AFTER_TOOL = "The model's stream ended with a tool call. In the AI SDK, set or raise stopWhen";

export interface AnswerHooks {
  /** Whether an answer fails if it has reached the limit of tokens, or has ended with a tool call. */
  readonly mustBeWhole: boolean;
  toolCalled(): void;
  /** Another attempt would fail in the same way. */
  failedForGood(): void;
}

/** Reads a model's stream, and decides whether it is a whole answer (ADR 56). */
export class Answer {
  /** Set once text has been withdrawn. `read` then yields no more, and `text` must replace what it has yielded. */
  isRewritten = false;
  /** Says why an answer that may be sent is not whole. */
  flaw: ConcordError | undefined;
  readonly #hooks: AnswerHooks;
  /** The ids that the provider has given to its text parts. The AI SDK replaces one that is used again. */
  readonly #ids = new Set<string | undefined>();
  /** The text of each finished step. */
  readonly #steps: string[] = [];
  /** The text parts of the running step, with the times of their ends. */
  #texts: { text: string; endMs: number }[] = [];
  /** The time of the running step's first tool call. */
  #toolMs = Infinity;
  #previous: string | undefined;

  constructor(hooks: AnswerHooks) {
    this.#hooks = hooks;
  }

  /** The text of the finished steps, each as a paragraph. It is the answer once `read` has ended. */
  get text(): string {
    return this.#steps.filter((step) => step.trim() !== "").join("\n\n");
  }

  /** Yields the text from its first word on, and throws if it must not be sent. */
  async *read(stream: AsyncIterable<unknown> | Iterable<unknown>): AsyncGenerator<string> {
    let [pending, reason, hasText, isOpen, endsInTool] = ["", "", false, false, false];
    let isKnown: boolean | undefined;
    for await (const chunk of stream)
      for (const part of partsOf(chunk)) {
        const { type, text, finishReason } = part;
        if (type === undefined) throw this.#final(UNKNOWN);
        if (type === "error") throw part.error;
        if (type === "abort" || BROKEN.test(finishReason ?? "")) throw new Error(BROKEN_OFF);
        if (FILTERED.test(finishReason ?? "")) throw this.#final(WITHHELD);
        this.#record(part);
        isKnown ||= type === "start" || type === "text-delta";
        if (type === "tool-call") this.#hooks.toolCalled();
        endsInTool ||= type === "tool-call" || finishReason === "tool-calls";
        isOpen ||= type === "start-step";
        if (type === "finish-step" || type === "finish") {
          // The AI SDK reports `other` without a raw reason if the provider's stream has ended without one.
          [reason, isOpen] = [finishReason ?? "", finishReason === "other" && part.rawFinishReason === undefined];
          if (hasText && type === "finish-step") pending = "\n\n";
        }
        if (type !== "text-delta" || typeof text !== "string" || text === "") continue;
        pending += text;
        if (text.trim() !== "") [hasText, endsInTool] = [true, false];
        if (!hasText || this.isRewritten) continue;
        yield pending;
        pending = "";
      }
    this.#record({ type: "finish-step" });
    if (isOpen) throw new Error(BROKEN_OFF);
    if (isKnown === false) throw this.#final(UNKNOWN);
    const flaw = TOO_LONG.test(reason) ? CUT : endsInTool ? AFTER_TOOL : undefined;
    if (flaw !== undefined && (this.#hooks.mustBeWhole || (endsInTool && this.text === ""))) throw this.#final(flaw);
    if (this.text === "")
      throw invalidArgument(flaw ?? "The model's stream ended without text. Check the model's settings");
    if (flaw !== undefined) this.flaw = invalidArgument(`${flaw}. It was sent, because wholeAnswers is off`);
  }

  /**
   * Collects the text of each step, without that of a model call which the AI SDK has repeated (`streamRetries`). No part
   * reports a repeat. Its signs are that the provider's only id is used again at once, or that a text part ended before
   * the step's last call began.
   */
  #record({ type, id, text, performance: measured }: ModelPart): void {
    const last = this.#texts.at(-1);
    if (type === "text-delta" && typeof text === "string") {
      if (last?.endMs === Infinity) last.text += text;
      else this.#texts.push({ text, endMs: Infinity });
    } else if (type === "text-end" && last?.endMs === Infinity) last.endMs = performance.now();
    else if (type === "tool-call") this.#toolMs = Math.min(this.#toolMs, performance.now());
    else if (type === "text-start" && id?.startsWith("aitxt-") !== true) this.#ids.add(id);
    else if (type === "text-start" && this.#ids.size === 1 && this.#previous === "text-end") this.#withdraw(Infinity);
    else if (type === "finish-step") {
      this.#withdraw(Math.min(this.#toolMs, performance.now()) - (measured?.responseTimeMs ?? Infinity) - RESTART_MS);
      this.#steps.push(this.#texts.map((each) => each.text).join(""));
      [this.#texts, this.#toolMs] = [[], Infinity];
    }
    this.#previous = type;
  }

  #withdraw(beforeMs: number): void {
    this.isRewritten ||= this.#texts.some(({ endMs }) => endMs < beforeMs);
    this.#texts = this.#texts.filter(({ endMs }) => endMs >= beforeMs);
  }

  #final(message: string): ConcordError {
    this.#hooks.failedForGood();
    return invalidArgument(message);
  }
}
