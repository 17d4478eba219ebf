import { join } from "node:path";
import { ReadableStream } from "node:stream/web";
import { signedHeaders } from "../../../../hub/connectors/signature.ts";
import type { Delivery } from "../../../../hub/delivery/delivery.ts";
import type { Engine } from "../../../../hub/history/engine.ts";
import type { Message, NewMessage } from "../../../../hub/history/model/schema.ts";
import { openEngine } from "../../../../hub/history/open.ts";
import type { Concord } from "../../../../node/index.ts";
import { readImage } from "../../../chaos/power-cuts/image.ts";
import { mark } from "../../../chaos/power-cuts/mark.ts";
import { Prng } from "../../../support/prng.ts";
import { demand, type Fact, filesWith, keyOf, messagesOf } from "./ledger.ts";
import { contentOf, keepMarker, openDelivery, openStore, PARTITIONS } from "./site.ts";

/** The arguments of a workload's process. */
export interface Setting {
  readonly root: string;
  readonly seed: string;
  /** The address and the secret of `Outside`. */
  readonly url: string;
  readonly secret: string;
}

export const note = (fact: Fact): void => mark(JSON.stringify(fact));

export function noteStored(message: Message): Message {
  const { person, text = null, position, changed } = message;
  note({ type: "end", person, key: keyOf(message), value: text, position, changed });
  return message;
}

/** Uses a hub, and marks each write before it begins and after it is acknowledged. */
export class Actor {
  readonly dataDir: string;
  readonly prng: Prng;
  store!: Concord;
  engine!: Engine;
  delivery: Delivery | undefined;
  readonly #setting: Setting;

  constructor(setting: Setting, workload: string) {
    this.#setting = setting;
    this.dataDir = join(setting.root, "data");
    this.prng = new Prng(setting.seed + workload);
  }

  async open({ encryption = true, delivers = false } = {}): Promise<void> {
    const { dataDir } = this;
    const { url, secret } = this.#setting;
    this.store = await openStore(dataDir);
    await keepMarker(this.store, dataDir);
    this.engine = await openEngine({ dataDir, store: this.store, encryption, partitions: PARTITIONS });
    if (!delivers) return;
    this.delivery = await openDelivery(this.engine, this.store);
    await this.delivery.accounts.put("shop", { type: "webhook", url: `${url}/send`, secret });
    await this.delivery.endpoints.put("app", { url: `${url}/events`, secret });
  }

  async close(): Promise<void> {
    for (const part of [this.delivery, this.engine, this.store]) await part?.close();
  }

  /** Returns a new text. It is random, so that it stays recognizable in a compressed file. */
  begin(person: string, bytes = 8, key = this.#random(6)): string {
    const value = `${key} ${this.#random(bytes)}`;
    note({ type: "begin", person, key, value });
    return value;
  }

  async append(person: string, bytes?: number, fields: NewMessage = {}): Promise<Message> {
    const { messages } = await this.engine.append(person, [{ text: this.begin(person, bytes), ...fields }]);
    return noteStored(messages[0]!);
  }

  async edit(message: Message): Promise<Message> {
    const { person, id } = message;
    return noteStored(await this.engine.update(person, id, { text: this.begin(person, 8, keyOf(message)) }));
  }

  async delete(message: Message): Promise<void> {
    const { person, id, files = [] } = message;
    const deletion = { person, key: keyOf(message), value: null };
    note({ type: "begin", ...deletion });
    for (const file of files) note({ type: "file", person, id: file.id!, name: file.name!, state: "deleting" });
    await this.engine.delete(person, id);
    note({ type: "end", ...deletion });
  }

  async upload(person: string, bytes: number): Promise<{ id: string; name: string }> {
    const name = `${this.#random(6)}_${bytes}`;
    const { id } = await this.engine.upload(person, ReadableStream.from([contentOf(name)]), { name });
    note({ type: "file", person, id, name, state: "stored" });
    return { id, name };
  }

  async attach(person: string, bytes: number): Promise<Message> {
    return this.append(person, 8, { files: [await this.upload(person, bytes)] });
  }

  async deleteFile(person: string, file: { id: string; name: string }): Promise<void> {
    note({ type: "file", person, ...file, state: "deleting" });
    await this.engine.deleteFile(person, file.id);
    note({ type: "file", person, ...file, state: "deleted" });
    const { id } = (await this.engine.keyOf(this.engine.pseudonymOf(person)))!;
    note({ type: "gone", traces: [`files/person=${id}/${file.id}`] });
  }

  async send(to: string, bytes?: number): Promise<Message> {
    const { messages } = await this.delivery!.send([{ account: "shop", to, text: this.begin(`shop:${to}`, bytes) }]);
    return noteStored(messages[0]!);
  }

  async receive(from: string, bytes?: number, fileBytes = 0): Promise<void> {
    const [person, text, name] = [`shop:${from}`, this.begin(`shop:${from}`, bytes), `${from}_${fileBytes}`];
    const files = fileBytes === 0 ? undefined : [{ url: `${this.#setting.url}/${name}`, name }];
    const body = JSON.stringify({ messages: [{ from, text, files, channelId: keyOf({ text }) }] });
    const hook = { headers: signedHeaders(this.#setting.secret, keyOf({ text }), body), body: Buffer.from(body) };
    await this.delivery!.receive("shop", hook, () => Promise.resolve());
    note({ type: "end", person, key: keyOf({ text }), value: text });
  }

  /** Returns the trace of the person's key, which may stay on the disk until the history closes. */
  async erase(person: string): Promise<string> {
    const pseudonym = this.engine.pseudonymOf(person);
    const { id } = (await this.engine.keyOf(pseudonym))!;
    const key = Buffer.from(this.store.get(`hub/data/people/${pseudonym}`)!.value).toString("latin1", 12, 24);
    demand(filesWith(readImage(this.dataDir), [key]).length > 0, "The search for a key must find one that exists");
    const texts = (await messagesOf(this.engine, person)).map(keyOf);
    const traces = [`files/person=${id}`, ...[1, 2, 3, 4].map((digit) => `messages/person=${id}/${digit}`), ...texts];
    note({ type: "erasing", person, id, traces: [...traces, key] });
    await this.engine.erase(person);
    note({ type: "erased", person });
    note({ type: "gone", traces });
    return key;
  }

  #random(bytes: number): string {
    return Buffer.from(this.prng.bytes(bytes)).toString("base64url");
  }
}
