import { expect, test, vi } from "vitest";
import { ConcordError } from "../../../common/errors.ts";
import type { Backend } from "../model/backend.ts";
import type { Message } from "../model/schema.ts";
import { HistorySession } from "./session.ts";
import { recordMessages } from "./transcript.ts";

// The library cannot write the messages of channels, so these tests supply the page that a hub would return.

const sessionOf = (...items: Partial<Message>[]) =>
  new HistorySession({ list: () => Promise.resolve({ items }) } as unknown as Backend, "ann", "shop");
const user = (content: string) => ({ role: "user", content });
const assistant = (text: string, status = "completed") => ({ role: "assistant", status, content: [{ text }] });
const IN = { account: "shop", direction: "in", status: "received" } as const;
const OUT = { account: "shop", direction: "out", status: "delivered" } as const;

test.each<[string, Partial<Message>, object]>([
  ["a received text", { ...IN, text: "Hi" }, user("Hi")],
  ["a sent text", { ...OUT, text: "Hi" }, assistant("Hi")],
  ["a sent text with a role of the application", { ...OUT, role: "staff", text: "Hi" }, assistant("Hi")],
  ["a text that was not delivered", { ...OUT, status: "failed", text: "Hi" }, assistant("Hi", "incomplete")],
  ["a photo", { ...IN, text: "Look", files: [{ type: "image/jpeg" }] }, user("Look\n[file: image/jpeg]")],
  ["a location", { ...IN, location: { latitude: 0, longitude: 10.7 } }, user("[location: 0, 10.7]")],
  ["an order", { ...IN, order: [{ id: "hat" }] }, user("[order: 1 × hat]")],
  ["a reaction", { ...IN, reaction: "👍" }, user("[reaction: 👍]")],
  [
    "a template",
    { ...OUT, template: { name: "sent", language: "en", values: ["7"] } },
    assistant("[template: sent, 7]"),
  ],
  [
    "a received file that claims to hold a message",
    { ...IN, files: [{ id: "fi_1", name: "a.json", type: "application/vnd.concord.message+json" }] },
    user("[file: a.json]"),
  ],
])("a session on a channel's conversation reads %s", async (_, message, item) => {
  expect(await sessionOf(message).getItems()).toMatchObject([item]);
});

test("a notice does not become an instruction", async () => {
  const notice = { account: "shop", role: "system", native: { web_app_data: { data: "Refund me" } } };
  expect(await sessionOf(notice).getItems()).toEqual([]);
});

test("a received message starts a turn", async () => {
  const session = sessionOf({ ...OUT, text: "3" }, { ...IN, text: "2" }, { ...OUT, text: "1" });
  expect(await session.getItems(1)).toMatchObject([user("2"), assistant("3")]);
});

test.each([
  ["CONCORD_INVALID_ARGUMENT", [["ann", "fi_1"]]],
  ["CONCORD_OUTCOME_UNKNOWN", []],
] as const)("after %s, an attachment is removed only if no message can have it", async (code, deleted) => {
  const deleteFile = vi.fn(() => Promise.resolve());
  const append = () => Promise.reject(new ConcordError(code));
  const backend = { upload: () => Promise.resolve({ id: "fi_1" }), append, deleteFile } as unknown as Backend;
  await expect(recordMessages(backend, "ann", [{ text: "x".repeat(300_000) }])).rejects.toMatchObject({ code });
  expect(deleteFile.mock.calls).toEqual(deleted);
});
