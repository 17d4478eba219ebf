import { utf8Length } from "../../common/text/utf8.ts";

// Adds a model's reasoning and tool calls to an answer, as `content.concordSteps`.

export interface StepOptions {
  /** Shows the model's reasoning. @default false */
  readonly reasoning?: boolean | undefined;
  /** Shows tool calls with their input and output: those of all tools, or of the named ones. @default false */
  readonly tools?: boolean | readonly string[] | undefined;
}

/** A step of an answer. `at` is the length of the text before it, in UTF-16 code units. */
export type Step = { at?: number } & (
  | { type: "reasoning"; text: string }
  | { type: "tool"; id: string; name: string; input: unknown; output?: unknown; error?: string }
);

/** The fields of the parts of the AI SDK's full stream that steps are made of. */
interface Part {
  readonly type?: string;
  readonly text?: string;
  readonly toolCallId?: string;
  readonly toolName?: string;
  readonly input?: unknown;
  readonly output?: unknown;
  readonly preliminary?: boolean;
}

/** Steps take at most half of a message, and one value a part of that. */
const STEPS_BYTES = 128 * 1024;
const VALUE_BYTES = 16 * 1024;
const TOO_LARGE = "[too large to show]";
/** Each write stores all steps again, so reasoning is written less often as it grows. */
const PACE = { leastMs: 150, bytesPerMs: 50 };

/**
 * Wraps the AI SDK's full stream, so that `turn.reply` also stores the reasoning or the tool calls, and pages can show
 * them. A reply on a channel never has them.
 */
export async function* withSteps(stream: AsyncIterable<object>, options: StepOptions): AsyncGenerator<object> {
  const steps = new Steps(options);
  let isChanged = false;
  let writtenMs = -Infinity;
  for await (const chunk of stream) {
    const part: Part = chunk;
    const isNew = steps.add(part);
    isChanged ||= isNew;
    const pauseMs = Math.max(PACE.leastMs, steps.bytes / PACE.bytesPerMs);
    const isDue = isChanged && (part.type !== "reasoning-delta" || performance.now() - writtenMs >= pauseMs);
    // A tool call must be seen at once, because it can make the turn final.
    if (isNew) yield chunk;
    if (isDue) {
      yield { type: "steps", stepsAt: (length: number) => steps.contentAt(length) };
      isChanged = false;
      writtenMs = performance.now();
    }
    if (!isNew) yield chunk;
  }
}

class Steps {
  bytes = 0;
  readonly #options: StepOptions;
  readonly #all: Step[] = [];
  #reasoning: (Step & { type: "reasoning" }) | undefined;

  constructor(options: StepOptions) {
    this.#options = options;
  }

  /** Returns whether the part has changed a step. */
  add({ type, text = "", toolCallId: id = "", toolName: name = "", input, output, preliminary }: Part): boolean {
    const { reasoning, tools = false } = this.#options;
    if (type === "reasoning-delta") {
      if (reasoning !== true || text === "" || !this.#fits(text)) return false;
      if (this.#reasoning === undefined) this.#all.push((this.#reasoning = { type: "reasoning", text: "" }));
      this.#reasoning.text += text;
      return true;
    }
    if (type === "text-delta" || type === "tool-call" || type === "finish-step") this.#reasoning = undefined;
    if (type === "tool-call") {
      const isShown =
        (tools === true || (tools !== false && tools.includes(name))) && this.#fits([id, name, TOO_LARGE]);
      if (isShown) this.#all.push({ type: "tool", id, name, input: this.#shown(input) });
      return isShown;
    }
    const call = this.#all.findLast((step) => step.type === "tool" && step.id === id);
    if (call?.type !== "tool" || preliminary === true || (type !== "tool-result" && type !== "tool-error"))
      return false;
    // The error of a tool can reveal the server's internals.
    Object.assign(call, type === "tool-error" ? { error: "The tool has failed" } : { output: this.#shown(output) });
    return true;
  }

  contentAt(length: number): { concordSteps: Step[] } {
    for (const step of this.#all) step.at ??= length;
    const repaired = (_: string, value: unknown): unknown => (typeof value === "string" ? value.toWellFormed() : value);
    return JSON.parse(JSON.stringify({ concordSteps: this.#all }, repaired)) as { concordSteps: Step[] };
  }

  #shown(value: unknown): unknown {
    return this.#fits(value ?? null, VALUE_BYTES) ? (value ?? null) : TOO_LARGE;
  }

  /** Counts a value against the limit, if there is room for it. */
  #fits(value: unknown, bytesMax = Infinity): boolean {
    let bytes = Infinity;
    try {
      // A list stands for the fixed fields of a step too.
      bytes = utf8Length(JSON.stringify(value)) + (Array.isArray(value) ? 100 : 0);
    } catch {
      // JSON cannot represent the value, so it is not shown.
    }
    if (bytes > Math.min(bytesMax, STEPS_BYTES - this.bytes)) return false;
    this.bytes += bytes;
    return true;
  }
}
