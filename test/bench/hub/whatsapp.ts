import { createHmac } from "node:crypto";
import type { HubProcess } from "../../hub/chaos/deployment/hub-process.ts";
import { sample } from "./subjects.ts";
import { type Post, type Reply, serveBare } from "./wire.ts";

// The requests and responses of WhatsApp. Accounts, people and messages are identified by numbers.

const APP_SECRET = "0123456789abcdef0123456789abcdef";

const phoneNumberId = (account: number): string => String(106540352242922 + account);
const now = (): string => String(Math.floor(Date.now() / 1000));

export const accountName = (account: number): string => `shop-${account}`;
export const addressOf = (person: number): string => String(4915100000000 + person);

/** Returns the number of the `sample` in a request. */
export function numberIn(body: string): number | undefined {
  const digits = /Message (\d+):/.exec(body)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

export const CHECKED: Reply = [200, `{"id":"${phoneNumberId(0)}"}`];
export const sent = (message: number): Reply => [
  200,
  `{"messaging_product":"whatsapp","messages":[{"id":"wamid.out${message}"}]}`,
];

/** Starts a mock of WhatsApp that records when each message reaches it. */
export const serveChannel = (arrivals: Map<number, number>): ReturnType<typeof serveBare> =>
  serveBare((_, body) => {
    const number = numberIn(body);
    if (number === undefined) return CHECKED;
    arrivals.set(number, performance.now());
    return sent(number);
  });

/** Adds an account whose rate limits are too high to delay a message. */
export function addAccount(hub: Pick<HubProcess, "json">, apiUrl: string, account: number) {
  return hub.json("PUT", `accounts/${accountName(account)}`, {
    type: "whatsapp",
    phoneNumberId: phoneNumberId(account),
    apiUrl,
    token: "token",
    appSecret: APP_SECRET,
    verifyToken: "verify",
    perSecond: 1e6,
    perSecondInConversation: 1e6,
  });
}

export function incoming(account: number, from: string, message: number): Post {
  const text = { body: sample(message).text };
  return hook(account, {
    contacts: [{ profile: { name: "Ann" }, wa_id: from }],
    messages: [{ from, id: `wamid.in${message}`, timestamp: now(), type: "text", text }],
  });
}

export type Status = "sent" | "delivered" | "read";

/** @param request - the body with which the hub sent the message */
export function receipt(account: number, message: number, request: string, status: Status = "delivered"): Post {
  const { to, biz_opaque_callback_data } = JSON.parse(request) as Record<string, string>;
  const report = { id: `wamid.out${message}`, status, timestamp: now(), recipient_id: to, biz_opaque_callback_data };
  return hook(account, { statuses: [report] });
}

function hook(account: number, content: object): Post {
  const metadata = { display_phone_number: "15550783881", phone_number_id: phoneNumberId(account) };
  const value = { messaging_product: "whatsapp", metadata, ...content };
  const entry = [{ id: "102290129340398", changes: [{ field: "messages", value }] }];
  const body = JSON.stringify({ object: "whatsapp_business_account", entry });
  const signature = createHmac("sha256", APP_SECRET).update(body).digest("hex");
  return [`/v1/hooks/${accountName(account)}`, `x-hub-signature-256: sha256=${signature}`, body];
}
