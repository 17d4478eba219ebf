// Keeps a conversation of a LangChain agent in the history. See docs/hub/ai.md.
import {
  AIMessage,
  type BaseMessage,
  HumanMessage,
  mapStoredMessageToChatMessage,
  type StoredMessage,
  ToolMessage,
} from "@langchain/core/messages";
import type { History, TranscriptEntry } from "concord-kv/history";

const conversation = "support";
const ROLES: Record<string, string> = { human: "user", ai: "assistant" };

export async function load(history: History, person: string): Promise<BaseMessage[]> {
  const all = (await history.transcript(person, { conversation, limit: 20 })).flatMap(toMessages);
  // A model accepts tool calls only together with their results, and either may have been deleted.
  return all.flatMap((message, at) => {
    if (ToolMessage.isInstance(message)) return [];
    const calls = AIMessage.isInstance(message) ? (message.tool_calls ?? []) : [];
    const later = all.slice(at).filter((each) => ToolMessage.isInstance(each));
    const results = calls.flatMap(({ id }) => later.find((each) => each.tool_call_id === id) ?? []);
    if (results.length === calls.length) return [message, ...results];
    return message.text === "" ? [] : [new AIMessage(message.text)];
  });
}

function toMessages({ role, text, content }: TranscriptEntry): BaseMessage[] {
  const { type, data } = Object(content) as Partial<StoredMessage>;
  if (["human", "ai", "system", "tool", "generic"].includes(type ?? "") && data?.content !== undefined)
    return [mapStoredMessageToChatMessage(content as StoredMessage)];
  // A colleague, a channel or another framework wrote this message.
  if (text === "" || role === "tool") return [];
  return [role === "assistant" ? new AIMessage(text) : new HumanMessage(text)];
}

export async function save(history: History, person: string, messages: BaseMessage[]) {
  await history.record(
    person,
    messages.map((each) => ({
      conversation,
      role: ROLES[each.type] ?? each.type,
      text: each.text,
      content: each.toDict(),
    })),
  );
}

interface Agent {
  invoke(state: { messages: BaseMessage[] }): Promise<{ messages: BaseMessage[] }>;
}

export async function ask(history: History, agent: Agent, person: string, question: string) {
  const earlier = await load(history, person);
  const { messages } = await agent.invoke({ messages: [...earlier, new HumanMessage(question)] });
  await save(history, person, messages.slice(earlier.length));
  return messages.at(-1)?.text;
}
