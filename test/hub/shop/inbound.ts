import type { Shop } from "./shop.ts";
import { GROUPS, type Human, isRemoved, type Messenger, type Note } from "./world.ts";

/** An event that a channel delivers until the hub confirms it, and sometimes once more. */
export interface Webhook {
  readonly channel: Messenger;
  readonly human: Human;
  readonly json: object;
  readonly timeMs: number;
  /** The addresses of the human that it names. */
  readonly addresses: readonly string[];
  readonly note?: Note | undefined;
  readonly isRefusal?: boolean | undefined;
  /** The number that the human has given up. */
  readonly left?: string;
  /** The hub may take it for the repeat of an erased message. */
  mayBeDropped?: boolean;
  /** `late` waits for a step that delivers it, and `void` is never delivered. */
  state: "late" | "refused" | "polled" | "confirmed" | "void";
}

/** Creates the events of channels and delivers them. It updates the world with those that the hub confirms. */
export class Inbound {
  readonly webhooks: Webhook[] = [];
  readonly #shop: Shop;

  constructor(shop: Shop) {
    this.#shop = shop;
  }

  /** A human writes a new note, or else `word`, which is STOP or START. */
  message(human: Human, channel: Messenger, { isInGroup = false, word = "" } = {}): Webhook {
    const { world, channels, machine } = this.#shop;
    const note = word === "" ? world.note({ human, channel, isInGroup, timeMs: machine.channelMs }) : undefined;
    const [text, address, id] = [note?.mark ?? word, world.addressOf(human, channel), this.#nextId];
    const common = { channel, human, note, isRefusal: word === "" ? undefined : word === "STOP" };
    const from = isInGroup ? GROUPS[channel]! : address;
    if (channel === "whatsapp") {
      const { userId } = world.facts.phones[human];
      const contacts = [{ profile: { name: human }, wa_id: address, user_id: userId }];
      const item = { from: address, from_user_id: userId, type: "text", text: { body: text } };
      const messages = [this.#item(isInGroup ? { ...item, group_id: from } : item)];
      if (isInGroup) note!.senderId = userId;
      return this.#add(common, channels.whatsapp.delivery({ contacts, messages }), [address, userId]);
    }
    if (channel === "sms") {
      const time = new Date(machine.channelMs).toISOString();
      const message = { from, channelId: `in-${id}`, text, time, ...(isInGroup && { sender: address }) };
      return this.#add(common, { messages: [message] }, [address]);
    }
    const author = { from: { id: Number(address), is_bot: false, first_name: human }, date: this.#seconds };
    return this.#add(common, { message: channels.telegram.message(from, { text, ...author }) }, [address]);
  }

  /** A human uses WhatsApp's switch for offers. */
  preference(human: Human, isRefusal: boolean): Webhook {
    const { number, userId } = this.#shop.world.facts.phones[human];
    const value = isRefusal ? "stop" : "resume";
    const item = { wa_id: number, user_id: userId, category: "marketing_messages", value, timestamp: this.#seconds };
    const json = this.#shop.channels.whatsapp.delivery({ user_preferences: [item] }, "user_preferences");
    return this.#add({ channel: "whatsapp", human, isRefusal }, json, [number, userId]);
  }

  /** @param ids - the old and the new user id, if that changes too */
  changeOfNumber(human: Human, from: string, to: string, ids?: readonly [string, string]): Webhook {
    const [body, type] = [`User changed from ${(ids ?? [from, to]).join(" to ")}`, ids ? "user_id" : "number"];
    const system = { body, wa_id: to, user_id: ids?.[1], type: `user_changed_${type}` };
    const json = this.#shop.channels.whatsapp.delivery({ messages: [this.#item({ from, type: "system", system })] });
    return this.#add({ channel: "whatsapp", human, left: from }, json, [from, to, ...(ids ?? [])]);
  }

  changeOfUserId(human: Human, previous: string, current: string): Webhook {
    const { number } = this.#shop.world.facts.phones[human];
    const update = { wa_id: number, user_id: { previous, current }, timestamp: String(this.#seconds) };
    const json = this.#shop.channels.whatsapp.delivery({ user_id_update: [update] }, "user_id_update");
    return this.#add({ channel: "whatsapp", human }, json, [number, previous, current]);
  }

  /** Returns whether the hub has confirmed the event. Telegram's updates wait for a poll. */
  async deliver(webhook: Webhook): Promise<boolean> {
    const { channels } = this.#shop;
    const { channel, json } = webhook;
    if (channel === "telegram") {
      channels.telegram.emit({ ...json });
      webhook.state = "polled";
      return false;
    }
    const { headers, body } = channels[channel].hook(json);
    // Even a request that fails may have left its addresses behind.
    for (const address of webhook.addresses) this.touch(address);
    const { ok } = await this.#shop.call(`POST /hooks/${channel}`, body, { headers });
    if (ok) this.#confirm(webhook);
    else if (webhook.state === "late") webhook.state = "refused";
    return ok;
  }

  /** Applies the updates that a poll has confirmed, and returns the others. */
  unpolled(): Webhook[] {
    const waiting = new Set(this.#shop.channels.telegram.updates.map((update) => update["message"]));
    const polled = this.webhooks.filter(({ state }) => state === "polled");
    const isWaiting = ({ json }: Webhook) => waiting.has((json as { message: unknown }).message);
    for (const webhook of polled) if (!isWaiting(webhook)) this.#confirm(webhook);
    return polled.filter(isWaiting);
  }

  /** Notes that the hub may now have a history for an address. */
  touch(address: string): void {
    const number = this.#shop.world.facts.numbers[address];
    if (number?.evidence === "unused") number.evidence = "nothing";
  }

  /** Withdraws the events that name an address. */
  withdraw(address: string): void {
    for (const webhook of this.webhooks) if (webhook.addresses.includes(address)) webhook.state = "void";
  }

  #confirm(webhook: Webhook): void {
    const { world } = this.#shop;
    const { channel, human, note, addresses, isRefusal, timeMs, left } = webhook;
    const isFirst = webhook.state !== "confirmed";
    webhook.state = "confirmed";
    // The hub may skip a repeat that it has seen before an erasure, so only the first delivery counts.
    if (!isFirst) return;
    if (note !== undefined && !isRemoved(note)) note.state = webhook.mayBeDropped ? "optional" : "stored";
    if (note?.isInGroup === true || webhook.mayBeDropped) return;

    const [number, hasId] = [world.facts.numbers[addresses[0]!], addresses.some((each) => each.startsWith("US."))];
    if (number?.holders.at(-1) === human && number.evidence !== "moved")
      number.evidence = left !== undefined ? "moved" : hasId ? "id" : number.evidence;

    const key = `${human} ${channel}` as const;
    const consent = world.facts.consents[key];
    if (isRefusal !== undefined && timeMs > (consent?.timeMs ?? 0))
      world.facts.consents[key] = { isRefused: isRefusal, timeMs, step: world.step, addresses: [...addresses] };
    else if (consent?.addresses.some((each) => addresses.includes(each)) === true) consent.addresses.push(...addresses);
  }

  #add(fields: Omit<Webhook, "json" | "addresses" | "timeMs" | "state">, json: object, all: (string | undefined)[]) {
    const addresses = all.filter((address) => address !== undefined);
    const webhook: Webhook = { ...fields, json, addresses, timeMs: this.#shop.machine.channelMs, state: "late" };
    this.webhooks.push(webhook);
    return webhook;
  }

  #item(fields: object): object {
    return { id: `wamid.in${this.#nextId}`, timestamp: String(this.#seconds), ...fields };
  }

  get #nextId(): number {
    return this.webhooks.length;
  }

  get #seconds(): number {
    return Math.floor(this.#shop.machine.channelMs / 1000);
  }
}
