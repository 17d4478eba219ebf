import { setTimeout as sleep } from "node:timers/promises";
import type { Turn } from "../../../hub/client/index.ts";
import { longTextOf } from "./promises.ts";
import { checkNoNote } from "./private-notes.ts";
import type { Shop } from "./shop.ts";
import { chosen, type Event, type Events, type Step } from "./step.ts";
import { channelOf, type Human, HUMANS, isGroupChat, isRemoved, type Note, pathOf, Violation } from "./world.ts";

// These events send messages, and control campaigns and the bot.

const SCHEDULE_MS = 2 * 3_600_000;
const CAMPAIGNS = ["spring", "summer"];
/** A bot stops waiting after this time. No check depends on whether it has got a turn. */
const TURN_WAIT_MS = 150;
/** A long message gets this long to reach the part at which its hub is killed. */
const PARTS_WAIT_MS = 300;

/** Returns an address from the shop's records. A number may be outdated, but nobody else has taken it over. */
function addressFor({ world }: Shop, human: Human, step: Step): string {
  if (step.channel !== "whatsapp") return world.addressOf(human, step.channel);
  const numbers = Object.entries(world.facts.numbers).filter(([, { holders }]) => holders.at(-1) === human);
  return chosen(numbers, { ...step, choice: step.choice >> 2 })![0];
}

async function send(
  shop: Shop,
  step: Step,
  humans: readonly Human[],
  fields: { campaign?: string; isLong?: boolean; inMs?: number },
) {
  const { world, site, inbound } = shop;
  const [{ channel }, { campaign, isLong = false, inMs = 0 }] = [step, fields];
  if (channel === "web") return undefined;
  const dueMs = Date.now() + inMs;
  const notes = humans.map((human) =>
    world.note({ human, channel, outgoing: { dueMs: dueMs + 1000 * Math.sign(inMs), campaign, shown: 0 } }),
  );
  const addresses = humans.map((human) => addressFor(shop, human, step));
  const messages = notes.map((note, at) => ({
    account: channel,
    to: (channel === "whatsapp" ? "+" : "") + addresses[at]!,
    id: note.mark,
    text: note.mark + (isLong ? longTextOf(note) : ""),
    campaign,
    ...(isLong && { split: true }),
    ...(inMs > 0 && { sendAt: new Date(dueMs).toISOString() }),
  }));
  for (const address of addresses) inbound.touch(address);
  const isCancelled = world.facts.campaigns[campaign ?? ""] === "cancelled";
  const options = {
    token: step.choice % 2 === 0 ? site.tokens.app : site.tokens.sender,
    allows: isCancelled ? [412] : [],
  };
  if (site.killAfterMs !== undefined) shop.excuseRepeats();
  const { ok } = await shop.call(
    "POST /messages",
    { messages },
    { ...options, isTroubled: notes.some((note) => world.isTroubled(note)) },
  );
  for (const note of ok ? notes : []) note.state = "stored";
  if (ok && campaign !== undefined) world.facts.campaigns[campaign] ??= "active";
  const what = campaign === undefined ? (isLong ? "the long message" : "the message") : `the campaign ${campaign} with`;
  const listed = notes.map(({ mark }, at) => `${mark} to ${channel}:${addresses[at]}`).join(", ");
  return `the shop ${inMs > 0 ? "schedules" : "sends"} ${what} ${listed}${ok ? "" : ", which is refused"}`;
}

/** Half of the long messages are interrupted by a kill between two of their parts. */
const sendLong: Event = async (shop, step) => {
  const story = await send(shop, step, [step.human], { isLong: true });
  if (story === undefined || step.choice % 4 < 2 || shop.full !== undefined) return story;
  const { outgoing } = shop.world.notesOf(step.human).at(-1)!;
  const endMs = performance.now() + PARTS_WAIT_MS;
  while ((outgoing!.partAt ?? 0) <= step.choice % 40)
    if (performance.now() < endMs) await sleep(1);
    else return story;
  shop.excuseRepeats();
  await shop.site.kill();
  shop.promises.forget();
  shop.count("kill between parts");
  return `${story}, and the hub is killed between its parts`;
};

const waitingOf = ({ world }: Shop, human: Human): Note[] =>
  world
    .notesOf(human)
    .filter((note) => note.outgoing?.status === "accepted" && note.place !== undefined && !isRemoved(note));

