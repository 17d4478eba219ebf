import type { Shop } from "./shop.ts";
import { chosen, type Event, type Events } from "./step.ts";
import { type Human, HUMANS, pathOf } from "./world.ts";

// These events are the actions of customers and their channels.

/** Returns a token for a visitor's page. */
async function signIn(shop: Shop, human: Human, person: string, verbs: string[]): Promise<string | undefined> {
  const request = { verbs, ttlSeconds: 7 * 86_400 };
  const { body } = await shop.call<{ token?: string }>(`POST ${pathOf(person)}/tokens`, request, {
    token: shop.site.tokens.app,
  });
  if (body.token !== undefined) shop.world.facts.tokens.push({ token: body.token, human, person });
  return body.token;
}

const write: Event = async (shop, { human, channel }) => {
  if (channel !== "web") {
    const webhook = shop.inbound.message(human, channel);
    await shop.inbound.deliver(webhook);
    return `${human} writes ${webhook.note!.mark} from ${channel}:${webhook.addresses.join(", ")}`;
  }
  const [note, person] = [shop.world.note({ human, channel }), `web:${human}`];
  const token = await signIn(shop, human, person, ["read", "post"]);
  const options = { token, isTroubled: shop.world.isTroubled(note), allows: shop.machine.skewMs === 0 ? [] : [401] };
  const message = { id: note.mark, text: note.mark };
  if ((await shop.call(`POST ${pathOf(person)}/messages`, message, options)).ok) note.state = "stored";
  return `${human} writes ${note.mark} in the web chat`;
};

const consent =
  (word: "STOP" | "START"): Event =>
  async ({ inbound }, { human, channel, choice }) => {
    if (channel === "web") return undefined;
    const isSwitch = channel === "whatsapp" && choice % 4 === 3;
    await inbound.deliver(
      isSwitch ? inbound.preference(human, word === "STOP") : inbound.message(human, channel, { word }),
    );
    return `${human} ${isSwitch ? "switches to" : "writes"} ${word} on ${channel}`;
  };

const changeNumber: Event = async ({ world, inbound }, { human, choice }) => {
  const phone = world.facts.phones[human];
  const [from, to] = [phone.number, world.newNumber(human)];
  phone.number = to;
  // A user id identifies the human even without a notice.
  if (phone.userId !== undefined && choice % 3 === 2) return `${human} changes from ${from} to ${to} without a notice`;
  const { userId } = phone;
  const ids = userId !== undefined && choice % 2 === 0 ? ([userId, world.newUserId()] as const) : undefined;
  phone.userId = ids?.[1] ?? userId;
  const notice = inbound.changeOfNumber(human, from, to, ids);
  if (choice % 3 !== 1) await inbound.deliver(notice);
  const withId = ids === undefined ? "" : ` with the user id ${ids[1]}`;
  return `${human} changes from ${from} to ${to}${withId}${choice % 3 === 1 ? ", and the notice is late" : ""}`;
};

const returnToNumber: Event = async ({ world, inbound }, step) => {
  const { human } = step;
  const phone = world.facts.phones[human];
  const former = Object.entries(world.facts.numbers).filter(
    ([number, { holders }]) => holders.at(-1) === human && number !== phone.number,
  );
  const [to, number] = chosen(former, step) ?? [];
  // The late notice of an earlier move would count as evidence that the number is free.
  const isPending = inbound.webhooks.some(({ left, state }) => left === to && ["late", "refused"].includes(state));
  if (to === undefined || number === undefined || isPending) return undefined;
  const from = phone.number;
  phone.number = to;
  number.evidence = "nothing";
  await inbound.deliver(inbound.changeOfNumber(human, from, to));
  return `${human} returns from ${from} to ${to}`;
};

