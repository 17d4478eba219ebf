import { existsSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../support/wait.ts";
import { columnOf, parquetFilesIn } from "./data-events.ts";
import { setCampaign } from "./sending-events.ts";
import type { Shop } from "./shop.ts";
import { DAY_MS, KEEP_MS } from "./site.ts";
import { chosen, type Event, type Events } from "./step.ts";
import { type Channel, type Human, isRemoved } from "./world.ts";

// These events are the faults and the maintenance of the hubs, their machine and their channels.

const HOUR_MS = 3_600_000;
/** Each round of the background jobs gets this long. No check depends on whether it has finished. */
const ROUND_MS = 60;
const TURNS_MS = 20;

async function restart(shop: Shop, meanwhile?: () => unknown): Promise<void> {
  shop.excuseRepeats();
  await shop.site.stop();
  await meanwhile?.();
  await shop.site.start();
  shop.promises.forget();
}

async function runJobs({ machine }: Shop, rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round += 1) {
    machine.runJobs();
    await sleep(ROUND_MS);
  }
}

/** Accepts the loss of everything that the retention may remove. */
function allowExpiry({ world, inbound, machine }: Shop): void {
  const beforeMs = machine.channelMs + 2 * HOUR_MS - KEEP_MS;
  const old = [...world.notes.values()].filter(({ timeMs }) => timeMs < beforeMs);
  for (const note of old) if (note.state === "stored") note.state = "optional";
  const words = inbound.webhooks.filter(({ timeMs }) => timeMs < beforeMs);
  if (old.length + words.length === 0) return;
  world.facts.links = [];
  for (const number of Object.values(world.facts.numbers))
    if (number.evidence !== "unused") number.evidence = "nothing";
}

/** A waiting turn keeps the retention from removing its person, and a bot would have taken it within weeks. */
async function confirmTurns({ site }: Shop): Promise<void> {
  for (;;) {
    const request = { limit: 100, waitMs: TURNS_MS, quietMs: 0 };
    const { items = [] } = (await site.call<{ items?: { lease: string }[] }>("POST /endpoints/bot/next", request)).body;
    if (items.length === 0) return;
    if (!(await site.call("POST /endpoints/bot/confirm", { leases: items.map(({ lease }) => lease) })).ok) return;
  }
}

async function skipDays(shop: Shop): Promise<string | undefined> {
  const { machine, inbound } = shop;
  // Channels give up on an event within a week, and Telegram's updates cannot be withdrawn.
  if (inbound.unpolled().length > 0) return undefined;
  for (const webhook of inbound.webhooks) webhook.state = "void";
  await confirmTurns(shop);
  machine.skip(20 * DAY_MS);
  allowExpiry(shop);
  // Successive rounds delete messages, remove the people who have none left, and write their markers.
  await runJobs(shop, 5);
  return "20 days pass";
}

const backUp: Event = async (shop) => {
  const { world, backups, site, inbound } = shop;
  const path = join(site.folder, `backup-${world.step}`);
  const { facts, notes } = structuredClone({ facts: world.facts, notes: world.notes });
  if (shop.full !== undefined || site.killAfterMs !== undefined) return undefined;
  // A backup of damaged files fails, but is saved all the same.
  const { ok, bytes } = await shop.call("POST /backup", { target: path }, { isTroubled: world.hasDamage });
  if (!ok && !String(bytes).includes("is saved, but files")) return undefined;
  backups.push({ path, facts, notes, webhooks: inbound.webhooks.length });
  return "the shop saves a backup";
};

/**
 * A restore loses what the hub has learned since the backup, so the phone numbers of the world return to that time
 * too. Erasures, deletions, cancellations and opt-outs must outlast it.
 */
