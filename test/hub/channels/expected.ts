import { readFileSync } from "node:fs";
import { expect } from "vitest";
import { describeMessage, previewOf } from "../../../hub/history/client/describe.ts";
import type { Engine } from "../../../hub/history/engine.ts";
import type { Message } from "../../../hub/history/model/schema.ts";
import { HAS_SAMPLES, samplePath } from "../../support/hub/samples.ts";

// Compares a hub's history with the recorded payloads of the channels. SOURCES.md in their folder explains the fields.

export interface ExpectedEvent {
  readonly kind: "message" | "edit" | "delete" | "reaction" | "receipt" | "echo" | "other";
  readonly account: string | null;
  readonly address: string | null;
  readonly message_id: string | null;
  readonly text: string | null;
  readonly has_file: boolean;
  readonly status: string | null;
  readonly files?: number;
  readonly aliases?: readonly string[];
  readonly new_address?: string;
  readonly sender?: string;
  readonly name?: string;
  readonly reply_to?: string;
  readonly thread?: string;
  readonly album?: string;
  readonly choice?: string;
  readonly callback_id?: string;
  readonly emoji?: string;
  readonly removed?: boolean;
  readonly up_to?: number;
  readonly error_code?: number;
  readonly callback_data?: string;
  readonly by_account?: boolean;
  readonly content?: string;
  readonly location?: readonly [number, number];
  readonly file_name?: string;
  readonly optional?: boolean;
}

export interface ExpectedResponse extends Readonly<Record<string, unknown>> {
  readonly http: number;
  readonly result: "sent" | "retry" | "refused" | "account_problem" | "file_url" | "file_id" | "file_unavailable";
}

const read = (path: string): Buffer => readFileSync(samplePath(`payloads/${path}`));

function payloadsOf(channel: string) {
  type Labels = Record<string, { events?: ExpectedEvent[]; response?: ExpectedResponse }>;
  const labels = HAS_SAMPLES ? (JSON.parse(read("expected.json").toString()) as Labels) : {};
  return Object.entries(labels).flatMap(([file, label]) =>
    file.startsWith(`${channel}/`) ? { file, body: read(file), ...label } : [],
  );
}

/** Both lists are empty if the folder is missing. */
export const deliveriesOf = (channel: string) =>
  payloadsOf(channel).flatMap(({ file, body, events }) => (events ? { file, body, events } : []));
export const responsesOf = (channel: string) =>
  payloadsOf(channel).flatMap(({ file, body, response }) => (response ? { file, body, response } : []));

/** Returns the messages of all people, each person's oldest first. */
export async function allMessages(engine: Engine, conversation?: string): Promise<Message[]> {
  const { items: people } = await engine.people({ limit: 1000 });
  const pages = await Promise.all(people.map(({ name }) => engine.list(name, { conversation, limit: 1000 })));
  return pages.flatMap(({ items }) => items.toReversed());
}

/** Simulates one channel for one payload. */
export interface Player {
  /** Passes the signed bytes to the hook, and resolves when they are stored. */
  deliver(body: Buffer): Promise<unknown>;
  /** Creates a message to which the event refers, in the event's conversation and with this id on the channel. */
  create(event: ExpectedEvent, channelId: string, direction: "in" | "out"): Promise<unknown>;
  /** Returns all messages of the payload's accounts, including notices. No other payload may have used them. */
  messages(): Promise<Message[]>;
  /** Returns the name of the account that must get the event. Needed only if a payload has several. */
  accountOf?(event: ExpectedEvent): string;
}

