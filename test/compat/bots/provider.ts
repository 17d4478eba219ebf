// A provider of Chat Completions, as a `fetch` that never reaches the network.

/** The chunks of one response, or its status. */
type Call = readonly object[] | number;

const delta = (fields: object, finish_reason: string | null = null) => ({
  id: "call",
  object: "chat.completion.chunk",
  choices: [{ index: 0, delta: { role: "assistant", ...fields }, finish_reason }],
});
const says = (content: string) => delta({ content });
const ends = (reason: string) => delta({}, reason);

const WHOLE = [says("No, you cannot "), says("return this."), ends("stop")];
const HALF = says("The total is 12");
const OVERLOADED = { error: { message: "Overloaded" } };
const TOOL = [
  delta({ tool_calls: [{ index: 0, id: "c", type: "function", function: { name: "look", arguments: "{}" } }] }),
  ends("tool_calls"),
];

/** The response to each call of a bot. The last one repeats. */
export const PROVIDERS = {
  whole: [WHOLE],
  "reasoning between texts": [[says("No. "), delta({ reasoning_content: "Hm" }), ...WHOLE]],
  eos: [[says("Yes."), ends("eos")]],
  length: [[HALF, ends("length")]],
  model_length: [[HALF, ends("model_length")]],
  insufficient_system_resource: [[HALF, ends("insufficient_system_resource")], WHOLE],
  "closed connection": [[HALF], WHOLE],
  "never a finish reason": [[says("Yes.")]],
  "filtered text": [[HALF, ends("content_filter")]],
  "filtered wholly": [[ends("content_filter")]],
  refusal: [[delta({ refusal: "No" }), ends("stop")]],
  empty: [[says(" "), ends("stop")]],
  "error in the stream": [[HALF, OVERLOADED], WHOLE],
  "tool and text": [[says("One moment."), ...TOOL], WHOLE],
  "only tools": [TOOL],
  "status 400": [400],
  "status 401": [401],
  "status 503": [503, WHOLE],
} satisfies Record<string, readonly Call[]>;

export function fetchFrom(calls: readonly Call[]): typeof fetch {
  let count = 0;
  return () => {
    const call = calls[count++] ?? calls.at(-1)!;
    if (typeof call === "number") return Promise.resolve(Response.json({ error: { message: "No" } }, { status: call }));
    const events = call.map((chunk) => `data: ${JSON.stringify(chunk)}\n\n`).join("");
    const headers = { "content-type": "text/event-stream", "retry-after-ms": "0" };
    return Promise.resolve(new Response(events, { headers }));
  };
}
