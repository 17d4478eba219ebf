import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { streamText } from "ai";
import { connect } from "concord-kv/hub";

const { HUB_URL = "http://127.0.0.1:8480", HUB_TOKEN, MODEL_URL = "", MODEL_KEY = "", MODEL = "" } = process.env;
const model = createOpenAICompatible({ name: "model", baseURL: MODEL_URL, apiKey: MODEL_KEY })(MODEL);
const hub = await connect({ url: HUB_URL, token: HUB_TOKEN });

await hub.receive(
  "support-bot",
  async (turn) => {
    const messages = await turn.modelMessages({ limit: 20 });
    const { stream } = streamText({ model, messages, abortSignal: turn.signal });
    await turn.reply(stream, { format: "markdown" });
  },
  {
    groups: "addressed", // Answers in a group only when it is addressed.
    silenceMs: 30 * 60_000, // Stays silent after a human's reply.
    loopLimit: 10, // Stops answering another machine.
    wholeAnswers: true, // Sends no answer that was cut off.
    repeatTools: false, // Retries no turn that has called a tool.
    outageMs: 10 * 60_000, // Waits for a model that is down.
    handOver: true, // Tells a human when a turn fails for good.
    fallbackText: "Sorry, I cannot answer that right now. A colleague will reply here.",
  },
);
