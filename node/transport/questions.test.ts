import { Type } from "typebox";
import { expect, test } from "vitest";
import { peerQuestion } from "../contract/peer-question.ts";
import { ASIDE_BYTES_MAX, PeerQuestions } from "./questions.ts";

const FOREVER_MS = 3_600_000;
const REPEAT = peerQuestion("repeat", Type.Integer(), Type.String());

function pair(): readonly [PeerQuestions, PeerQuestions] {
  const to = (receiver: () => PeerQuestions, from: string) => (_to: string, payload: Uint8Array) => {
    queueMicrotask(() => receiver().receive(from, payload));
    return "sent" as const;
  };
  const a: PeerQuestions = new PeerQuestions(to(() => b, "a"));
  const b: PeerQuestions = new PeerQuestions(to(() => a, "b"));
  b.handle(REPEAT, (count) => "x".repeat(count));
  return [a, b];
}

test("delivers a reply, unless it is too large or does not match its schema", async () => {
  const [a] = pair();
  expect(await a.request("b", REPEAT, 2, FOREVER_MS)).toEqual({ type: "replied", body: "xx" });
  expect(await a.request("b", REPEAT, ASIDE_BYTES_MAX, FOREVER_MS)).toEqual({ type: "silent" });
  const other = peerQuestion("repeat", Type.Integer(), Type.Boolean());
  expect(await a.request("b", other, 2, FOREVER_MS)).toEqual({ type: "silent" });
});

test("a question of an unknown kind or shape is unsupported", async () => {
  const [a] = pair();
  for (const kind of ["new", "repeat"]) {
    const question = peerQuestion(kind, Type.String(), Type.String());
    expect(await a.request("b", question, "", FOREVER_MS)).toEqual({ type: "unsupported" });
  }
});

test("drops malformed messages, and replies from the wrong member", async () => {
  const [a] = pair();
  for (const text of ["", "{", "null", "7", '{"id":"1"}', '{"id":1}']) a.receive("b", Buffer.from(text));
  expect(await a.request("c", REPEAT, 1, 1)).toEqual({ type: "silent" });
});
