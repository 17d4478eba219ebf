import type { Page } from "playwright-core";
import type { MockWhatsApp } from "../../hub/channels/whatsapp-mock.ts";
import type { HubWithService } from "./hub.ts";

const [MINUTE, DAY] = [60_000, 86_400_000];
export const [ANN, JONAS] = ["4915123456789", "4917612345601"];

/** Adds the mock as the account `shop`, and returns functions that write as its customers and as its staff. */
export async function addShop(hub: HubWithService, mock: MockWhatsApp) {
  await hub.call("PUT", "/v1/accounts/shop", {
    ...mock.account,
    businessAccountId: mock.businessAccountId,
    perSecondInConversation: 1000,
  });
  let count = 0;
  const post = async (value: object, field?: string): Promise<void> => {
    const { headers, body } = mock.hook(mock.delivery(value, field));
    const response = await fetch(`${hub.url}/v1/hooks/shop`, { method: "POST", headers, body: body.toString() });
    if (!response.ok) throw new Error(await response.text());
  };
  const item = (content: string | object, agoMs: number) => ({
    id: `wamid.${++count}`,
    timestamp: String(Math.floor((Date.now() - agoMs) / 1000)),
    ...(typeof content === "string" ? { type: "text", text: { body: content } } : content),
  });
  return {
    write: (from: string, name: string, content: string | object, agoMs = 0) =>
      post({ contacts: [{ profile: { name }, wa_id: from }], messages: [{ from, ...item(content, agoMs) }] }),
    answer: (to: string, text: string, agoMs: number) =>
      post({ message_echoes: [{ from: "15555550100", to, ...item(text, agoMs) }] }, "smb_message_echoes"),
    /** Returns the content of a message with a file that the hub will download. */
    file(kind: "image" | "audio" | "document", name: string, type: string, content: Buffer): object {
      const id = String(7000 + ++count);
      mock.media.set(id, { name, type, content });
      return { type: kind, [kind]: { id, mime_type: type, filename: name } };
    },
  };
}

/** Draws a lamp with a crack, as a JPEG file. */
export async function photo(page: Page): Promise<Buffer> {
  const url = await page.evaluate(() => {
    const canvas = Object.assign(document.createElement("canvas"), { width: 480, height: 360 });
    const pen = canvas.getContext("2d")!;
    const shapes = {
      "#cfd8dc": "M0 0H480V360H0z",
      "#a1887f": "M0 290H480V360H0z",
      "#37474f": "M234 170h12v120h46v14H188v-14h46z",
      "#ffca5f": "M195 50h90l45 125H150z",
      "#5d4037": "M255 50l-14 42 20 16-16 50 26-54-20-16z",
    };
    for (const [fillStyle, path] of Object.entries(shapes)) Object.assign(pen, { fillStyle }).fill(new Path2D(path));
    return canvas.toDataURL("image/jpeg");
  });
  return Buffer.from(url.split(",")[1]!, "base64");
}

/** Returns silence as a WAV file with 8,000 samples of one byte per second. */
export function voiceNote(seconds: number): Buffer {
  const file = Buffer.alloc(44 + 8000 * seconds, 128);
  file.write("RIFF....WAVEfmt ....................data");
  const words = { 4: file.length - 8, 16: 16, 20: 0x1_0001, 24: 8000, 28: 8000, 32: 0x8_0001, 40: file.length - 44 };
  for (const [offset, value] of Object.entries(words)) file.writeUInt32LE(value, Number(offset));
  return file;
}

const CUSTOMERS = [
  ["Mei Lin Chen", "Do you ship to Austria?", "Yes, within three days."],
  ["José Álvarez", "Can I change the address of order 2291?", "Done. It goes to your office."],
  ["ليلى حداد", "متى يصل طلبي؟", "غدًا قبل الظهر."],
  ["Priya Raman 🌻", "Is the oak shelf back in stock?", "It will be on Monday."],
  ["Maximiliane Freifrau von Hohenberg-Lichtenstein", "I need an invoice with my VAT number.", "I have sent it."],
] as const;

const SAVED_REPLIES = {
  hours: "We answer from Monday to Friday, 9:00 to 17:00.",
  refund: "We have refunded your order. The money should arrive within five working days.",
  returns: "You can return any item within 30 days.\nPrint your label at https://shop.example/returns.",
};

