import type { EndpointEvent } from "../../../hub/delivery/schema.ts";
import type { TurnPage } from "../../../hub/delivery/turn-schema.ts";
import type { Message, PersonInfo, PersonPatch } from "../../../hub/history/model/schema.ts";
import type { MockRequest, MockResponse } from "../channels/mock.ts";
import { MockService } from "../channels/webhook-mock.ts";
import { isApology } from "./bot-events.ts";
import { CUSTOMER_EVENTS } from "./customer-events.ts";
import type { Shop } from "./shop.ts";
import { chosen, type Event, type Events } from "./step.ts";
import { channelOf, hasNoTenant, type Hold, pathOf, Violation } from "./world.ts";

// These events pass customers between the bot and the staff, and `Staff` checks the promises about that.

const COLLEAGUES = ["Maria", "Tom"];
const FALLBACK = "Sorry, a colleague will answer";
const GREETING = "Thank you for writing";
const OWNERS_REPLY = "This is the owner";
/** A conversation in which no customer writes. */
const NOTES = "tools";
const ORDERS = "orders";
const TURN_WAIT_MS = 30;
/** A channel greets a customer who has not written for a while. */
const GREETING_PAUSE_MS = 6 * 60_000;
const UNHELD: Hold = { by: "bot", doneAt: 0, told: [] };

const summaryOf = (type: string, { heldBy, reason }: Pick<Hold, "heldBy" | "reason">) =>
  [type, heldBy ?? "nobody", reason ?? "none"].join(" ");
const countOf = (list: readonly string[], item: string) => list.filter((each) => each === item).length;

/** The staff's help desk, which asks for handovers, and another application, which does not. */
export class HelpDesk extends MockService {
  isDown = false;
  onEvent: (request: MockRequest) => void = () => undefined;

  protected override handle(request: MockRequest): MockResponse {
    if (!this.isDown) this.onEvent(request);
    return { status: this.isDown ? 503 : 204 };
  }
}

/** Knows who must hold each history, and what the help desk must be told. A history is identified by its id. */
export class Staff {
  /** It is false for a seed without staff. */
  isOffered = false;
  readonly #shop: Shop;
  /** The id of each history when it was last listed, by name. */
  #ids = new Map<string, string>();
  /** The body of each event that has arrived, by its `webhook-id`. */
  readonly #bodies = new Map<string, string>();
  /** The events of each history that have happened and that have arrived. A restore takes back neither. */
  readonly #happened = new Map<string, string[]>();
  readonly #arrived = new Map<string, string[]>();
  /** The place of each history's latest event since the last restore. */
  readonly #places = new Map<string, number>();
  readonly #erasedAt = new Map<string, number>();
  #erasures = 0;
  #seen: Violation | undefined;

  constructor(shop: Shop) {
    this.#shop = shop;
  }

