import { existsSync } from "node:fs";
import { mkdir, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { Folder } from "../../../common/objects/location.ts";
import type { Engine } from "../../../hub/history/engine.ts";
import type { MessageInput } from "../../../hub/history/model/messages.ts";
import { openEngine } from "../../../hub/history/open.ts";
import { appendMessages } from "../../../hub/history/partition/writes.ts";
import { inFlight } from "./timing.ts";

// Builds the customers of a shop. Each has had one conversation on WhatsApp, on one of the last 70 days.

export const MESSAGES_PER_PERSON = 20;
const DAYS = 70;
const DAY_MS = 86_400_000;
const FLUSHED_TOGETHER = 2000;
const FIRST_NAMES = "Ann Bjørn Chloé Dmitri Elif Fatima Günther Hana İbrahim José Kofi Łucja Mei Noah Olga Priya".split(
  " ",
);
const SYLLABLES = "ber ca dor en fel gar hof is jan kow lin mül nov os pet ram sch tan ul ver".split(" ");
const TEXTS = ["Where is my order?", "It left our warehouse today.", "Can I change the size?", "Of course, which one?"];

export const numberOf = (index: number): string => `49151${20_000_000 + ((index * 7919) % 10_000_000)}`;

export function displayNameOf(index: number): string {
  const family = [1, 20, 400].map((step) => SYLLABLES[Math.floor(index / 16 / step) % 20]).join("");
  return `${FIRST_NAMES[index % 16]} ${family[0]!.toUpperCase()}${family.slice(1)}`;
}

/** One person in 20 asks for a refund in the last message, and waits for a reply. */
function conversationOf(index: number, startMs: number): MessageInput[] {
  const common = { account: "shop", conversation: "shop", address: numberOf(index) };
  return Array.from({ length: MESSAGES_PER_PERSON }, (_, at): MessageInput => {
    const isWaiting = at === MESSAGES_PER_PERSON - 1 && index % 20 === 0;
    const text = `${isWaiting ? "I would like a refund." : TEXTS[at % 4]} Order ${index}-${at}`;
    const fields = { ...common, text, time: new Date(startMs + at * (20_000 + (index % 60) * 1000)).toISOString() };
    return at % 2 === 0 || isWaiting
      ? { ...fields, direction: "in", status: "received", senderName: displayNameOf(index) }
      : { ...fields, direction: "out", status: "read" };
  });
}

/** Writes files without syncing them, which would take most of the time. */
const unsynced = (folder: Folder): Folder => ({
  name: folder.name,
  list: (below) => folder.list(below),
  readEnd: (name, bytes) => folder.readEnd(name, bytes),
  location: (name) => ({
    name,
    read: () => folder.location(name).read(),
    remove: () => folder.location(name).remove(),
    async write(bytes) {
      await mkdir(dirname(folder.name + name), { recursive: true });
      await writeFile(folder.name + name, bytes);
    },
  }),
});

/** A hub records this at its first start. Without it, the hub would read all histories once while it is measured. */
async function markSurveyed(engine: Engine): Promise<void> {
  const { store, prefix } = await engine.runner.use(
    engine.pseudonymOf("anyone"),
    (person) => person.partition.services,
  );
  const { partitions } = engine.hubs.ownership;
  for (let number = 0; number < partitions; number++) await store.put(`${prefix}surveyed/${partitions}/${number}`, "0");
}

/**
 * Returns the data directory of a hub with this many people. A tenth of them have written in the last week. It is built
 * once a day and then reused, so a benchmark must not write to it.
 */
export async function population(people: number, parent = tmpdir()): Promise<string> {
  const nowMs = Date.now();
  const path = join(parent, `concord-population-${people}-${new Date(nowMs).toISOString().slice(0, 10)}`);
  if (existsSync(path)) return path;
  const dataDir = `${path}-${process.pid}`;
  const engine = await openEngine({ dataDir, flushAfterMs: Infinity, wrapFolder: unsynced });
  try {
    await markSurveyed(engine);
    for (let first = 0; first < people; first += FLUSHED_TOGETHER) {
      await inFlight(
        256,
        (at) => at < Math.min(FLUSHED_TOGETHER, people - first),
        (at) => {
          const [index, name] = [first + at, `whatsapp:${numberOf(first + at)}`];
          const messages = conversationOf(index, nowMs - 1_800_000 - Math.floor((index / people) * DAYS * DAY_MS));
          return engine.runner.write(engine.pseudonymOf(name), (person) => appendMessages(person, name, messages, {}));
        },
      );
      await engine.flush();
    }
    await engine.close();
    await rename(dataDir, path);
    return path;
  } finally {
    await engine.close();
    await rm(dataDir, { recursive: true, force: true });
  }
}
