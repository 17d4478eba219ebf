import type { Backend } from "../model/backend.ts";
import { checkedName } from "../model/input.ts";
import { LIMITS } from "../model/limits.ts";
import type { Message, NewMessage } from "../model/schema.ts";

/** `text` repeats a part of the item. For a large item it is shortened, so that both fit into one message. */
const LARGE_ITEM_BYTES = LIMITS.messageBytes / 3;
const PREVIEW_LENGTH = 500;

export interface SessionOptions {
  /**
   * Makes `clearSession` start the session anew without deleting a message. `OpenAIResponsesCompactionSession` needs
   * this, because it clears its underlying session for each compaction. @default false
   */
  readonly keepMessages?: boolean | undefined;
}

/** A message with this in its `content` is the oldest one of the session. Earlier ones stay in the conversation. */
const START = { startsSession: true } as const;

/**
 * One conversation as a `Session` of OpenAI's Agents SDK. Each item is a message whose `content` is `{ agentItem }`.
 * The methods are generic so that the class matches the SDK's interface without importing its types.
 */
export class HistorySession {
  readonly #backend: Backend;
  readonly #person: string;
  readonly #conversation: string;
  readonly #keepsMessages: boolean;

  /** @internal Use `history.session`. */
  constructor(backend: Backend, person: string, conversation: string, options?: SessionOptions) {
    this.#backend = backend;
    this.#keepsMessages = options?.keepMessages === true;
    this.#person = person;
    // Without a name, `list` would return the messages of all conversations.
    this.#conversation = checkedName("conversation", conversation);
  }

  getSessionId(): Promise<string> {
    return Promise.resolve(JSON.stringify([this.#person, this.#conversation]));
  }

  /**
   * Returns the items, oldest first. With a `limit`, it returns the newest items and the rest of the turn in which
   * they start, because a model rejects a tool result without its call.
   */
  async getItems<Item = unknown>(limit = Infinity): Promise<Item[]> {
    if (limit <= 0) return [];
    const items: Item[] = [];
    for await (const { message, item } of this.#newestFirst(limit)) {
      items.push(item as Item);
      if (items.length >= limit && message.role === "user") break;
    }
    return items.reverse();
  }

  /** Adds the items in order, in as many batches as the limits require. */
  async addItems(items: readonly object[]): Promise<void> {
    await this.#append(items.map((item) => toMessage(item)));
  }

  /** Continues the session with a compaction item and what follows it. Without this, the SDK would clear the session. */
  async replaceHistoryWithCompaction(items: readonly object[]): Promise<void> {
    await this.#append(items.map((item, at) => toMessage(item, at === 0)));
  }

  async #append(messages: readonly NewMessage[]): Promise<void> {
    let batch: NewMessage[] = [];
    let batchBytes = 0;
    for (const each of messages) {
      const message = { conversation: this.#conversation, ...each };
      const bytes = jsonBytes(message);
      if (batch.length === LIMITS.batchMessages || (batch.length > 0 && batchBytes + bytes > LIMITS.requestBytes / 2)) {
        await this.#backend.append(this.#person, batch);
        [batch, batchBytes] = [[], 0];
      }
      batch.push(message);
      batchBytes += bytes;
    }
    if (batch.length > 0) await this.#backend.append(this.#person, batch);
  }

  /** Deletes the newest item and returns it. */
  async popItem<Item = unknown>(): Promise<Item | undefined> {
    for await (const { message, item } of this.#newestFirst(1)) {
      await this.#backend.delete(this.#person, message.id);
      return item as Item;
    }
    return undefined;
  }

  /** Deletes the conversation, unless the session has the option `keepMessages`. */
  async clearSession(): Promise<void> {
    if (this.#keepsMessages) await this.#append([{ role: "system", content: START }]);
    else await this.#backend.deleteConversation(this.#person, this.#conversation);
  }

  async *#newestFirst(expected: number): AsyncGenerator<{ message: Message; item: unknown }> {
    const options = { conversation: this.#conversation, limit: Math.min(expected, LIMITS.pageItems), wholeTurns: true };
    let cursor: string | undefined;
    do {
      const page = await this.#backend.list(this.#person, { ...options, cursor });
      for (const message of page.items) {
        const item = toItem(message);
        if (item !== undefined) yield { message, item };
        if ((message.content as Partial<typeof START> | null | undefined)?.startsSession === true) return;
      }
      cursor = page.cursor;
    } while (cursor !== undefined);
  }
}

const jsonBytes = (value: unknown): number => Buffer.byteLength(JSON.stringify(value));

/**
 * Converts an item of the SDK to a message. The item's `id` is not used as the message's id, because providers repeat
 * ids.
 */
function toMessage(item: object, isStart = false): NewMessage {
  const { type, role, content, output, name, arguments: input } = item as Record<string, unknown>;
  const isResult = /_(result|output)$/.test(String(type));
  const isCall = typeof name === "string" && typeof input === "string";
  let text = isCall ? `${name}(${input})` : textOf(isResult ? output : content);
  if (jsonBytes(item) > LARGE_ITEM_BYTES) text = text.slice(0, PREVIEW_LENGTH).replace(/[\ud800-\udbff]$/, "");
  return {
    role: typeof role === "string" ? role : isResult ? "tool" : type === "reasoning" ? type : "assistant",
    ...(text === "" ? {} : { text }),
    content: { agentItem: item, ...(isStart && START) },
  };
}

function textOf(value: unknown): string {
  if (typeof value === "string") return value;
  if (Array.isArray(value)) return value.map(textOf).filter(Boolean).join("\n");
  const { text, refusal, transcript, stdout } = (value ?? {}) as Record<string, unknown>;
  return [text, refusal, transcript, stdout].find((part) => typeof part === "string") ?? "";
}

/**
 * Converts a message to an item of the SDK. One that no session wrote is converted by its text. A tool result of
 * another framework has no call here, so it is skipped.
 */
function toItem({ content, role, status, text = typeof content === "string" ? content : undefined }: Message): unknown {
  if (typeof content === "object" && content !== null && "agentItem" in content) return content.agentItem;
  if (text === undefined || role === "tool") return undefined;
  if (role !== "assistant") return { type: "message", role: role === "system" ? role : "user", content: text };
  const itemStatus = status === "complete" ? "completed" : "incomplete";
  return { type: "message", role, status: itemStatus, content: [{ type: "output_text", text }] };
}