const cancel: Event = async (shop, step) => {
  const note = chosen(waitingOf(shop, step.human), step);
  if (note === undefined) return undefined;
  const line = `POST ${pathOf(note.place!.person)}/messages/${note.place!.id}/cancel`;
  const { ok } = await shop.call(
    line,
    {},
    { token: shop.site.tokens.app, allows: [412], isTroubled: shop.world.isTroubled(note) },
  );
  note.outgoing!.isCancelled ||= ok;
  return `the shop cancels ${note.mark}${ok ? "" : ", which is refused"}`;
};

/** The hub removes a finished campaign after 30 days, so the names change whenever weeks have passed. */
const seasonOf = ({ counts }: Shop): string => `-${counts["retention"] ?? 0}`;
const forCampaign = (shop: Shop, name: string) => ({ allows: name.endsWith(seasonOf(shop)) ? [] : [404] });

export async function setCampaign(shop: Shop, name: string, action: "pause" | "resume" | "cancel"): Promise<boolean> {
  const { campaigns } = shop.world.facts;
  const old = campaigns[name];
  if (old === undefined || old === "cancelled") return false;
  if (action === "resume") campaigns[name] = "active";
  const { ok } = await shop.call(`POST /campaigns/${name}/${action}`, {}, forCampaign(shop, name));
  campaigns[name] = ok ? ({ pause: "paused", resume: "active", cancel: "cancelled" } as const)[action] : old;
  return ok;
}

const control =
  (action: "pause" | "resume" | "cancel"): Event =>
  async (shop, step) => {
    const name = chosen(Object.keys(shop.world.facts.campaigns), step) ?? "";
    return (await setCampaign(shop, name, action)) ? `the shop ${action}s the campaign ${name}` : undefined;
  };

async function retryCampaign(shop: Shop, name: string, request: object): Promise<void> {
  for (const { outgoing } of shop.world.notes.values())
    if (outgoing?.campaign === name && outgoing.status === "failed") outgoing.mayRepeat = true;
  // A list of messages fails for a damaged file, unless the caller accepts a partial result.
  const query = shop.world.hasDamage ? "?partial=true" : "";
  const { bytes } = await shop.call(`GET /campaigns/${name}/failed${query}`, undefined, forCampaign(shop, name));
  shop.promises.checkNoneRemoved("the list of failed messages", shop.world.notesIn(String(bytes)));
  await shop.call(`POST /campaigns/${name}/retry`, request, forCampaign(shop, name));
}

const retry: Event = async (shop, step) => {
  const { campaigns } = shop.world.facts;
  const name = chosen(Object.keys(campaigns), step);
  if (name === undefined || campaigns[name] === "cancelled") return undefined;
  await retryCampaign(shop, name, step.choice % 2 === 0 ? {} : { reasons: ["opted_out", "expired"] });
  return `the shop retries the campaign ${name}`;
};

/** A caller who may not send edits a sent offer, before or after a receipt fails it. The shop then retries it. */
const forgeOffer: Event = async (shop, step) => {
  const { world, site, channels } = shop;
  const isOffer = (note: Note) =>
    note.outgoing?.status === "sent" && world.facts.campaigns[note.outgoing.campaign ?? ""] === "active";
  const offers = world.notesOf(step.human, "sms").filter((note) => note.state === "stored" && isOffer(note));
  const target = chosen(offers, step);
  if (target?.place === undefined || shop.full !== undefined || world.isTroubled(target)) return undefined;
  const [{ campaign = "" }, { person, id }] = [target.outgoing!, target.place];
  const { mark } = world.note({ human: step.human, channel: "sms", isForged: true });
  const path = `${pathOf(person)}/messages/${id}`;
  const edit = () => shop.call(`PATCH ${path}`, { text: `${id} ${mark}` }, { token: site.tokens.crm, allows: [403] });
  const { headers, body } = channels.sms.hook({ receipts: [{ to: step.human, id, status: "failed" }] });
  const fail = () => shop.call("POST /hooks/sms", body, { headers });
  for (const action of step.choice % 2 === 0 ? [edit, fail] : [fail, edit]) await action();
  target.outgoing!.status = "failed";
  await retryCampaign(shop, campaign, {});
  const { status, text } = (await shop.call<{ status: string; text: string }>(`GET ${path}`)).body;
  if (status !== "failed" && text.includes(mark))
    throw new Violation("consent", "the text of a caller who may not send is retried", mark);
  await shop.call(`PATCH ${path}`, { text: id });
  shop.count("edit of a failed offer");
  return `the CRM tries to put ${mark} into ${id}, which a receipt fails and the shop retries`;
};