/** A human gets a number that another has given up, if the hub has been told enough to tell the two apart. */
const recycleNumber: Event = async (shop, step) => {
  const { world, inbound } = shop;
  const { human, choice } = step;
  const phone = world.facts.phones[human];
  const free = Object.entries(world.facts.numbers).filter(
    ([number, { holders, evidence }]) =>
      world.reachedBy("whatsapp", number) === undefined &&
      !holders.includes(human) &&
      (evidence === "id" ? phone.userId !== undefined : evidence !== "nothing"),
  );
  const [to, number] = chosen(free, step) ?? [];
  if (to === undefined || number === undefined || shop.full !== undefined || world.hasDamage) return undefined;
  // A late event of the last holder would leave a history that nothing distinguishes from the next holder's.
  if (number.evidence === "unused") inbound.withdraw(to);
  const [from, hasNotice] = [phone.number, number.evidence !== "id" && choice % 4 < 2];
  const isInGroup = phone.userId !== undefined && choice % 3 === 0;
  phone.number = to;
  number.holders.push(human);
  number.evidence = "nothing";
  for (const each of HUMANS) {
    const refusal = world.facts.consents[`${each} whatsapp`];
    if (refusal !== undefined) refusal.addresses = refusal.addresses.filter((address) => address !== to);
  }
  const webhook = hasNotice
    ? inbound.changeOfNumber(human, from, to)
    : inbound.message(human, "whatsapp", { isInGroup });
  await inbound.deliver(webhook);
  return `${human} takes over ${to}, and ${hasNotice ? `WhatsApp reports the change from ${from}` : `writes ${webhook.note!.mark}${isInGroup ? " in the group" : ""}`}`;
};

const changeUserId: Event = async ({ world, inbound }, { human, choice }) => {
  const phone = world.facts.phones[human];
  if (phone.userId === undefined) return undefined;
  const notice = inbound.changeOfUserId(human, phone.userId, (phone.userId = world.newUserId()));
  if (choice % 2 === 0) await inbound.deliver(notice);
  return `${human} gets the user id ${phone.userId}${choice % 2 === 0 ? "" : ", and the notice is late"}`;
};

const redeliver =
  (...states: string[]): Event =>
  async ({ inbound }, step) => {
    // Telegram delivers in order, and repeats only what a poll has not confirmed.
    const candidates = inbound.webhooks.filter(
      ({ state, channel }) => states.includes(state) && channel !== "telegram",
    );
    const own = candidates.filter(({ human }) => human === step.human);
    const webhook = chosen(own.length > 0 ? own : candidates, step);
    if (webhook === undefined) return undefined;
    await inbound.deliver(webhook);
    const { human, channel, note, isRefusal, addresses } = webhook;
    const content =
      note?.mark ?? (isRefusal === undefined ? `change ${addresses.join(" ")}` : isRefusal ? "STOP" : "START");
    return `${channel} delivers ${human}'s ${content}${states.includes("confirmed") ? " again" : " late"}`;
  };

export const CUSTOMER_EVENTS: Events = {
  write: [6, write],
  "write in a group": [
    4,
    async ({ inbound, world }, { human, channel }) => {
      // Without a user id or a history, nothing would tell a member of a group from the next holder of their number.
      if (channel === "web" || (channel === "whatsapp" && world.facts.phones[human].userId === undefined))
        return undefined;
      const webhook = inbound.message(human, channel, { isInGroup: true });
      await inbound.deliver(webhook);
      return `${human} writes ${webhook.note!.mark} in the group on ${channel}`;
    },
  ],
  "write with a delay": [
    2,
    ({ inbound }, { human, channel, choice }) => {
      if (channel === "web" || channel === "telegram") return undefined;
      const word = ["", "", "START", "STOP"][choice % 4]!;
      return `${human} writes ${inbound.message(human, channel, { word }).note?.mark ?? word}, which ${channel} holds back`;
    },
  ],
  "opt out": [3, consent("STOP")],
  "opt in": [2, consent("START")],
  "change the number": [3, changeNumber],
  "change back to a number": [1, returnToNumber],
  "recycle a number": [4, recycleNumber],
  "change the user id": [1, changeUserId],
  "late webhook": [3, redeliver("late", "refused")],
  "repeated webhook": [3, redeliver("confirmed")],
  "get a token": [
    2,
    async (shop, step) => {
      const person = chosen(shop.world.historiesOf(step.human), step);
      if (person === undefined) return undefined;
      await signIn(shop, step.human, person, ["read", "write"]);
      return `${step.human} gets a token for ${person}`;
    },
  ],
  "read with a token": [
    2,
    async (shop) => {
      const { tokens, damaged } = shop.world.facts;
      for (const { token, human, person } of tokens) {
        const options = { token, allows: [401, 403], isTroubled: damaged.has(person) };
        const { bytes } = await shop.call(`GET ${pathOf(person)}/messages?limit=1000&linked=true`, undefined, options);
        shop.promises.checkShownTo(human, "a person's token", String(bytes));
      }
      return tokens.length === 0 ? undefined : "everybody reads with their tokens";
    },
  ],
};
