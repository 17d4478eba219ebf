import { expect, test } from "vitest";
import type { Message } from "../../history/internal.ts";
import { isHumanReply, isLoop } from "./silences.ts";

const timeAt = (ms: number) => new Date(1e12 + ms).toISOString();
const message = (fields: object) => ({ id: "m", time: timeAt(0), status: "sent", ...fields }) as Message;

/** Returns the number of answers before a loop is found, for a person who responds to each after a delay. */
function answersTo(delayMs: number, contentOf: (at: number) => object): number {
  const recent: Message[] = [];
  for (let at = 0; at < 60; at++) {
    const [position, time] = [2 * at + 1, timeAt(at * delayMs)];
    const last = message({ id: `in${at}`, position, time, direction: "in", status: "received", ...contentOf(at) });
    recent.unshift(last);
    if (isLoop(recent, last, 10)) return at;
    recent.unshift(message({ id: `re_${position}_${position}_0_x`, position: position + 1, time, direction: "out" }));
  }
  return Infinity;
}

test.each<[string, number, (at: number) => object, number]>([
  ["a slow automatic reply", 30_000, () => ({ text: "We are closed" }), 10],
  ["one with two sentences", 30_000, (at) => ({ text: ["We are closed", "Sorry?"][at % 2] }), 10],
  ["one with a ticket number", 60_000, (at) => ({ text: `Thank you, we have opened the ticket ${at}` }), 10],
  ["a fast machine", 500, (at) => ({ text: `Thought ${at}` }), 10],
  ["another model", 8000, (at) => ({ text: `Thought ${at}` }), 50],
  ["a human who often agrees", 8000, (at) => ({ text: at % 3 === 0 ? `Order ${at}` : "Yes" }), 50],
  ["a human who sends photos", 8000, () => ({ files: [] }), 50],
  ["a human in a menu", 500, () => ({ text: "Next", choice: "next" }), Infinity],
  ["a daily greeting", 86_400_000, () => ({ text: "Hi" }), Infinity],
])("%s gets its number of answers", (_, delayMs, contentOf, answers) => {
  expect(answersTo(delayMs, contentOf)).toBe(answers);
});

test.each<[object, boolean]>([
  [{ direction: "out", sender: "Eve" }, true],
  [{ role: "assistant", sender: "Eve", status: "complete" }, true],
  [{ direction: "out", postedBy: "human" }, true],
  [{ direction: "out", postedBy: "bot", sender: "1" }, false],
  [{ direction: "out" }, false],
  [{ direction: "out", sender: "Eve", campaign: "spring" }, false],
  [{ direction: "out", sender: "Eve", sendAt: timeAt(1) }, false],
  [{ direction: "out", sender: "Eve", status: "failed" }, false],
  [{ direction: "out", sender: "Bot", id: "re_1_1_0_x" }, false],
  [{ direction: "in", sender: "bob" }, false],
])("%j is a human's reply: %s", (fields, expected) => expect(isHumanReply(message(fields))).toBe(expected));
