import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { unzipSync } from "fflate";
import { parquetReadObjects } from "hyparquet";
import type { ConcordError } from "../../../common/errors.ts";
import type { MissingPerson } from "../../../hub/history/model/partial.ts";
import type { Shop } from "./shop.ts";
import { chosen, type Event, type Events } from "./step.ts";
import { channelOf, type Human, isRemoved, type Note, pathOf, Violation } from "./world.ts";

// These events erase, link, export and query the customers' data.

export const parquetFilesIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((path) => path.endsWith(".parquet"));

export async function columnOf(path: string, column: string): Promise<unknown[]> {
  const file = Uint8Array.from(readFileSync(path)).buffer;
  return (await parquetReadObjects({ file, columns: [column] })).map((row) => row[column] as unknown);
}

/** Updates the world for an erasure of these histories, which also covers the human's words in their channels' groups. */
function markErased(shop: Shop, human: Human, people: readonly string[], keepsOptOut: boolean): void {
  const { world, inbound, backups } = shop;
  const { facts } = world;
  const channels = new Set(people.map(channelOf));
  // The hub may have linked other histories of the human by itself, and the shop may have linked those.
  const reachable = world.linkedWith([
    ...people,
    ...(channels.has("whatsapp") ? world.historiesOf(human, "whatsapp") : []),
  ]);
  const mayCover = new Set([...channels, ...reachable.map(channelOf)]);
  const isComplete = world.historiesOf(human, "whatsapp").every((person) => people.includes(person));

  for (const note of world.notesOf(human).filter(({ channel, state }) => mayCover.has(channel) && state !== "erased")) {
    const webhook = inbound.webhooks.find((each) => each.note === note);
    const author = `${note.channel}:${note.senderId ?? world.addressOf(human, note.channel)}`;
    const wasStored = note.place !== undefined && people.includes(note.isInGroup ? author : note.place.person);
    if (wasStored) Object.assign(note, { state: "erased", removedAt: note.removedAt ?? world.step });
    else if (note.state === "stored") note.state = "optional";
    if (!wasStored)
      for (const backup of backups)
        if (backup.notes.get(note.mark)?.state === "stored") backup.notes.get(note.mark)!.state = "optional";
    // The channel's first delivery after an erasure starts a new history, unless the hub has seen the event.
    if (webhook?.state === "polled" && !wasStored) note.state = "optional";
  }

  // A damaged file hides which events the hub has seen, so it may drop what the human wrote before the erasure.
  const hidden = people.filter((person) => facts.damaged.has(person)).map(channelOf);
  for (const webhook of inbound.webhooks)
    if (webhook.human === human && hidden.includes(webhook.channel) && webhook.note?.isInGroup === false)
      webhook.mayBeDropped = true;

  for (const each of [facts, ...backups.map((backup) => backup.facts)]) {
    each.links = each.links.filter((pair) => !pair.some((person) => reachable.includes(person)));
    for (const person of people) each.damaged.delete(person);
    for (const channel of mayCover) {
      const [key, consent] = [`${human} ${channel}` as const, facts.consents[`${human} ${channel}`]];
      if (consent !== undefined && !keepsOptOut) consent.isRefused = false;
      if (consent !== undefined && (channels.has(channel) || !consent.isRefused))
        each.consents[key] = structuredClone(consent);
    }
    if (!mayCover.has("whatsapp")) continue;
    for (const [address, number] of Object.entries(each.numbers).filter(([, { holders }]) => holders.includes(human))) {
      // With the history, the hub has lost what told the holders of a recycled number apart.
      if (number.holders.length > 1) inbound.withdraw(address);
      if (number.holders.at(-1) !== human) continue;
      number.evidence = each === facts && isComplete && number.evidence === "id" ? "unused" : "nothing";
    }
  }
}

const erase: Event = async (shop, { human, channel, choice }) => {
  const { world, site } = shop;
  const keepsOptOut = choice % 8 !== 7;
  const people = world.historiesOf(human, channel);
  // Someone who has only written in a group has no history.
  if (people.length === 0 && channel !== "whatsapp") people.push(`${channel}:${world.addressOf(human, channel)}`);
  for (const { senderId, place } of world.notesOf(human, channel))
    if (senderId !== undefined && place !== undefined && !people.includes(`whatsapp:${senderId}`))
      people.push(`whatsapp:${senderId}`);
  for (const person of people) {
    const covered = world.linkedWith([person]);
    const line = `DELETE ${pathOf(person)}${keepsOptOut ? "" : "?keepOptOut=false"}`;
    const hasHistory = world.historiesOf(human, channel).includes(person);
    const { ok, status, bytes } = await shop.call(line, undefined, { token: site.tokens.crm, isTroubled: true });
    // A full store delays the search in groups, so the hub cannot tell yet whether it knows someone without a history.
    const isExcused = !hasHistory && (status === 404 || (status === 504 && shop.full === "store"));
    if (!ok && !isExcused) throw new Violation("isolation", "an erasure fails", String(bytes));
    markErased(shop, human, covered, keepsOptOut);
  }
  shop.promises.forget();
  return people.length === 0
    ? undefined
    : `the shop erases ${people.join(" and ")}${keepsOptOut ? "" : " with the opt-out"}`;
};

