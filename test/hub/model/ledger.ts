import type { Engine } from "../../../hub/history/engine.ts";

// An endless, fixed sequence of writes. Each is one change, so a history's `changed` says how many it contains.

export const LEDGER_PEOPLE = ["ann", "bob", "group"];
export const LEDGER_MEMBER = "member";

interface Write {
  send(engine: Engine, person: string): Promise<unknown>;
  /** Applies the write to the texts of a history, by id. */
  apply(texts: Map<string, string>): void;
}

/** In every ten writes, a streamed message grows and is completed, and older messages are edited and deleted. */
export function writeOf(number: number): Write {
  const step = number % 10;
  const round = number - step;
  const response = `m${round + 1}`;
  // Messages of an earlier round are usually in a file by now.
  const earlier = (offset: number) => `m${Math.max(0, round - 20) + offset}`;
  const update = (id: string, patch: Parameters<Engine["update"]>[2], text: string): Write => ({
    send: (engine, person) => engine.update(person, id, patch),
    apply: (texts) => texts.set(id, text),
  });
  if (step === 4) return update(response, { delta: "b", offset: 1 }, "ab");
  if (step === 5) return update(response, { delta: "c", offset: 2 }, "abc");
  if (step === 6) return update(response, { status: "complete" }, "abc");
  if (step === 7) return update(earlier(2), { text: `edit ${number}` }, `edit ${number}`);
  if (step === 9) {
    const id = `m${round + 3}`;
    return { send: (engine, person) => engine.delete(person, id), apply: (texts) => texts.delete(id) };
  }
  const message = {
    id: `m${number}`,
    ...(step === 1 ? { text: "a", status: "open" as const } : { text: `text ${number}` }),
  };
  return {
    send: (engine, person) =>
      engine.append(person, [{ ...message, copyTo: person === "group" ? [LEDGER_MEMBER] : [] }]),
    apply: (texts) => texts.set(message.id, message.text),
  };
}

/** Returns the ids and texts after so many writes, oldest first. */
export function textsAfter(writes: number): [string, string][] {
  const texts = new Map<string, string>();
  for (let number = 1; number <= writes; number += 1) writeOf(number).apply(texts);
  return [...texts];
}