/** Creates the messages that the payload refers to, delivers it twice, and checks every event against the history. */
export async function expectStored(
  { body, events }: { body: Buffer; events: readonly ExpectedEvent[] },
  player: Player,
): Promise<void> {
  for (const event of events.filter(({ optional, kind }) => !optional && kind !== "other")) {
    const direction = event.kind === "receipt" || event.by_account ? "out" : "in";
    if (event.reply_to !== undefined && event.kind !== "edit") await player.create(event, event.reply_to, "in");
    if (event.kind !== "message" && event.kind !== "echo") await player.create(event, targetOf(event), direction);
  }
  const before = await player.messages();
  await player.deliver(body);
  const after = await player.messages();
  const added = after.filter(({ id, person }) => !before.some((old) => old.id === id && old.person === person));
  // Like a notice, a message in standby is kept, but must not be answered.
  const notices = added.filter(({ role, standby }) => role === "system" || standby === true);
  const written = added.filter((message) => !notices.includes(message));
  for (const message of after) expectDescribed(message);

  for (const event of events) {
    const isHere = (message: Message) => message.conversation === (player.accountOf?.(event) ?? message.conversation);
    const find = (id: string | undefined) => before.find((old) => isHere(old) && old.channelId === id);
    const target = after.find((message) => isHere(message) && message.id === find(targetOf(event))?.id);
    if (event.kind === "other" || (event.optional && written.length === 0)) {
      // A new address needs no notice. Everything else must be kept.
      if (event.new_address === undefined)
        expect([...notices, ...after.filter(({ edited }) => edited)]).not.toEqual([]);
    } else if (event.kind === "delete") {
      expect(find(targetOf(event))).toBeDefined();
      expect(target, "a deleted message in a page").toBeUndefined();
    } else if (event.kind === "receipt") expectReceipt(target, event);
    else if (event.kind === "edit") {
      expect(target?.edited).toBeDefined();
      expect(target?.text).toBe(event.text ?? undefined);
    } else {
      const channelId = event.kind === "reaction" ? null : event.message_id;
      const at = written.findIndex(
        (each) => isHere(each) && (channelId ?? each.channelId) === each.channelId && isOf(each, event),
      );
      expect(at, `a message for ${JSON.stringify(event)} in ${JSON.stringify(added)}`).not.toBe(-1);
      const [message] = written.splice(at, 1) as [Message];
      expectContent(message, event);
      const quoted = event.kind === "reaction" ? targetOf(event) : event.reply_to;
      expect(message.replyTo).toBe(quoted === undefined ? undefined : find(quoted)?.id);
    }
  }
  expect(written, "messages that nobody wrote").toEqual([]);

  await player.deliver(body);
  expect(await player.messages(), "the messages after a repeated delivery").toHaveLength(after.length);
}

/** Checks that a message has words with all of its content, also in the form in which 0.2.0 has stored it. */
function expectDescribed(message: Message): void {
  const { order = [], contacts = [], links = [], form, placeholder: _, quote: __, ...older } = message;
  const values = Object.entries(form ?? {}).flatMap(([name, value]) => (name === "flow_token" ? [] : value));
  const products = links.filter(({ type }) => type === "product");
  const facts = [message.text, ...[...order, ...products].map(({ id }) => id), ...contacts.map(({ name }) => name)];
  for (const each of [message, older]) {
    const words = describeMessage(each);
    for (const fact of [...facts, ...values]) expect(words).toContain(fact ?? "");
    for (const text of [words, previewOf(each)]) expect(text).not.toMatch(/^$|empty message|undefined|\[object/);
  }
}

/** A receipt for all messages up to a time names none, so the test chooses an id. */
const targetOf = (event: ExpectedEvent): string => event.message_id ?? "earlier";

const isOf = ({ address = "" }: Message, event: ExpectedEvent): boolean =>
  [event.address, ...(event.aliases ?? [])].includes(address);

function expectReceipt(message: Message | undefined, { status, error_code }: ExpectedEvent): void {
  expect(message?.status).toBe(status === "played" ? "read" : status);
  if (error_code !== undefined) expect(message?.error?.code).toBe(String(error_code));
}

function expectContent(message: Message, event: ExpectedEvent): void {
  const { text, sender, name: senderName, choice, location, emoji, file_name } = event;
  const given = Object.entries({ text, sender, senderName, choice }).filter(([, value]) => typeof value === "string");
  expect(message).toMatchObject({ ...Object.fromEntries(given), direction: event.kind === "echo" ? "out" : "in" });
  expect([message.thread, message.album]).toEqual([event.thread, event.album]);
  expect(message.files ?? []).toHaveLength(event.files ?? Number(event.has_file));
  if (file_name !== undefined) expect(message.files?.[0]?.name).toBe(file_name);
  if (location !== undefined) expect(message.location).toMatchObject({ latitude: location[0], longitude: location[1] });
  if (event.kind === "reaction") expect(message.reaction).toBe(event.removed ? "" : emoji);
  if (event.content !== undefined && text === null && !event.has_file) expect(message.native).toBeDefined();
}
