import { MockInstagram, MockMessenger } from "../../channels/messenger-mock.ts";
import { graphError } from "../../channels/meta-mock.ts";
import type { MockChannel, MockResponse, Seen } from "../../channels/mock.ts";
import { MockTelegram, telegramError } from "../../channels/telegram-mock.ts";
import { MockService } from "../../channels/webhook-mock.ts";
import { MockWhatsApp } from "../../channels/whatsapp-mock.ts";
import type { Run } from "../driver.ts";

export interface HookRequest {
  readonly headers: Record<string, string>;
  readonly body: Buffer | string;
}

/** An account and its mock, with one interface for all types. */
export interface Channel {
  readonly name: string;
  /** The names of its people start with this. */
  readonly prefix: string;
  readonly mock: MockChannel & { readonly account: object };
  /** A response that fails a message permanently. */
  readonly rejection: MockResponse;
  /** A person writes. Each call of the result delivers the message, and returns its hook unless the hub polls. */
  write(address: string, text: string): () => HookRequest | undefined;
  receipt?(address: string, seen: Seen, status: "delivered" | "read"): HookRequest;
}

function telegram(mock: MockTelegram): Channel {
  return {
    name: "telegram",
    prefix: "telegram",
    mock,
    rejection: telegramError(403, "Forbidden: bot was blocked"),
    write(address, text) {
      const message = mock.message(address, text);
      return () => {
        mock.emit({ message });
        return undefined;
      };
    },
  };
}

function meta(type: string, mock: MockWhatsApp | MockMessenger, name = type): Channel {
  return {
    name,
    prefix: type,
    mock,
    rejection: graphError(100),
    write(address, text) {
      const hook = mock.hook(mock.message(address, text));
      return () => hook;
    },
    receipt: (address, seen, status) =>
      mock.hook(
        mock instanceof MockWhatsApp
          ? mock.receipt(address, status, {}, seen)
          : mock.event(
              address,
              status === "read" ? { read: { mid: seen.channelId } } : { delivery: { mids: [seen.channelId] } },
            ),
      ),
  };
}

function service(mock: MockService): Channel {
  return {
    name: "service",
    prefix: "service",
    mock,
    rejection: { status: 422 },
    write: (from, text) => () => mock.hook({ messages: [{ from, text, channelId: text }] }),
    receipt: (to, { request }, status) => mock.hook({ receipts: [{ to, id: request.fields["id"], status }] }),
  };
}

/** Starts a mock for each type of account, and a second one for WhatsApp. */
export async function startChannels(run: Run, secondName: string): Promise<Channel[]> {
  const channels = [
    meta("whatsapp", new MockWhatsApp()),
    meta("messenger", new MockMessenger()),
    meta("instagram", new MockInstagram()),
    telegram(new MockTelegram()),
    service(new MockService()),
    meta("whatsapp", new MockWhatsApp("100000000000009"), secondName),
  ];
  for (const { mock } of channels) await run.mock(mock);
  return channels;
}
