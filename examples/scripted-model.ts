import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";

// Stands in for a language model, with the chat completions API of OpenAI.

interface Completion {
  readonly stream?: boolean;
  readonly messages: readonly { readonly role: string; readonly content: string | readonly { text?: string }[] }[];
}

const WORD_MS = 40;

function answerTo({ messages }: Completion): string {
  const { content = "" } = messages.at(-1) ?? {};
  const question = typeof content === "string" ? content : content.map(({ text = "[picture]" }) => text).join(" ");
  const earlier = messages.filter(({ role }) => role === "assistant").length;
  return `You wrote: ${question}\n\nThis is answer ${earlier + 1} of a scripted model. Set MODEL_URL to use a real one.`;
}

async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const completion = (await json(request)) as Completion;
  const content = answerTo(completion);
  if (completion.stream !== true) {
    response.setHeader("content-type", "application/json");
    response.end(JSON.stringify({ choices: [{ message: { role: "assistant", content }, finish_reason: "stop" }] }));
    return;
  }
  const send = (choice: object): boolean => response.write(`data: ${JSON.stringify({ choices: [choice] })}\n\n`);
  response.setHeader("content-type", "text/event-stream");
  for (const word of content.split(/(?= )/)) {
    send({ delta: { content: word } });
    await delay(WORD_MS);
  }
  send({ delta: {}, finish_reason: "stop" });
  response.end("data: [DONE]\n\n");
}

/** Serves the model on loopback until the process ends, and returns its base URL. */
export async function startScriptedModel(): Promise<string> {
  const server = createServer((request, response) => void respond(request, response).catch(() => response.destroy()));
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/v1`;
}