const restore: Event = async (shop, step) => {
  const { world, backups, site, inbound } = shop;
  const backup = chosen(backups.toReversed(), { ...step, choice: step.choice % 4 === 3 ? step.choice >> 2 : 0 });
  if (backup === undefined || shop.full !== undefined || inbound.unpolled().length > 0) return undefined;
  backups.length = backups.indexOf(backup) + 1;
  await restart(shop, async () => {
    await site.restore(backup.path);
    const { consents, campaigns } = world.facts;
    world.facts = structuredClone(backup.facts);
    // An opt-in since the backup may or may not be repeated.
    for (const [key, consent] of Object.entries(world.facts.consents))
      consent.isRefused &&= consents[key as keyof typeof consents]?.isRefused === true;
    for (const [key, consent] of Object.entries(consents)) {
      const [human, channel] = key.split(" ") as [Human, Channel];
      // The model cannot tell whether the hub still connects an address that the restore has taken back.
      const address = world.addressOf(human, channel);
      if (consent.isRefused && consent.addresses.includes(address))
        world.facts.consents[`${human} ${channel}`] = { ...consent, addresses: [address] };
    }
    for (const [name, state] of Object.entries(world.facts.campaigns))
      if (state !== "cancelled") world.facts.campaigns[name] = campaigns[name] === "cancelled" ? "cancelled" : "paused";
    for (const webhook of inbound.webhooks.slice(backup.webhooks))
      if (webhook.channel === "whatsapp" || webhook.state !== "confirmed") webhook.state = "void";
    for (const note of world.notes.values()) {
      const saved = backup.notes.get(note.mark);
      if (note.state === "deleted") note.place = saved?.place;
      else if (note.state !== "erased") Object.assign(note, { state: saved?.state ?? "optional", place: saved?.place });
      else note.place = saved?.place !== undefined && note.isInGroup ? saved.place : undefined;
      if (note.outgoing !== undefined) Object.assign(note.outgoing, { mayRepeat: true, wasRestored: true });
    }
    allowExpiry(shop);
  });
  for (const name of Object.keys(world.facts.campaigns)) await setCampaign(shop, name, "pause");
  // A hub may repeat erasures in the background, and must not remove too much then.
  await runJobs(shop, 2);
  return `the shop restores the backup of step ${/\d+$/.exec(backup.path)![0]}`;
};

const damage: Event = async (shop, step) => {
  const { world, site } = shop;
  const notes = world
    .notesOf(step.human)
    .filter((note) => note.place !== undefined && !isRemoved(note) && !world.isTroubled(note));
  const own = notes.filter(({ channel }) => channel === step.channel);
  const { person, id } = chosen(own.length > 0 ? own : notes, step)?.place ?? {};
  if (person === undefined || shop.full !== undefined) return undefined;
  await shop.call("POST /flush");
  await restart(shop, async () => {
    for (const path of parquetFilesIn(site.history)) {
      const file = join(site.history, path);
      if (!(await columnOf(file, "id").catch((): unknown[] => [])).includes(id)) continue;
      world.facts.damaged.set(person, { path, content: readFileSync(file) });
      truncateSync(file, 100);
    }
  });
  return `a file of ${person} is damaged`;
};

export function repair({ world, site, promises }: Shop): string | undefined {
  const damaged = [...world.facts.damaged];
  for (const [person, { path, content }] of damaged) {
    const file = join(site.history, path);
    if (!existsSync(join(dirname(file), "erased")) && existsSync(dirname(file))) writeFileSync(file, content);
    world.facts.damaged.delete(person);
  }
  promises.forget();
  return damaged.length === 0 ? undefined : "the damaged files are repaired";
}

export async function setFull(shop: Shop, full: Shop["full"]): Promise<string | undefined> {
  const { site, machine } = shop;
  const part = full ?? shop.full;
  if (part === undefined || (full !== undefined && shop.full !== undefined)) return undefined;
  shop.full = part;
  if (part === "store") await site.setStoreFull(full !== undefined);
  else {
    machine.isDiskFull = full !== undefined;
    await until(async () => {
      machine.runJobs();
      return (await site.areAllRefusing()).every((isRefusing) => isRefusing === machine.isDiskFull);
    });
  }
  shop.full = full;
  if (part === "store") shop.excuseRepeats();
  return full === undefined ? `the ${part} has space again` : `the ${part} is full`;
}

export const OPERATIONS_EVENTS: Events = {
  "channel outage": [
    2,
    ({ channels }, step) => {
      if (step.channel === "web") return undefined;
      const outage = chosen(["failing", "refusing", "losing a response"] as const, step)!;
      channels.outages.set(step.channel, outage);
      return `${step.channel} is ${outage}`;
    },
  ],
  "end of an outage": [
    2,
    ({ channels: { outages } }) => {
      const ended = [...outages.keys()].join(" and ");
      outages.clear();
      return ended === "" ? undefined : `${ended} works again`;
    },
  ],
  "hours pass": [
    2,
    ({ machine }) => {
      machine.skip(3 * HOUR_MS);
      return "3 hours pass";
    },
  ],
  retention: [2, skipDays],
  "clock change": [
    1,
    ({ machine }, { choice }) => {
      machine.skewMs = machine.skewMs === 0 ? (choice % 2 === 0 ? -HOUR_MS : HOUR_MS) : 0;
      return `the hub's clock is set to ${machine.skewMs / HOUR_MS} hours from the true time`;
    },
  ],
  backup: [2, backUp],
  restore: [2, restore],
  "damaged file": [1.5, damage],
  repair: [1, repair],
  "full disk": [1, (shop) => setFull(shop, "disk")],
  "full store": [1, (shop) => setFull(shop, "store")],
  "free space": [3, (shop) => setFull(shop, undefined)],
  flush: [
    1,
    async (shop) =>
      (await shop.call("POST /flush", undefined, { isTroubled: shop.world.hasDamage })).ok
        ? "the hub flushes"
        : undefined,
  ],
};
