import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { streamText } from "ai";
import { connect } from "concord-kv/hub";

const { HUB_URL = "http://127.0.0.1:8480", HUB_TOKEN, MODEL_URL = "", MODEL_KEY = "", MODEL = "" } = process.env;
const model = createOpenAICompatible({ name: "model", baseURL: MODEL_URL, apiKey: MODEL_KEY })(MODEL);
const hub = await connect({ url: HUB_URL, token: HUB_TOKEN });

await hub.receive("support-bot", async (turn) => {
  const messages = await turn.modelMessages({ limit: 20 });
  const { stream } = streamText({ model, messages, abortSignal: turn.signal });
  await turn.reply(stream, { format: "markdown" });
});
