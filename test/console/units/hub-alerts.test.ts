import { expect, test } from "vitest";
import { BOT_MS, needsOf } from "../../../hub/console/alerts/needs.ts";
import { labelsOf } from "../../../hub/console/inbox/audience.ts";
import { audienceOf } from "../../../hub/history/model/conversation/audience.ts";
import { prefixOf } from "../../../hub/console/text.ts";
import type { Message, PersonInfo } from "../../../hub/history/model/schema.ts";

const TIME = "2027-01-05T09:00:00.000Z";
const message = (fields: Partial<Message>): Message => ({
  ...{ id: "m", person: "ann", conversation: "support", position: 1, changed: 1, time: TIME, status: "complete" },
  ...fields,
});
const question = (position: number, sender?: string): Message =>
  message({ position, direction: "in", address: "7", ...(sender !== undefined && { sender }) });
const answer = (status: Message["status"]): Message => message({ position: 9, role: "assistant", status });

type State = Partial<PersonInfo>;
const keysOf = (state: State, afterMs = BOT_MS): string[] | undefined =>
  needsOf(
    { name: "ann", changed: 9, historyId: "h", waitingSince: TIME, last: question(1), ...state },
    Date.parse(TIME) + afterMs,
  );
const HANDED_OVER: State = { handledBy: "human", handoverReason: "requested" };
const HELD: State = { handledBy: "human", heldBy: "Maria" };

test("a person needs a human at once if one holds them, and otherwise when the bot's time is up", () => {
  expect(keysOf({}, BOT_MS - 1)).toBeUndefined();
  expect(keysOf({})).toHaveLength(1);
  expect(keysOf(HELD, 0)).toHaveLength(1);
  expect(needsOf({ name: "ann", changed: 1, ...HANDED_OVER }, 0)).toBeUndefined();
});

test.each<[string, State, State, boolean]>([
  ["a handover", {}, HANDED_OVER, true],
  ["a handover to a named colleague", {}, { ...HANDED_OVER, ...HELD }, true],
  ["a further message that no bot answers", {}, { last: question(2) }, true],
  ["a message to a colleague", HELD, { ...HELD, last: question(2) }, true],
  ["a colleague's reply that has failed", HELD, { ...HELD, last: answer("failed") }, true],
  ["the bot's last words", HANDED_OVER, { ...HANDED_OVER, last: answer("complete") }, false],
  ["a colleague who takes an unassigned person", HANDED_OVER, { ...HANDED_OVER, ...HELD }, false],
  ["a colleague who takes a person from the bot", {}, { ...HELD, last: answer("complete") }, false],
  ["more talk in a group", { last: question(1, "8") }, { last: question(2, "9") }, false],
])("whether %s causes an alert", (_, before, after, isAlert) => {
  expect(keysOf(after)?.some((key) => keysOf(before)?.includes(key) !== true)).toBe(isAlert);
});

test.each<[Message[], string | undefined, string | undefined, RegExp]>([
  [[message({ role: "user" })], undefined, undefined, /web chat.*customer sees/],
  [[], undefined, undefined, /has not written here, and gets no message/],
  [[message({ id: "whatsapp-1" }), answer("complete")], undefined, undefined, /imported.*app does not get it/],
  [[message({ id: "chatgpt-1" }), message({ role: "user" })], undefined, undefined, /web chat/],
  [[message({ group: "hikers" })], undefined, undefined, /group does not get it/],
  [[question(1)], "sandbox", "7", /No real customer/],
  [[question(1)], "shop", "7", /Reply through shop,The customer gets/],
  [[question(1, "7")], "shop", "7@connection", /The customer gets/],
  [[question(1, "8")], "shop", "7", /group through shop,Every member/],
  [[], "shop", "-1001", /Everybody in this channel/],
  [[], "shop", "@news", /Everybody in this channel/],
])("the reply box tells who sees a reply (%#)", (messages, account, to, text) => {
  const sent = account === undefined ? [] : [message({ account, address: to!, direction: "out" })];
  expect(labelsOf(audienceOf([...sent, ...messages.toReversed()])).join()).toMatch(text);
});

test("only a whole answer that has not failed is previewed with its author", () => {
  const statuses = ["sent", "complete", "open", "interrupted", "failed"] as const;
  expect(statuses.map(answer).map(prefixOf)).toEqual([
    "Application: ",
    "Application: ",
    "Writing: ",
    "Interrupted: ",
    "Failed: ",
  ]);
  expect(prefixOf({ ...answer("sent"), sender: "Maria" })).toBe("Maria: ");
  expect(prefixOf(question(1))).toBe("");
});