const remove: Event = async (shop, step) => {
  const { world } = shop;
  const note = chosen(
    world.notesOf(step.human).filter((each) => each.place !== undefined && !isRemoved(each)),
    step,
  );
  if (note === undefined || world.isTroubled(note)) return undefined;
  const { person, id } = note.place!;
  const together = [...world.notes.values()].filter(({ place }) => place?.person === person && place.id === id);
  if (!(await shop.call(`DELETE ${pathOf(person)}/messages/${id}`, undefined, { token: shop.site.tokens.crm })).ok)
    return undefined;
  for (const each of together) Object.assign(each, { state: "deleted", removedAt: world.step });
  return `the shop deletes ${note.mark}`;
};

const link: Event = async (shop, step) => {
  const { world } = shop;
  const [first] = world.historiesOf(step.human, step.channel);
  const second = chosen(
    world.historiesOf(step.human).filter((person) => person !== first),
    step,
  );
  if (first === undefined || second === undefined) return undefined;
  const isTroubled = world.facts.damaged.has(first) || world.facts.damaged.has(second);
  const { ok } = await shop.call(
    `POST ${pathOf(first)}/links`,
    { person: second },
    { token: shop.site.tokens.crm, isTroubled },
  );
  if (ok) world.facts.links.push([first, second]);
  return ok ? `the shop links ${first} and ${second}` : undefined;
};

const exportOne: Event = async (shop, step) => {
  const { world, promises } = shop;
  const person = chosen(world.historiesOf(step.human), step);
  if (person === undefined) return undefined;
  const options = { token: shop.site.tokens.crm, isTroubled: world.facts.damaged.has(person) };
  const { ok, bytes } = await shop.call(`GET ${pathOf(person)}/export`, undefined, options);
  if (!ok) return `the export of ${person} fails`;
  const text = Object.values(unzipSync(bytes)).map((file) => String(Buffer.from(file)));
  const found = promises.checkShownTo(step.human, "an export", text.join());
  const covered = world.linkedWith([person]).filter((each) => each === person || !world.facts.damaged.has(each));
  promises.checkComplete("an export", found, ({ place }) => covered.includes(place?.person ?? ""));
  return `the shop exports ${person}`;
};

/** Checks that a result names only damaged people as missing, and has everybody else completely. */
function checkExcept({ world, promises }: Shop, what: string, found: Note[], missing: MissingPerson[] = []): void {
  const names = missing.map(({ person = "" }) => person);
  const healthy = names.find((name) => !world.facts.damaged.has(name));
  if (healthy !== undefined)
    throw new Violation("isolation", `${what} lacks a healthy person`, JSON.stringify(missing));
  promises.checkComplete(what, found, ({ place }) => place !== undefined && !names.includes(place.person));
}

/** While the store is full, an erased person's words may still be in a group. */
const withoutPending = ({ full }: Shop, notes: Note[]): Note[] =>
  notes.filter(({ isInGroup }) => !isInGroup || full !== "store");

/** A nightly job brings the folder of a warehouse up to date. Removals must reach it even if the run fails. */
const exportAll: Event = async (shop, { choice }) => {
  const { world, site, promises } = shop;
  const folder = join(site.folder, "warehouse");
  const client = await site.product.connect({ url: site.url, token: site.tokens.root });
  const partial = choice % 2 === 1;
  const { missing, failure } = await site.product.exportAll(client, folder, undefined, { partial }).then(
    (report) => ({ missing: report.missing, failure: undefined }),
    (error: unknown) => {
      const { details } = error as Partial<ConcordError>;
      return { missing: details?.["missing"] as MissingPerson[] | undefined, failure: error as Error };
    },
  );
  await client.close();
  if (failure !== undefined && (partial || !world.hasDamage || missing === undefined))
    throw new Violation("isolation", "the export of all fails", failure.message);
  const files = parquetFilesIn(join(folder, "messages"));
  const texts = await Promise.all(files.map((path) => columnOf(join(folder, "messages", path), "text")));
  const found = world.notesIn(texts.join());
  promises.checkNoneRemoved("the export of all", withoutPending(shop, found));
  checkExcept(shop, "the export of all", found, missing);
  const isMarked = existsSync(join(folder, "_INCOMPLETE.json"));
  if (isMarked !== (missing !== undefined) || (isMarked && !partial && failure === undefined))
    throw new Violation("removal", "the export of all misreports whether it is complete", JSON.stringify(missing));
  return `the shop exports everybody${partial ? " who can be read" : ""}${failure === undefined ? "" : ", which fails"}`;
};

const query: Event = async (shop, { choice }) => {
  const { world, promises } = shop;
  const partial = choice % 2 === 1;
  const request = { sql: "SELECT left(text, 40) FROM messages", ...(partial && { partial }) };
  const isTroubled = world.hasDamage && !partial;
  const { ok, bytes, body } = await shop.call<{ missing?: MissingPerson[] }>("POST /sql", request, { isTroubled });
  const found = world.notesIn(String(bytes));
  promises.checkNoneRemoved("a query", withoutPending(shop, found));
  if (ok) checkExcept(shop, "a query", found, partial ? body.missing : []);
  return `the shop queries everybody${partial ? " who can be read" : ""}${ok ? "" : ", which fails"}`;
};

export const DATA_EVENTS: Events = {
  erase: [4, erase],
  "delete a message": [1, remove],
  link: [2, link],
  "export a person": [1, exportOne],
  "export all": [2, exportAll],
  "query all": [0.1, query],
};
