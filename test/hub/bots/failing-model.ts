import { setTimeout as delay } from "node:timers/promises";

// A provider with OpenAI's Chat Completions that fails as each turn's plan says.

/** After these, another attempt can succeed. */
export const PASSING = ["error before", "error during", "reset", "closed", "empty", "hang", "hang during"] as const;
/** These end a turn for good. */
export const FATAL = ["length", "filter", "no stopWhen"] as const;
/** These must not keep a turn from being answered. */
export const HARMLESS = ["none", "outage", "rejects pictures"] as const;

export interface Plan {
  readonly fault: (typeof PASSING | typeof FATAL | typeof HARMLESS)[number];
  /** The number of calls that will still fail. */
  times: number;
  /** The number of calls that have failed. A picture counts only the first two times. */
  failures: number;
  /** The model calls a tool first, and the fault hits the call after that. */
  readonly usesTool: boolean;
  /** The model pauses after its first words, so that they are stored and shown. */
  readonly isSlow: boolean;
  readonly answer: string;
}

interface Prompt {
  readonly messages: readonly { readonly role: string; readonly content: unknown }[];
}

const OUTAGE_MS = 300;
const says = (content: string) => ({ choices: [{ delta: { content } }] });
const ends = (finish_reason: string) => ({ choices: [{ delta: {}, finish_reason }] });
const CALL = {
  choices: [{ delta: { tool_calls: [{ index: 0, id: "c", function: { name: "refund", arguments: "{}" } }] } }],
};
const refusal = (status: number, message: string) => Response.json({ error: { message } }, { status });

export class FailingModel {
  /** The prompts that a real provider would reject. */
  readonly invalid: Prompt[] = [];
  #downUntilMs = 0;

  respond(plan: Plan, body: string, onHang: () => unknown): Response {
    const prompt = JSON.parse(body) as Prompt;
    const { role, content = "" } = prompt.messages.at(-1) ?? {};
    if (role !== "tool" && (role !== "user" || content === "")) this.invalid.push(prompt);
    if (plan.fault === "rejects pictures" && body.includes("image_url")) {
      plan.failures = Math.max(plan.failures, Math.min(2, plan.failures + 1));
      return refusal(400, "image input is not supported");
    }
    if (performance.now() < this.#downUntilMs) {
      plan.failures += 1;
      return refusal(503, "Overloaded");
    }
    if (plan.usesTool && role !== "tool") return eventsOf([CALL, ends("tool_calls")]);
    const fault = plan.times-- > 0 ? plan.fault : "none";
    if (!["none", "rejects pictures"].includes(fault)) plan.failures += 1;
    if (fault === "outage") this.#downUntilMs = performance.now() + OUTAGE_MS;
    if (fault === "outage" || fault === "error before") return refusal(503, "Overloaded");
    return eventsOf(chunksOf(plan, fault, onHang));
  }
}

async function* chunksOf(
  { answer, isSlow }: Plan,
  fault: Plan["fault"],
  onHang: () => unknown,
): AsyncGenerator<object> {
  if (fault !== "empty" && fault !== "hang") yield says(answer.slice(0, 8));
  if (isSlow) await delay(150);
  if (fault === "hang" || fault === "hang during") await new Promise(() => void onHang());
  if (fault === "reset") throw new TypeError("terminated");
  if (fault === "error during") yield { error: { message: "Overloaded" } };
  else if (fault === "length" || fault === "filter") yield ends(fault === "length" ? "length" : "content_filter");
  else if (fault === "empty") yield ends("stop");
  else if (fault !== "closed") yield* [says(answer.slice(8)), ends("stop")];
}

function eventsOf(chunks: Iterable<object> | AsyncIterable<object>): Response {
  async function* lines() {
    for await (const chunk of chunks) yield Buffer.from(`data: ${JSON.stringify(chunk)}\n\n`);
  }
  return new Response(ReadableStream.from(lines()), { headers: { "retry-after-ms": "0" } });
}
