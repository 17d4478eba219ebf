import { expect, test } from "vitest";
import { canonicalText, newMessage, patchedMessage } from "./messages.ts";

const complete = newMessage("ann", "a", 1, "then", { text: "é" });
const open = { ...complete, status: "open" } as const;
const patch = (old: typeof complete, change: Parameters<typeof patchedMessage>[1]) =>
  patchedMessage(old, change, 2, "now");

test("a delta is appended at the UTF-8 length of the text, and a repeated one changes nothing", () => {
  const edit = patch(open, { delta: "b", offset: 2 })!;
  expect(edit).toEqual({ message: { ...open, text: "éb", changed: 2 }, delta: { offset: 2, text: "b" } });
  expect(patch(edit.message, { delta: "b", offset: 2 })).toBeUndefined();
  expect(() => patch(edit.message, { delta: "c", offset: 2 })).toThrow("the text has 3 bytes");
  expect(() => patch(open, { delta: "b", offset: 3 })).toThrow("the text has 2 bytes");
});

test("a last delta can close the message, and can be repeated", () => {
  const last = { delta: "b", offset: 2, status: "complete" } as const;
  const edit = patch(open, last)!;
  expect(edit).toEqual({ message: { ...complete, text: "éb", changed: 2 }, delta: undefined });
  expect(patch(edit.message, last)).toBeUndefined();
});

test("a closed message takes no delta and no other status", () => {
  for (const change of [{ delta: "b" }, { delta: "b", status: "complete" }, { status: "interrupted" }] as const)
    expect(() => patch(complete, change)).toThrow("is complete");
});

test("only replacing the text or content of a closed message marks it as edited", () => {
  expect(patch(complete, { text: "new" })?.message.edited).toBe("now");
  expect(patch({ ...complete, content: 1 }, { content: 2 })?.message.edited).toBe("now");
  for (const change of [{ content: 1 }, { metadata: { a: 1 } }])
    expect(patch(complete, change)?.message).toEqual({ ...complete, ...change, changed: 2 });
  expect(patch(open, { text: "new" })?.message.edited).toBeUndefined();
  expect(patch(complete, { text: "é", metadata: null })).toBeUndefined();
});

test("a message cannot grow beyond the limit", () => {
  const long = { ...open, text: "a".repeat(262_000) };
  expect(() => patch(long, { delta: "b".repeat(200) })).toThrow("expected at most 262144");
});

test("the order of fields and explicit defaults do not make a retry a different request", () => {
  const first = canonicalText({ text: "a", content: { x: 1, y: [1, 2] } });
  expect(canonicalText({ conversation: "default", content: { y: [1, 2], x: 1 }, text: "a" })).toBe(first);
  expect(canonicalText({ text: "a", content: { x: 1, y: [2, 1] } })).not.toBe(first);
});

test.each([
  [
    { text: "é\n", bulk: true, account: "a" },
    '{"account":"a","bulk":true,"conversation":"default","status":"complete","text":"é\\n"}',
  ],
  [{ metadata: { b: 1, a: null } }, '{"conversation":"default","metadata":{"a":null,"b":1},"status":"complete"}'],
] as const)("the canonical text of %j stays the same, because its digest is stored", (input, text) => {
  expect(canonicalText(input)).toBe(text);
});
