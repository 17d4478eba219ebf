import type { Connector, Draft, HttpRequest } from "../../../hub/connectors/connector.ts";
import { instagram, messenger } from "../../../hub/connectors/meta/messenger/messenger.ts";
import { whatsapp } from "../../../hub/connectors/meta/whatsapp/whatsapp.ts";
import { telegram } from "../../../hub/connectors/telegram/telegram.ts";
import { account, address, outgoing } from "../../support/hub/meta.ts";
import {
  type MessengerMessage,
  messengerProblemOf,
  messengerTextOf,
  whatsappProblemOf,
  whatsappTextOf,
} from "../channels/meta-rules.ts";
import { type Entity, entityProblemOf } from "../channels/telegram-entities.ts";

// Runs the connectors without a network, and judges their requests by the channels' rules.

type Json = Record<string, unknown>;
export type Content = Omit<Draft, "address">;

export interface Shown {
  readonly text: string;
  readonly entities?: readonly Entity[] | undefined;
  /** The rule that the request breaks. */
  readonly problem: string | undefined;
}

export interface Channel {
  readonly name: string;
  readonly connector: Connector;
  read(request: Json): Shown;
}

function readTelegram(request: Json): Shown {
  const shown = (request["text"] ?? request["caption"] ?? "") as string;
  const given = (request["entities"] ?? request["caption_entities"]) as Entity[] | undefined;
  const isTooLong = Array.from(shown).length > ("text" in request ? 4096 : 1024);
  const isEmpty = "text" in request && shown.trim() === "";
  const problem = isTooLong ? "too long" : isEmpty ? "empty" : entityProblemOf(shown, given);
  return { text: shown, entities: given, problem };
}

function readMessenger(request: Json, isInstagram: boolean): Shown {
  const message = request["message"] as MessengerMessage;
  return { text: messengerTextOf(message) ?? "", problem: messengerProblemOf(message, isInstagram) };
}

export const TELEGRAM: Channel = { name: "Telegram", connector: telegram, read: readTelegram };
export const WHATSAPP: Channel = {
  name: "WhatsApp",
  connector: whatsapp,
  read: (request) => ({ text: whatsappTextOf(request) ?? "", problem: whatsappProblemOf(request) }),
};
export const MESSENGER: Channel = {
  name: "Messenger",
  connector: messenger,
  read: (json) => readMessenger(json, false),
};
export const INSTAGRAM: Channel = {
  name: "Instagram",
  connector: instagram,
  read: (json) => readMessenger(json, true),
};
export const CHANNELS = [TELEGRAM, WHATSAPP, MESSENGER, INSTAGRAM];

const ACCEPTED = { json: { ok: true, result: { message_id: 1 } } };
const BAD_ENTITIES = { status: 400, json: { ok: false, description: "Bad Request: ENTITIES_TOO_LONG" } };

/**
 * Validates a message and sends all of its parts.
 *
 * @param rejectsEntities - whether Telegram rejects every request that has entities
 */
export function deliver(channel: Channel, content: Content, rejectsEntities = false): (Shown & { request: Json })[] {
  const { connector } = channel;
  connector.validate?.({ address, ...content }, account);
  const shown: (Shown & { request: Json })[] = [];
  const read = ({ json }: HttpRequest) => ({ ...channel.read(json as Json), request: json as Json });
  for (let more = true; more;) {
    const exchange = connector.send(outgoing({ ...content, part: shown.length }), account);
    let step = exchange.next();
    while (!step.done) {
      const each = read(step.value);
      const isRejected = rejectsEntities && each.entities !== undefined;
      if (!isRejected) shown.push(each);
      step = exchange.next({ status: 200, headers: {}, text: "", ...(isRejected ? BAD_ENTITIES : ACCEPTED) });
    }
    if (step.value.result !== "sent") throw new Error(`The part ${shown.length} was not sent: ${step.value.detail}`);
    more = step.value.more === true;
  }
  return shown;
}
