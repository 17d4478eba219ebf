import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";

// Stands in for a language model, with the chat completions API of OpenAI. It repeats the question, unless that asks
// for a story, the time or a refund, or begins with "fail".

interface Completion {
  readonly model: string;
  readonly stream?: boolean;
  readonly tools?: readonly { readonly function: { readonly name: string } }[];
  readonly messages: readonly { readonly role: string; readonly content: string | readonly { text?: string }[] }[];
}

const WORD_MS = 40;
const STORY_SENTENCES = 30;
const CALLS = [
  { name: "clock", asked: /\btime\b/i, input: "{}", reason: "the time, so I need the clock" },
  { name: "refund", asked: /\brefund\b/i, input: '{"order":1042}', reason: "a refund of their last order" },
];

function questionOf({ messages }: Completion): string {
  const { content = "" } = messages.at(-1) ?? {};
  return typeof content === "string" ? content : content.map(({ text = "[picture]" }) => text).join(" ");
}

function answerTo(completion: Completion): string {
  const { messages } = completion;
  const question = questionOf(completion);
  if (messages.at(-1)?.role === "tool") return `The tool has returned \`${question}\`.`;
  if (/\bstory\b/i.test(question))
    return Array.from({ length: STORY_SENTENCES }, (_, day) => `On day ${day + 1}, the ship sailed on.`).join(" ");
  const earlier = messages.filter(({ role }) => role === "assistant").length;
  return `You wrote: ${question}\n\nThis is answer ${earlier + 1} of a scripted model${completion.model === "scripted" ? "" : ` called ${completion.model}`}. Set MODEL_URL to use a real one.`;
}

async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const completion = (await json(request)) as Completion;
  const content = answerTo(completion);
  const question = questionOf(completion);
  // The hub joins unanswered messages, so only the last paragraph counts. Otherwise a chat would never recover.
  const latest = question.split("\n\n").at(-1) ?? "";
  if (/^\s*fail\b/i.test(latest)) return void response.writeHead(400).end('{"error": {"message": "Asked to fail"}}');
  if (completion.stream !== true) {
    response.setHeader("content-type", "application/json");
    response.end(JSON.stringify({ choices: [{ message: { role: "assistant", content }, finish_reason: "stop" }] }));
    return;
  }
  const send = (choice: object): boolean => response.write(`data: ${JSON.stringify({ choices: [choice] })}\n\n`);
  response.setHeader("content-type", "text/event-stream");
  const sendWords = async (field: string, text: string): Promise<void> => {
    for (const word of text.split(/(?= )/)) {
      if (response.destroyed) return;
      send({ delta: { [field]: word } });
      await delay(WORD_MS);
    }
  };
  const isOffered = (name: string): boolean => completion.tools?.some((tool) => tool.function.name === name) === true;
  const wanted = CALLS.find(({ name, asked }) => isOffered(name) && asked.test(question));
  if (wanted !== undefined && completion.messages.at(-1)?.role === "user") {
    await sendWords("reasoning_content", `The user asks for ${wanted.reason}.`);
    const call = { index: 0, id: "call_1", function: { name: wanted.name, arguments: wanted.input } };
    send({ delta: { tool_calls: [call] }, finish_reason: "tool_calls" });
  } else {
    await sendWords("content", content);
    send({ delta: {}, finish_reason: "stop" });
  }
  const usage = {
    prompt_tokens: JSON.stringify(completion.messages).split(" ").length,
    completion_tokens: content.split(" ").length,
  };
  response.write(`data: ${JSON.stringify({ model: completion.model, choices: [], usage })}\n\n`);
  response.end("data: [DONE]\n\n");
}

/** Serves the model on loopback until the process ends, and returns its base URL. */
export async function startScriptedModel(): Promise<string> {
  const server = createServer((request, response) => void respond(request, response).catch(() => response.destroy()));
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/v1`;
}
