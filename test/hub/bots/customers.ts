import { expect, onTestFinished } from "vitest";
import { connect } from "../../../hub/client/index.ts";
import { started } from "../../support/hub/delivery.ts";
import { MockMessenger } from "../channels/messenger-mock.ts";
import type { MockGraph } from "../channels/meta-mock.ts";
import { MockWhatsApp } from "../channels/whatsapp-mock.ts";
import type { Shop } from "./shop.ts";

export interface Customer {
  readonly person: string;
  /** Sends a message of each kind that the channel has. */
  readonly kinds: Record<string, () => unknown>;
  /** Returns the shop's messages that stay on the customer's screen. An unfinished one ends with an ellipsis. */
  screen(): Promise<unknown[]> | unknown[];
}

const PICTURE = Buffer.from("a picture");
const PLACE = { latitude: 52.5, longitude: 13.4 };

const kindsOf = (contents: Record<string, string | object>, send: (content: never) => unknown) =>
  Object.fromEntries(Object.entries(contents).map(([kind, content]) => [kind, () => send(content as never)]));

/** Connects the shop to mocks of its channels, and returns for each channel a function that creates a customer. */
export async function channelsOf(shop: Shop): Promise<Record<string, (id: string) => Customer | Promise<Customer>>> {
  const telegram = await shop.telegram();
  const [whatsapp, messenger] = [await started(new MockWhatsApp()), await started(new MockMessenger())];
  await shop.hub.putAccount("wa", whatsapp.account);
  await shop.hub.putAccount("page", messenger.account);
  const post = async (name: string, mock: MockGraph, json: unknown) => {
    const response = await fetch(`${shop.server.url}/v1/hooks/${name}`, { method: "POST", ...mock.hook(json) });
    expect(response.status).toBe(200);
  };
  whatsapp.media.set("1", { name: "photo", type: "image/jpeg", content: PICTURE });
  whatsapp.media.set("2", { name: "voice", type: "audio/ogg", content: PICTURE });
  const typed = (type: string, content: unknown) => ({ type, [type]: content });
  const onWhatsApp = {
    text: "Where is my parcel?",
    photo: typed("image", { id: "1", mime_type: "image/jpeg", caption: "Is this broken?" }),
    voice: typed("audio", { id: "2", mime_type: "audio/ogg", voice: true }),
    location: typed("location", PLACE),
    contact: typed("contacts", [{ name: { formatted_name: "Bob" }, phones: [{ phone: "+15550100" }] }]),
    order: typed("order", {
      catalog_id: "1",
      product_items: [{ product_retailer_id: "mug", quantity: 2, item_price: 9, currency: "EUR" }],
    }),
    form: typed("interactive", typed("nfm_reply", { name: "flow", response_json: '{"size":"M"}' })),
    button: typed("interactive", typed("button_reply", { id: "yes", title: "Yes" })),
    product: {
      ...typed("text", { body: "In stock?" }),
      context: { referred_product: { catalog_id: "1", product_retailer_id: "mug" } },
    },
    unknown: typed("hologram", { shape: "cube" }),
  };
  const file = telegram.file(PICTURE);
  const onTelegram = {
    text: "Where is my parcel?",
    photo: { photo: [{ ...file, width: 1, height: 1 }] },
    voice: { voice: { ...file, duration: 1, mime_type: "audio/ogg" } },
    document: { document: { ...file, file_name: "invoice.pdf", mime_type: "application/pdf" } },
    sticker: { sticker: { ...file, type: "regular", emoji: "👍", width: 1, height: 1 } },
    location: { location: PLACE },
    contact: { contact: { first_name: "Bob", phone_number: "+15550100" } },
    poll: { poll: { id: "1", question: "Which size?", options: [{ text: "M" }, { text: "L" }] } },
    dice: { dice: { emoji: "🎲", value: 3 } },
    quote: { text: "This one", reply_to_message: telegram.message("1", "A mug") },
  };
  const onMessenger = {
    text: "Where is my parcel?",
    button: { text: "Yes", quick_reply: { payload: "yes" } },
    unknown: { attachments: [{ type: "hologram", payload: { shape: "cube" } }] },
  };
  const command = { text: "/help", entities: [{ type: "bot_command", offset: 0, length: 5 }] };
  const inChat = (chat: string, contents: Record<string, string | object>): Customer => ({
    person: `telegram:${chat}`,
    kinds: kindsOf(contents, (content) => telegram.say(chat, content)),
    screen: () => telegram.screen(chat).map(({ text }) => text),
  });
  return {
    Telegram: (id) => inChat(id, onTelegram),
    "Telegram group": (id) => inChat(`-${id}`, { command }),
    WhatsApp: (id) => ({
      person: `whatsapp:${id}`,
      kinds: kindsOf(onWhatsApp, (content) => post("wa", whatsapp, whatsapp.message(id, content))),
      screen: () => whatsapp.texts(id),
    }),
    Messenger: (id) => ({
      person: `messenger:${id}`,
      kinds: kindsOf(onMessenger, (content) => post("page", messenger, messenger.message(id, content))),
      screen: () => messenger.texts(id),
    }),
    "web chat": (id) => visitor(shop, `visitor-${id}`),
  };
}

async function visitor(shop: Shop, person: string): Promise<Customer> {
  const { token } = await shop.hub.createToken(person, { verbs: ["read", "post"], conversations: ["support"] });
  const page = await connect({ url: shop.server.url, token });
  onTestFinished(() => page.close());
  const attach = async (type: string) => {
    const { id } = await page.upload(person, PICTURE, { name: "file", type });
    await page.append(person, { conversation: "support", files: [{ id }] });
  };
  return {
    person,
    kinds: {
      text: () => page.append(person, { conversation: "support", text: "Where is my parcel?" }),
      photo: () => attach("image/png"),
      document: () => attach("application/pdf"),
    },
    screen: async () =>
      (await shop.history(person))
        .filter(({ role }) => role === "assistant")
        .map(({ text = "", status }) => (status === "complete" ? text : `${text} …`)),
  };
}
