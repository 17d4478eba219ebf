import type { MessageSource } from "../../hub/history/parquet/message-source.ts";
import type { Message } from "../../hub/history/model/schema.ts";

/** One person's messages in memory, for tests that control each read of SQL. */
export class ListSource implements MessageSource {
  readonly cacheKey: string;
  changed = 0;
  /** The argument of each `read`. */
  readonly reads: number[] = [];
  readonly messages = new Map<string, Message>();

  constructor(cacheKey: string, texts: readonly string[] = []) {
    this.cacheKey = cacheKey;
    for (const text of texts) this.put(`m${this.changed + 1}`, { text });
  }

  /** Adds or changes a message. */
  put(id: string, fields: Partial<Message>): void {
    const changed = ++this.changed;
    const base = { id, person: this.cacheKey, conversation: "default", time: "2027-01-05T23:30:00.000Z" };
    const known = this.messages.get(id);
    this.messages.set(id, { ...base, position: changed, status: "complete", ...known, ...fields, changed });
  }

  async *read(after: number): AsyncGenerator<string[]> {
    this.reads.push(after);
    const changed = [...this.messages.values()].filter((message) => message.changed > after);
    yield await Promise.resolve(changed.map((message) => JSON.stringify(message)));
  }
}