/** A caller who may not send tries to choose the text that a channel gets. */
const forge: Event = async (shop, step) => {
  const { world, site } = shop;
  const { human, choice } = step;
  const target = chosen(waitingOf(shop, human), step);
  if (target === undefined) return forgeOffer(shop, step);
  const { channel, place } = target;
  const { mark } = world.note({ human, channel, isForged: true });
  const own = world.facts.tokens.findLast(({ person }) => person === place!.person)?.token;
  const callers = [
    ["the CRM", site.tokens.crm],
    ["the bot", site.tokens.bot],
    ...(own === undefined ? [] : [[human, own]]),
  ];
  const [caller, token] = callers[(choice >> 2) % callers.length]!;
  const options = { token, allows: [400, 401, 403, 412], isTroubled: world.isTroubled(target) };
  await shop.call("POST /messages", { account: channel, to: world.addressOf(human, channel), text: mark }, options);
  // The original mark stays, so that the checks still find the message.
  await shop.call(`PATCH ${pathOf(place!.person)}/messages/${place!.id}`, { text: `${target.mark} ${mark}` }, options);
  return `${caller} tries to send ${mark}, and to put it into ${target.mark}`;
};

/** A healthy bot takes one turn with the client of the hub under test. No earlier attempt may count as its failure. */
const answer: Event = async (shop) => {
  const { world, site, promises } = shop;
  const client = await site.product.connect({ url: site.url, token: site.tokens.bot });
  const stopping = new AbortController();
  const ended = Promise.withResolvers<string | undefined>();
  const handle = async (turn: Turn) => {
    const { person, text, messages } = turn;
    shop.staff.checkTurn(person);
    if (turn.attempt > 1) throw new Violation("delivery", "an attempt of a healthy bot is counted", person);
    const human = world.notesIn(text)[0]?.human;
    if (human === undefined || isGroupChat(person)) return "the bot skips a turn";
    const context = JSON.stringify([messages, await turn.modelMessages()]);
    promises.checkShownTo(human, "a turn", context);
    checkNoNote("a model's context", context);
    const channel = channelOf(person);
    const note = world.note({
      human,
      channel,
      ...(channel !== "web" && { outgoing: { dueMs: Date.now(), shown: 0 } }),
    });
    if ((await turn.reply(note.mark))?.text === note.mark) note.state = "stored";
    return `the bot answers ${person} with ${note.mark}`;
  };
  const turns: Turn[] = [];
  const receiving = client.receive(
    "bot",
    async (turn) => {
      turns.push(turn);
      stopping.abort();
      const handled = handle(turn);
      handled.then(ended.resolve, (error: unknown) =>
        error instanceof Violation
          ? ended.reject(error)
          : ended.resolve(`the bot's reply to ${turn.person} is refused`),
      );
      await handled;
    },
    { signal: stopping.signal, quietMs: 0, concurrency: 1, onError: () => undefined },
  );
  const { body } = await site.call<{ waiting: number }>("GET /endpoints/bot");
  const idle = sleep(body.waiting > 0 ? TURN_WAIT_MS : 0).then(() => (turns.length > 0 ? ended.promise : undefined));
  idle.catch(() => undefined);
  try {
    await Promise.race([ended.promise, idle]);
  } finally {
    stopping.abort();
    await receiving;
    await client.close();
  }
  const result = turns.length > 0 ? await ended.promise : undefined;
  const { items = [] } = (await site.call<{ items?: { problem: string }[] }>("GET /endpoints/bot/failed")).body;
  // The bot runs only during its steps, so turns expire when hours pass.
  if (items.some(({ problem }) => !problem.startsWith("No worker")))
    throw new Violation("delivery", "the turn of a healthy bot is set aside", result ?? "");
  return result;
};

export const SENDING_EVENTS: Events = {
  send: [4, (shop, step) => send(shop, step, [step.human], {})],
  "send a long message": [1, sendLong],
  schedule: [3, (shop, step) => send(shop, step, [step.human], { inMs: SCHEDULE_MS })],
  campaign: [
    5,
    (shop, step) => {
      const humans = step.choice % 3 === 0 ? HUMANS : [step.human];
      return send(shop, step, humans, {
        campaign: chosen(CAMPAIGNS, step)! + seasonOf(shop),
        inMs: step.choice % 5 === 4 ? SCHEDULE_MS : 0,
      });
    },
  ],
  "cancel a message": [2, cancel],
  "pause a campaign": [2, control("pause")],
  "resume a campaign": [2, control("resume")],
  "cancel a campaign": [2, control("cancel")],
  "retry a campaign": [1, retry],
  "send with a weak token": [2, forge],
  "bot's turn": [3, answer],
};
