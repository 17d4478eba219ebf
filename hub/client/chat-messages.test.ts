import { expect, test } from "vitest";
import { ChatMessages } from "./chat-messages.ts";
import type { Message } from "../history/model/schema.ts";

const message = (position: number, fields: Partial<Message> = {}): Message => ({
  id: `m${position}`,
  person: "ann",
  conversation: "trip",
  position,
  changed: position,
  time: "",
  status: "complete",
  text: `${position}`,
  ...fields,
});
const updated = (data: Message) => ({ type: "message.updated", timestamp: "", data }) as const;
const texts = ({ messages }: ChatMessages) => messages.map(({ text }) => text);

test("an older page that arrives late undoes neither an edit nor a deletion", () => {
  const transcript = new ChatMessages("trip", { items: [message(4)], cursor: "3", changed: 4 });
  transcript.apply(updated(message(1, { changed: 5, text: "edited" })));
  transcript.apply(updated(message(2, { changed: 6, status: "deleted" })));
  transcript.apply(updated(message(7, { conversation: "other" })));
  expect(texts(transcript)).toEqual(["4"]);
  transcript.addPage({ items: [message(3), message(2), message(1)], changed: 4 });
  expect(texts(transcript)).toEqual(["edited", "3", "4"]);
  expect(transcript.changed).toBe(7);
});

test("a delta applies once, at its offset in bytes", () => {
  const transcript = new ChatMessages("trip", { items: [message(1, { status: "open", text: "Grü" })], changed: 1 });
  const data = { id: "m1", person: "ann", changed: 2, offset: 4, text: "ße" };
  transcript.apply({ type: "message.delta", timestamp: "", data });
  transcript.apply({ type: "message.delta", timestamp: "", data });
  expect(texts(transcript)).toEqual(["Grüße"]);
});