/** Fills a week of a shop: questions and answers, a failure, a reminder and two campaigns. */
export async function fillShop(hub: HubWithService, mock: MockWhatsApp, page: Page): Promise<void> {
  const shop = await addShop(hub, mock);
  const send = (to: string, content: object) =>
    hub.call("POST", "/v1/messages", { account: "shop", to: `+${to}`, ...content });
  await Promise.all(
    CUSTOMERS.map(async ([name, question, answer], at) => {
      const from = `49170555010${at}`;
      for (const day of [6, 5, 4, 3, 2, 1, 0].filter((each) => each === 0 || (each * each + at) % 7 < 4)) {
        const agoMs = day * DAY + (25 + 47 * at) * MINUTE;
        await shop.write(from, name, question, agoMs);
        if (day > 0 || at !== 1) await shop.answer(from, answer, agoMs - (2 + ((day * 5 + at) % 9)) * MINUTE);
      }
    }),
  );
  await shop.write(JONAS, "Jonas Weber", "Has my order left yet?", DAY + 90 * MINUTE);
  mock.closedWindows.add(JONAS);
  await send(JONAS, { text: "Sorry for the wait. It left today.", sender: "Maria" });
  await send(JONAS, { template: { name: "hello_world", language: "en_US" }, sendAt: new Date(Date.now() + 2 * DAY) });

  await shop.write(ANN, "Ann Example", "Hello, my lamp arrived broken.", 9 * MINUTE);
  await shop.answer(ANN, "I am sorry to hear that! Could you send a photo?", 8 * MINUTE);
  await shop.write(ANN, "Ann Example", shop.file("image", "lamp.jpg", "image/jpeg", await photo(page)), 5 * MINUTE);
  await shop.write(ANN, "Ann Example", shop.file("audio", "note.wav", "audio/wav", voiceNote(7)), 4 * MINUTE);
  await hub.call("POST", `/v1/people/whatsapp:${ANN}/notes`, {
    text: "Second broken parcel this year. Replace it for free.",
  });
  for (const [name, text] of Object.entries(SAVED_REPLIES))
    await hub.call("PUT", `/v1/saved-replies/${name}`, { text });
  await hub.call("POST", "/v1/people/web:1017/messages", {
    role: "user",
    text: "Where is my order?",
    time: new Date(Date.now() - 3 * DAY),
  });
  await hub.call("POST", `/v1/people/whatsapp:${ANN}/links`, { person: "web:1017" });
  await hub.call("PATCH", `/v1/people/whatsapp:${ANN}`, {
    handledBy: "human",
    reason: "requested",
    attributes: { customer: 1017, plan: "Plus" },
  });
  await hub.call("PATCH", `/v1/people/whatsapp:${JONAS}`, { handledBy: "human", heldBy: "Maria" });
  await hub.call("POST", "/v1/people/web:2044/messages", {
    messages: [
      {
        conversation: "support",
        role: "user",
        text: "Does the lamp come with a bulb?",
        time: new Date(Date.now() - 8 * MINUTE),
      },
      { conversation: "support", role: "user", text: "Can I pay by invoice?", time: new Date(Date.now() - 7 * MINUTE) },
      {
        conversation: "support",
        role: "assistant",
        text: "Yes, if your",
        status: "interrupted",
        time: new Date(Date.now() - 6 * MINUTE),
      },
    ],
  });
  await hub.call("PATCH", "/v1/people/web:2044", { displayName: "Noor Haddad", handledBy: "human", reason: "failed" });

  const campaign = (name: string, people: string[], fields: object = {}) =>
    hub.call("POST", "/v1/messages", {
      messages: people.map((to) => ({
        account: "sandbox",
        to,
        campaign: name,
        text: "Our sale has begun.",
        ...fields,
      })),
    });
  const people = Array.from({ length: 12 }, (_, at) => `customer-${at}`);
  await campaign("newsletter", people);
  await campaign("winter-sale", [...people.slice(0, 7), "unreachable"]);
  await campaign("winter-sale", people.slice(7), { sendAt: new Date(Date.now() + DAY) });
}
