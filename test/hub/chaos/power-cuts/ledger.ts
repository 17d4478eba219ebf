import { buffer } from "node:stream/consumers";
import type { Engine } from "../../../../hub/history/engine.ts";
import { isNotFound } from "../../../../hub/history/storage/attachments.ts";
import type { Message } from "../../../../hub/history/model/schema.ts";
import type { Image } from "../../../chaos/power-cuts/image.ts";
import { contentOf } from "./site.ts";

/** A workload writes these as marks. A value is a message's text, or null for a deletion. */
export type Fact =
  | { type: "begin"; person: string; key: string; value: string | null }
  | { type: "end"; person: string; key: string; value: string | null; position?: number; changed?: number }
  | { type: "file"; person: string; name: string; id: string; state: "stored" | "deleting" | "deleted" }
  /** The traces must be gone after a recovery that no longer has the history with this id. */
  | { type: "erasing"; person: string; id: string; traces: string[] }
  | { type: "erased"; person: string }
  /** No file has these texts in its path or content any longer. */
  | { type: "gone"; traces: string[] }
  | { type: "started" | "recovering" | "backing up" | "backed up" | "restored" };

interface Expected {
  /** The acknowledged value, and those of the writes that have begun since. */
  values: (string | null)[];
  position?: number | undefined;
}

/** A message's text starts with a word that identifies it. */
export const keyOf = ({ text = "" }: { readonly text?: string | undefined }): string => text.split(" ")[0]!;

export async function messagesOf(engine: Engine, person: string): Promise<Message[]> {
  const messages: Message[] = [];
  let cursor: string | undefined;
  do {
    const page = await engine.list(person, { limit: 1000, cursor });
    messages.push(...page.items);
    ({ cursor } = page);
  } while (cursor !== undefined);
  return messages.reverse();
}

/** Returns the files that have one of the traces, which are bytes in Latin-1. */
export function filesWith(image: Image, traces: readonly string[]): string[] {
  const has = (path: string, { buffer: bytes, byteOffset, length }: Uint8Array): boolean =>
    traces.some((each) => path.includes(each) || Buffer.from(bytes, byteOffset, length).includes(each, 0, "latin1"));
  return [...image].flatMap(([path, content]) => (content !== "directory" && has(path, content) ? path : []));
}

export function demand(holds: boolean, violation: string): asserts holds {
  if (!holds) throw new Error(violation);
}

/** Tells from the marks before a power cut what the hub must have, and what it may have. */
export class Ledger {
  readonly facts: readonly Fact[];
  readonly #people = new Map<string, { readonly messages: Map<string, Expected>; changed: number }>();
  readonly #files = new Map<string, Extract<Fact, { type: "file" }>>();

  /** @param isBackup - what was acknowledged after the backup began may be missing */
  constructor(marks: readonly string[], isBackup = false) {
    this.facts = marks.map((text) => JSON.parse(text) as Fact);
    let isPromised = true;
    for (const fact of this.facts) {
      if (isBackup && fact.type === "backing up") isPromised = false;
      if ("person" in fact) this.#apply(fact, isPromised);
    }
  }

  has(type: Fact["type"]): boolean {
    return this.facts.some((fact) => fact.type === type);
  }

  /** Returns each person's messages. Throws at the first violation. */
  async check(engine: Engine): Promise<Map<string, Message[]>> {
    const found = new Map<string, Message[]>();
    for (const [person, expected] of this.#people) {
      const messages = await messagesOf(engine, person);
      const byKey = Map.groupBy(messages, keyOf);
      for (const key of new Set([...byKey.keys(), ...expected.messages.keys()])) {
        const [[message, second] = [], { values = [], position } = {}] = [byKey.get(key), expected.messages.get(key)];
        const problem = message === undefined ? "is lost" : "is back, or has a wrong text";
        demand(second === undefined, `The message ${key} of ${person} exists twice`);
        demand(values.includes(message?.text ?? null), `The message ${key} of ${person} ${problem}`);
        demand((message?.position ?? position) === (position ?? message?.position), `The message ${key} has moved`);
      }
      const isOrdered = messages.every(({ position }, at) => position > (messages[at - 1]?.position ?? 0));
      demand(isOrdered, `The messages of ${person} are out of order`);
      for (const { id, name = "" } of messages.flatMap(({ files = [] }) => files))
        if (id !== undefined && !this.#files.has(id)) await checkFile(engine, { person, id, name, state: "stored" });
      found.set(person, messages);
    }
    for (const file of this.#files.values()) await checkFile(engine, file);
    return found;
  }

  /** Appends a message for each person, and checks that it gets a number that nobody has seen. */
  async checkWrites(engine: Engine): Promise<void> {
    for (const person of this.#people.size > 0 ? this.#people.keys() : ["ann"]) {
      const [{ id, position }] = (await engine.append(person, [{ text: "new" }])).messages as [Message];
      demand(position > (this.#people.get(person)?.changed ?? 0), `The number ${position} of ${person} is used twice`);
      demand((await engine.get(person, id))?.text === "new", `A new message of ${person} is lost`);
    }
  }

  #apply(fact: Extract<Fact, { person: string }>, isPromised: boolean): void {
    const person = this.#people.get(fact.person) ?? { messages: new Map<string, Expected>(), changed: 0 };
    this.#people.set(fact.person, person);
    if (fact.type === "file") {
      this.#files.set(fact.id, isPromised ? fact : { ...fact, state: "deleting" });
    } else if (fact.type === "begin") {
      const expected = person.messages.get(fact.key) ?? { values: [null] };
      person.messages.set(fact.key, { ...expected, values: [...expected.values, fact.value] });
    } else if (fact.type === "end") {
      if (isPromised) person.messages.set(fact.key, { values: [fact.value], position: fact.position });
      person.changed = Math.max(person.changed, fact.changed ?? 0);
    } else {
      const isDone = fact.type === "erased" && isPromised;
      for (const expected of person.messages.values()) expected.values = [...(isDone ? [] : expected.values), null];
      for (const [id, file] of this.#files)
        if (file.person === fact.person) this.#files.set(id, { ...file, state: isDone ? "deleted" : "deleting" });
    }
  }
}

async function checkFile(engine: Engine, file: Omit<Extract<Fact, { type: "file" }>, "type">): Promise<void> {
  const { person, id, name, state } = file;
  const content = await engine
    .download(person, id)
    .then((download) => buffer(download.content))
    .catch((error: unknown) => {
      if (!isNotFound(error)) throw error;
    });
  if (content === undefined) demand(state !== "stored", `The attachment ${name} of ${person} is lost`);
  else demand(state !== "deleted" && content.equals(contentOf(name)), `The attachment ${name} is back, or differs`);
}