  async subscribe(): Promise<void> {
    const { site, channels } = this.#shop;
    const { url, secret } = channels.helpDesk;
    channels.helpDesk.onEvent = (request) => (this.#seen ??= this.#receive(request));
    const types = ["person.handover", "person.handback", "message.received"];
    await site.call("PUT /endpoints/desk", { url: `${url}/desk`, secret, types });
    this.isOffered = true;
    await site.call("PUT /endpoints/other", { url: `${url}/other`, secret, conversations: ["none"] });
  }

  holdOf(person: string): Hold {
    return this.#shop.world.facts.holds[this.#ids.get(person) ?? ""] ?? UNHELD;
  }

  /** Updates the world with a patch that the hub has applied. */
  apply({ name, historyId = "", changed }: PersonInfo, patch: PersonPatch): void {
    this.#ids.set(name, historyId);
    const old = this.holdOf(name);
    const by = patch.handledBy ?? "bot";
    const hold: Hold = {
      by,
      doneAt: patch.done === true ? changed : old.doneAt,
      doneIn: old.doneIn,
      told: [...old.told],
    };
    if (by === "human") {
      hold.heldBy = patch.heldBy === null ? undefined : (patch.heldBy ?? old.heldBy);
      if (patch.done !== true) hold.askedAt = old.by === "human" ? old.askedAt : patch.reason && changed;
      hold.reason = old.by === "human" ? old.reason : (patch.reason ?? (patch.heldBy ? undefined : "requested"));
    }
    if (by !== old.by || hold.heldBy !== old.heldBy) {
      const summary = summaryOf(by === "human" ? "person.handover" : "person.handback", hold);
      hold.told.push(summary);
      this.#happened.set(historyId, [...(this.#happened.get(historyId) ?? []), summary]);
    }
    this.#shop.world.facts.holds[historyId] = hold;
  }

  finishOne({ name, historyId = "", changed }: PersonInfo, conversation: string): void {
    const old = this.holdOf(name);
    this.#shop.world.facts.holds[historyId] = { ...old, doneIn: { ...old.doneIn, [conversation]: changed } };
  }

  /** Updates the world with the removal of an agent, whose customers stay with the staff. */
  release(agent: string): void {
    for (const [name, historyId] of this.#ids)
      if (this.holdOf(name).heldBy === agent)
        this.apply({ name, historyId, changed: 0 }, { handledBy: "human", heldBy: null });
  }

  checkTurn(person: string): void {
    if (this.holdOf(person).by === "human") throw new Violation("staff", "a held person gets a bot's turn", person);
  }

  /** Returns what the hub may still put right. */
  async observe(people: readonly PersonInfo[], messagesOf: (name: string) => readonly Message[] | undefined) {
    const { world, counts, channels, full } = this.#shop;
    if (this.#seen !== undefined) throw this.#seen;
    if (!this.isOffered) return undefined;
    const ids = new Map(people.map(({ name, historyId = "" }) => [name, historyId]));
    if (this.#erasures !== (this.#erasures = counts["erase"] ?? 0))
      for (const [name, id] of this.#ids) if (ids.get(name) !== id) this.#erasedAt.set(id, world.step);
    this.#ids = ids;
    for (const [id, arrived] of this.#arrived) {
      const extra = arrived.find((each) => countOf(arrived, each) > countOf(this.#happened.get(id) ?? [], each));
      if (extra !== undefined) throw new Violation("staff", "an event reports what has not happened", extra);
    }
    for (const info of people.filter(({ name }) => !world.facts.damaged.has(name))) {
      const hold = this.holdOf(info.name);
      const [actual, expected] = [
        summaryOf(info.handledBy ?? "", { heldBy: info.heldBy, reason: info.handoverReason }),
        summaryOf(hold.by, hold),
      ];
      if (actual !== expected)
        return new Violation("staff", "the wrong one holds a person", `${info.name}: ${actual}, expected ${expected}`);
      const arrived = this.#arrived.get(info.historyId ?? "") ?? [];
      const untold = hold.told.find((each) => countOf(hold.told, each) > countOf(arrived, each));
      if (untold !== undefined && !channels.helpDesk.isDown && full === undefined)
        return new Violation("staff", "a handover is not told", `${info.name}: ${untold}`);
      const messages = messagesOf(info.name) ?? [];
      const conversations = new Set(messages.filter(isQuestion).map(({ conversation }) => conversation));
      for (const conversation of conversations.size > 0 ? conversations : [undefined]) {
        const waits = mustWait(messages, conversation, hold);
        const isListed =
          conversations.size > 1 ? waitsOf(info).includes(conversation) : info.waitingSince !== undefined;
        const rule = waits ? "an unanswered person does not wait" : "a person waits in vain";
        if (waits === !isListed) return new Violation("staff", rule, `${info.name} in ${conversation}`);
      }
    }
    const needy = people.filter(({ handledBy, waitingSince }) => handledBy === "human" && waitingSince !== undefined);
    if (world.hasDamage || Object.keys(world.facts.holds).length === 0) return undefined;
    const { body } = await this.#shop.call<{ items: PersonInfo[] }>(
      "GET /people?handledBy=human&waiting=true&limit=1000",
    );
    const { length } = body.items.filter(hasNoTenant);
    return length === needy.length ? undefined : new Violation("staff", "the count is wrong", String(length));
  }

  #receive({ path, headers, fields, body }: MockRequest): Violation | undefined {
    const { world, counts } = this.#shop;
    const [{ type, data }, id] = [fields as EndpointEvent, String(headers["webhook-id"])];
    const historyId = id.split("_")[1]!;
    if (path !== "/desk") return new Violation("staff", "an endpoint gets an event that it has not asked for", type);
    if (!("id" in data)) {
      if ((this.#erasedAt.get(historyId) ?? Infinity) < world.step)
        return new Violation("removal", "an erased person's handover is told", data.person);
      if ((this.#bodies.get(id) ?? String(body)) !== String(body))
        return new Violation("staff", "two handovers have one id", id);
    }
    if (this.#bodies.has(id)) return undefined;
    this.#bodies.set(id, String(body));
    if (!("id" in data)) this.#arrived.set(historyId, [...(this.#arrived.get(historyId) ?? []), summaryOf(type, data)]);
    const [lane, place] = [`${historyId} ${counts["restore"]}`, data.changed + ("id" in data ? 0 : 0.5)];
    const isLate = place < (this.#places.get(lane) ?? 0);
    this.#places.set(lane, place);
    return isLate ? new Violation("staff", "a handover is out of order with the messages", id) : undefined;
  }
}

const isQuestion = ({ direction, role, group, copied }: Message): boolean =>
  direction === "in" || (!direction && role === "user" && !group && !copied);

const waitsOf = ({ waitingSince, conversation, waitingIn }: PersonInfo): (string | undefined)[] =>
  waitingIn ?? (waitingSince === undefined ? [] : [conversation]);

/** Returns whether a conversation must count as waiting, or undefined if the hub may decide. The newest message is first. */
function mustWait(messages: readonly Message[], name: string | undefined, hold: Hold): boolean | undefined {
  const { by, askedAt, doneIn = {} } = hold;
  const doneAt = Math.max(hold.doneAt, doneIn[name ?? ""] ?? 0);
  const question = messages.find((each) => isQuestion(each) && each.conversation === name);
  const position = question?.position ?? 0;
  const texts = messages.filter(
    ({ direction, role, campaign, sendAt, text, conversation, status, transactional }) =>
      (direction === "out" || role === "assistant") &&
      status !== "interrupted" &&
      (campaign ?? sendAt ?? transactional) === undefined &&
      text !== GREETING &&
      conversation === (name ?? conversation) &&
      conversation !== NOTES,
  );
  const replies = texts.filter((each) => !isApology(each));
  // A bot that gives up makes its person wait, whatever it has said before.
  if (texts[0] !== undefined && isApology(texts[0]) && texts[0].position > doneAt) return true;
  const isByHuman = ({ sender, text }: Message) => sender !== undefined || text === OWNERS_REPLY;
  if (replies.some(({ status, changed }) => status === "failed" && changed > doneAt && doneAt > 0)) return undefined;
  const isAsked =
    askedAt !== undefined &&
    !replies.some((each) => each.position > askedAt && each.status !== "failed" && isByHuman(each));
  if (position <= doneAt) return isAsked ? undefined : false;
  const answers = replies.filter((each) => each.position > position && each.status !== "failed");
  if (answers.some((each) => by === "bot" || isByHuman(each))) return isAsked ? undefined : false;
  // A handover does not reopen an earlier conversation that a bot has answered.
  const isAmongOthers = messages.some((each) => isQuestion(each) && each.conversation !== name);
  if (isAmongOthers && answers.length > 0) return undefined;
  return question?.text !== undefined && answers.every(({ id }) => id.startsWith("re_")) ? true : undefined;
}

/** @param patchOf - gets the person as the caller has last seen them */
const change =
  (story: string, patchOf: (choice: number, seen: PersonInfo) => PersonPatch): Event =>
  async (shop, step) => {
    const { world, site, staff } = shop;
    const own = world.historiesOf(step.human, step.channel);
    const person = chosen(own.length > 0 ? own : world.historiesOf(step.human), step);
    if (person === undefined || world.facts.damaged.has(person)) return undefined;
    // The kill is meant for the patch.
    const { killAfterMs } = site;
    site.killAfterMs = undefined;
    const patch = patchOf(step.choice, (await shop.call<PersonInfo>(`GET ${pathOf(person)}`)).body);
    site.killAfterMs = killAfterMs;
    const { ok, body } = await shop.call<PersonInfo>(`PATCH ${pathOf(person)}`, patch, { token: site.tokens.crm });
    if (ok) staff.apply(body, patch);
    // The journal has taken the patch, and only then has the store been full.
    else if (JSON.stringify(body).includes("did not confirm who handles"))
      staff.apply((await shop.call<PersonInfo>(`GET ${pathOf(person)}`)).body, patch);
    return `${story} ${person} with ${JSON.stringify(patch)}${ok ? "" : ", which is refused"}`;
  };

/** A colleague presses the button on a page that lacks the customer's latest message. */
const finishUnseen: Event = async (shop, step) => {
  const { world } = shop;
  const notes = world.notesOf(step.human).filter((note) => note.place !== undefined && !world.isTroubled(note));
  const { person, id } =
    notes.findLast(({ outgoing, isForged, place }) => !outgoing && !isForged && !place!.id.startsWith("re_"))?.place ??
    {};
  if (person === undefined || world.facts.damaged.has(person)) return undefined;
  const { ok, body } = await shop.call<Message>(`GET ${pathOf(person)}/messages/${id}`, undefined, { allows: [404] });
  if (!ok || body.role !== "user") return undefined;
  const patch = { done: true, seen: body.position - 1 };
  if ((await shop.call(`PATCH ${pathOf(person)}`, patch, { allows: [412] })).ok)
    throw new Violation("staff", "an unseen message is marked as done", person);
  return `a colleague tries to finish ${person} without having seen ${id}`;
};

const reply: Event = async (shop, { human, channel, choice }) => {
  const { world } = shop;
  const [person] = world.historiesOf(human, channel);
  if (person === undefined || channel === "whatsapp" || world.facts.damaged.has(person)) return undefined;
  const outgoing = channel === "web" ? {} : { outgoing: { dueMs: Date.now(), shown: 0 } };
  const note = world.note({ human, channel, ...outgoing });
  const message = { id: note.mark, text: note.mark, sender: COLLEAGUES[choice % 2] };
  const { ok } = await (channel === "web"
    ? shop.call(`POST ${pathOf(person)}/messages`, { ...message, role: "assistant" })
    : shop.call("POST /messages", { ...message, account: channel, to: world.addressOf(human, channel) }));
  if (ok) note.state = "stored";
  return `${message.sender} answers ${person} with ${note.mark}`;
};

/** The shop's WhatsApp app sends a text, either by itself right after a customer's message, or typed by the owner. */
const echo =
  (isAutomatic: boolean): Event =>
  async (shop, step) => {
    const { world, channels, inbound, machine } = shop;
    const where = { human: step.human, channel: "whatsapp", isInGroup: false } as const;
    if (shop.full !== undefined || world.isTroubled(where)) return undefined;
    if (isAutomatic) machine.skip(GREETING_PAUSE_MS);
    const timestamp = String(Math.floor(machine.channelMs / 1000));
    const story = isAutomatic ? await CUSTOMER_EVENTS["write"]![1](shop, { ...step, ...where }) : undefined;
    const { number: to, userId } = world.facts.phones[step.human];
    const text = { body: isAutomatic ? GREETING : OWNERS_REPLY };
    const time = isAutomatic ? String(Math.floor(inbound.webhooks.at(-1)!.timeMs / 1000)) : timestamp;
    const item = { id: `wamid.echo${world.step}`, to, to_user_id: userId, timestamp: time, type: "text", text };
    const { headers, body } = channels.whatsapp.hook(
      channels.whatsapp.delivery({ message_echoes: [item] }, "smb_message_echoes"),
    );
    inbound.touch(to);
    await shop.call("POST /hooks/whatsapp", body, { headers });
    return isAutomatic ? `${story}, and the shop's app greets them at once` : `the owner answers ${to} from the app`;
  };

const shippingNotice: Event = async (shop, step) => {
  const [{ world }, { human }] = [shop, step];
  const person = chosen(
    world.historiesOf(human).filter((each) => channelOf(each) !== "web"),
    step,
  );
  if (person === undefined || world.facts.damaged.has(person)) return undefined;
  const channel = channelOf(person);
  const note = world.note({ human, channel, outgoing: { dueMs: Date.now(), shown: 0 } });
  const address = world.addressOf(human, channel);
  const to = (channel === "whatsapp" ? "+" : "") + address;
  shop.inbound.touch(address);
  const sender = step.choice % 2 === 0 ? "Shipping" : undefined;
  const message = { account: channel, to, id: note.mark, text: note.mark, sender, transactional: true };
  if ((await shop.call("POST /messages", message, { isTroubled: world.isTroubled(note) })).ok) note.state = "stored";
  return `the order system sends the notice ${note.mark} to ${person}`;
};

/** A customer also writes in a second web chat, or a colleague answers or finishes one of their conversations. */
const inSeveral =
  (action: "write" | "answer" | "finish"): Event =>
  async (shop, step) => {
    const { world, site, staff } = shop;
    const person = chosen(world.historiesOf(step.human), step);
    if (person === undefined || world.facts.damaged.has(person) || shop.full !== undefined) return undefined;
    if (shop.machine.skewMs !== 0) return undefined;
    const path = pathOf(person);
    const { ok, body: info } = await shop.call<PersonInfo>(`GET ${path}`, undefined, { allows: [404] });
    if (!ok) return undefined;
    if (action === "write") {
      const { token } = (await shop.call<{ token: string }>(`POST ${path}/tokens`, { verbs: ["post"] })).body;
      await shop.call(`POST ${path}/messages`, { conversation: ORDERS, text: "And my order?" }, { token });
    } else if (action === "answer")
      await shop.call(`POST ${path}/messages`, {
        conversation: ORDERS,
        role: "assistant",
        sender: "Tom",
        text: "Sent",
      });
    else {
      const conversation = chosen(waitsOf(info), step);
      if (conversation === undefined) return undefined;
      const patch = { done: true, conversation, seen: info.changed };
      const done = await shop.call<PersonInfo>(`PATCH ${path}`, patch, { token: site.tokens.crm });
      if (!done.ok) return undefined;
      if (waitsOf(info).length > 1) staff.finishOne(done.body, conversation);
      else staff.apply(done.body, patch);
      return `a colleague finishes ${conversation} of ${person}, who waits in ${waitsOf(info).join(" and ")}`;
    }
    return `${action === "write" ? `${person} writes` : `Tom answers ${person}`} in the conversation ${ORDERS}`;
  };

const noteElsewhere: Event = async (shop, step) => {
  const person = chosen(shop.world.historiesOf(step.human), step);
  if (person === undefined || shop.world.facts.damaged.has(person)) return undefined;
  const sender = step.choice % 3 === 0 ? undefined : COLLEAGUES[step.choice % 2];
  await shop.call(`POST ${pathOf(person)}/messages`, { conversation: NOTES, role: "assistant", sender, text: "Done" });
  return `${sender ?? "a bot"} writes into the conversation ${NOTES} of ${person}`;
};

/**
 * A customer writes, and a bot fails their turn for good. If the hub is killed then, it must hand the person over, or
 * offer the turn again. The bot has an endpoint for this step only, because its rules outlast its requests.
 */
const failTurn: Event = async (shop, step) => {
  const { world, site, staff, promises } = shop;
  if (shop.full !== undefined || world.hasDamage) return undefined;
  const fallbackText = `${FALLBACK} (${world.step})`;
  const terms = { waitMs: TURN_WAIT_MS, quietMs: 0, attempts: 1, silenceMs: 1, handOver: true, fallbackText };
  const failNext = async (): Promise<void> => {
    const { body } = await shop.call<TurnPage>("POST /endpoints/failing/next", terms);
    for (const { lease, person } of body.items) {
      staff.checkTurn(person);
      await shop.call("POST /endpoints/failing/fail", { lease, problem: "The model is down" });
    }
  };
  await shop.call("PUT /endpoints/failing", { pull: true });
  const story = await CUSTOMER_EVENTS["write"]![1](shop, step);
  await promises.check();
  const person = world.notesOf(step.human).at(-1)?.place?.person;
  const isKilled = step.choice % 3 === 0;
  await failNext();
  if (isKilled) {
    shop.excuseRepeats();
    await site.kill();
    promises.forget();
    shop.count("kill after a failed turn");
  }
  for (const endMs = performance.now() + shop.waitMs; person !== undefined && staff.holdOf(person).by === "bot";) {
    const { body: info } = await shop.call<PersonInfo>(`GET ${pathOf(person)}`);
    const { body } = await shop.call<{ items: Message[] }>(`GET ${pathOf(person)}/messages`);
    const texts = body.items.filter(({ text }) => text === fallbackText).length;
    if (texts > 1) throw new Violation("consent", "a fixed text is sent twice", person);
    const lack = texts === 0 ? "gets no fixed text" : "is not handed over";
    if (info.handledBy === "human" && texts === 1) staff.apply(info, { handledBy: "human", reason: "failed" });
    else if (performance.now() > endMs) throw new Violation("staff", `the person of a failed turn ${lack}`, person);
    else await failNext();
  }
  await shop.call("DELETE /endpoints/failing");
  return `${story}, and a bot fails every turn${isKilled ? ", after which the hub is killed" : ""}`;
};

export const STAFF_EVENTS: Events = {
  "hand over": [2, change("a bot hands over", () => ({ handledBy: "human" }))],
  "take over": [
    3,
    change("a colleague takes", (choice) => ({ handledBy: "human", heldBy: COLLEAGUES[(choice >> 1) % 2]! })),
  ],
  "hand back": [2, change("a colleague hands back", () => ({ handledBy: "bot" }))],
  done: [3, change("a colleague finishes", (_, { changed }) => ({ done: true, seen: changed }))],
  "done too early": [1, finishUnseen],
  "colleague's reply": [2, reply],
  "instant reply": [2, echo(true)],
  "owner's reply": [1, echo(false)],
  "shipping notice": [3, shippingNotice],
  "note elsewhere": [2, noteElsewhere],
  "second conversation": [5, inSeveral("write")],
  "reply in the second conversation": [1, inSeveral("answer")],
  "finish a conversation": [3, inSeveral("finish")],
  "failed turn": [4, failTurn],
  "help desk outage": [
    1.5,
    ({ channels: { helpDesk } }) => {
      helpDesk.isDown = !helpDesk.isDown;
      return `the help desk is ${helpDesk.isDown ? "down" : "back"}`;
    },
  ],
};
