import { unzipSync } from "fflate";
import type { Note } from "../../../hub/history/model/access-schema.ts";
import { isListed } from "../../../hub/history/model/partial.ts";
import type { Page, PersonInfo } from "../../../hub/history/model/schema.ts";
import type { Shop } from "./shop.ts";
import { KEEP_MS } from "./site.ts";
import { chosen, type Event, type Events } from "./step.ts";
import { pathOf, Violation } from "./world.ts";

// These events are the staff's private notes. Each text is a mark that nothing but the staff's own routes may show.

const MARK = /PRIVATE\d+/;
/** The hub's clock can be wrong by an hour in each direction. */
const SKEW_MS = 2 * 3_600_000;

interface Written {
  readonly mark: string;
  readonly person: string;
  readonly historyId: string | undefined;
  readonly timeMs: number;
  readonly step: number;
  /** The step that deleted it. */
  deletedAt?: number | undefined;
  /** An erasure has removed it, or a restore has lost it. */
  isGone?: true;
  /** A request for it was refused, and its outcome may be unknown. */
  isUncertain: boolean;
}

/** The notes of each shop, and the numbers of its erasures and restores at the last check. */
const BOOKS = new WeakMap<
  Shop,
  { readonly notes: Written[]; erasures?: number | undefined; restores?: number | undefined }
>();
const bookOf = (shop: Shop) => BOOKS.get(shop) ?? BOOKS.set(shop, { notes: [] }).get(shop)!;

const peopleOf = async (shop: Shop) => (await shop.call<Page<PersonInfo>>("GET /people?limit=1000")).body;

export function checkNoNote(what: string, text: string): void {
  const [mark] = MARK.exec(text) ?? [];
  if (mark !== undefined) throw new Violation("staff", `${what} has a private note`, mark);
}

/** Runs work while a stream is open, and returns what the stream has delivered by its end. */
async function streamed({ site }: Shop, path: string, token: string, work: () => Promise<unknown>): Promise<string> {
  const stop = new AbortController();
  const headers = { authorization: `Bearer ${token}` };
  const { body } = await fetch(`${site.url}/v1${path}`, { headers, signal: stop.signal });
  let text = "";
  const write = (bytes: Uint8Array) => void (text += Buffer.from(bytes).toString());
  const reading = body?.pipeTo(new WritableStream({ write })).catch(() => undefined);
  await work().finally(() => stop.abort());
  await reading;
  return text;
}

const write: Event = async (shop, step) => {
  const { world, site } = shop;
  const person = chosen(world.historiesOf(step.human), step);
  if (person === undefined) return undefined;
  // The kill belongs to the request that adds the note.
  const { killAfterMs } = site;
  site.killAfterMs = undefined;
  const find = async (name: string) => (await peopleOf(shop)).items.find((info) => info.name === name);
  const [before, mark, timeMs] = [await find(person), `PRIVATE${world.step}`, Date.now()];
  if (before === undefined) return undefined;
  let status = 0;
  const add = async (): Promise<void> => {
    site.killAfterMs = killAfterMs;
    ({ status } = await shop.call(`POST ${pathOf(person)}/notes`, { id: `n${world.step}`, text: mark }));
    if (before.waitingSince !== undefined && (await find(person))?.waitingSince === undefined)
      throw new Violation("staff", "a private note ends a wait", person);
  };
  checkNoNote("the stream of all people", await streamed(shop, "/events", site.tokens.root, add));
  const isUncertain = status !== 201;
  bookOf(shop).notes.push({ mark, person, historyId: before.historyId, timeMs, step: world.step, isUncertain });
  return `the staff ${isUncertain ? "fails to write" : "writes"} ${mark} about ${person}`;
};

const remove: Event = async (shop, step) => {
  const note = chosen(
    bookOf(shop).notes.filter(({ isGone, deletedAt }) => (isGone ?? deletedAt) === undefined),
    step,
  );
  if (note === undefined) return undefined;
  if ((await shop.call(`DELETE ${pathOf(note.person)}/notes/n${note.step}`)).ok) note.deletedAt = shop.world.step;
  else note.isUncertain = true;
  return `the staff deletes ${note.mark}`;
};

/** A person and the shop's applications read all that they can. Failures are fine, but no response has a note. */
const look: Event = async (shop, step) => {
  const { site } = shop;
  const { person } = chosen(bookOf(shop).notes, step) ?? {};
  if (person === undefined) return undefined;
  const path = pathOf(person);
  const { body } = await site.call<{ token?: string }>(`POST ${path}/tokens`, { verbs: ["read", "write", "delete"] });
  const tokens = {
    "a person's token": body.token ?? "none",
    "an application": site.tokens.app,
    "a bot": site.tokens.bot,
  };
  const reads = ["", "/messages?linked=true", "/conversations", "/notes", "/export"].map((rest) => path + rest);
  for (const [who, token] of Object.entries(tokens)) {
    const readAll = async (): Promise<void> => {
      for (const each of [...reads, "/notes", "/search?search=private"]) {
        const { ok, bytes } = await site.call(`GET ${each}`, undefined, { token });
        const parts = ok && each.endsWith("/export") ? Object.values(unzipSync(bytes)) : [bytes];
        checkNoNote(`the response to ${who}`, Buffer.concat(parts).toString());
      }
    };
    checkNoNote(`the stream of ${who}`, await streamed(shop, `${path}/events?after=0`, token, readAll));
  }
  // A query starts a process, which takes longer than all other steps.
  if (step.choice % 6 === 0)
    for (const line of [`POST ${path}/sql`, "POST /sql"])
      checkNoNote("a query", String((await site.call(line, { sql: "FROM messages" })).bytes));
  return `${person} and the applications look for notes`;
};

/** Checks that no note has left the hub, and that it has exactly those that it must have. */
export async function checkNotes(shop: Shop): Promise<void> {
  const { channels, counts, backups, machine } = shop;
  const book = bookOf(shop);
  const isErasure = book.erasures !== (book.erasures = counts["erase"]);
  const isRestore = book.restores !== (book.restores = counts["restore"]);
  if (book.notes.length === 0) return;
  for (const name of ["whatsapp", "sms", "telegram", "endpoint", "helpDesk"] as const)
    for (const { body } of channels[name].requests) checkNoNote(`a request to ${name}`, String(body));
  const restoredStep = isRestore ? Number(/\d+$/.exec(backups.at(-1)!.path)) : Infinity;
  const people = await peopleOf(shop);
  const { items } = (await shop.call<Page<Note>>("GET /notes")).body;
  for (const note of book.notes) {
    const { mark, person, historyId } = note;
    const hasHistory = people.items.some((info) => info.historyId === historyId) || isListed(people.missing, person);
    if (note.step > restoredStep || (isErasure && !hasHistory)) note.isGone = true;
    const found = items.filter(({ text }) => text === mark);
    const isRemoved = (note.isGone ?? note.deletedAt) !== undefined;
    const mayBeMissing = isRemoved || note.isUncertain || note.timeMs < machine.channelMs + SKEW_MS - KEEP_MS;
    if (found.length > 0 && (isRemoved || !hasHistory)) throw new Violation("removal", "a removed note is shown", mark);
    if (found.length === 0 && !mayBeMissing) throw new Violation("removal", "a private note has disappeared", mark);
    if (found.length > 1 || found.some((each) => each.person !== person))
      throw new Violation("stranger", "a private note is repeated, or is about someone else", mark);
  }
}

export const NOTE_EVENTS: Events = {
  "write a private note": [4, write],
  "delete a private note": [1, remove],
  "look for private notes": [1.5, look],
};
