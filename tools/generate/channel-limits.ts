import type { Account, Connector, Draft, Limits, Outgoing } from "../../hub/connectors/connector.ts";
import { MB } from "../../hub/connectors/content.ts";
import { instagram, messenger } from "../../hub/connectors/meta/messenger/messenger.ts";
import { whatsapp } from "../../hub/connectors/meta/whatsapp/whatsapp.ts";
import { telegram } from "../../hub/connectors/telegram/telegram.ts";
import { largestAccepted } from "./largest-accepted.ts";
import type { LimitReference } from "./limits.ts";
import { countText, durationText } from "./markdown.ts";

// The limits of the built-in channels. Each size is the largest that the connector's own validation accepts.

type Content = Omit<Draft, "address">;

/** Asks one connector for its limits, and returns each as text. */
class Probe {
  readonly #connector: Connector;
  readonly #account: Account<Record<string, unknown>>;

  constructor(connector: Connector, settings: Record<string, unknown> = {}) {
    this.#connector = connector;
    this.#account = { name: "reference", settings, hookUrl: undefined, hookSecret: "" };
  }

  text(rest: Content = {}): string {
    return countText(this.#largest((size) => ({ ...rest, text: "a".repeat(size) })));
  }

  choices(): string {
    return countText(this.#largest((count) => choices(count)));
  }

  /** @param count - the number of choices, which decides how WhatsApp shows them */
  choice(field: "id" | "text", count = 1): string {
    return countText(this.#largest((size) => choices(count, { [field]: "a".repeat(size) })));
  }

  link(): string {
    const url = (size: number): string => "https://example.com/".padEnd(size, "a");
    return countText(this.#largest((size) => choices(1, { url: url(size) })));
  }

  file(type: string, source: { id: string } | { url: string } = { id: "file" }): string {
    return `${countText(this.#largest((bytes) => ({ files: [{ ...source, type, bytes }] })) / MB)} MiB`;
  }

  templateValue(): string {
    const template = (size: number): Content => ({
      template: { name: "a", language: "en", values: ["a".repeat(size)] },
    });
    return countText(this.#largest(template));
  }

  /** The send rates for a message to a person, or for one with these fields. */
  rates(fields: Partial<Draft> = {}): Limits {
    return { ...this.#connector.limits, ...this.#connector.limitsFor?.({ address: "1", ...fields } as Outgoing) };
  }

  #largest(content: (size: number) => Content): number {
    return largestAccepted((size) => this.#connector.validate?.({ address: "1", ...content(size) }, this.#account));
  }
}

/** A message with `count` choices. `first` replaces fields of the first one. */
const choices = (count: number, first: object = {}): Content => ({
  text: "a",
  choices: Array.from({ length: count }, (_, at) => ({ id: String(at), text: String(at), ...(at === 0 && first) })),
});

const rateText = (perSecond: number): string =>
  perSecond >= 1 ? `${countText(perSecond)} per second` : `one every ${durationText(Math.round(1000 / perSecond))}`;

const limit = (what: string, bound: string): LimitReference => ({ what, bound });

function telegramLimits(): LimitReference[] {
  const bot = new Probe(telegram);
  const { perSecond, perSecondInConversation } = bot.rates();
  return [
    limit("Telegram, text", `${bot.text()} characters`),
    limit(
      "Telegram, files",
      `${bot.file("application/pdf")} for an upload, or ${new Probe(telegram, { localServer: true }).file("application/pdf")} ` +
        `with \`localServer\`, and ${bot.file("application/pdf", { url: "https://example.com/file" })} for a \`url\``,
    ),
    limit("Telegram, choices", `${bot.choices()}, with ids of ${bot.choice("id")} bytes`),
    limit(
      "Telegram, send rate",
      `${rateText(perSecond)} for a bot, ${rateText(perSecondInConversation)} to a person, and ` +
        `${rateText(bot.rates({ address: "-1" }).perSecondInConversation)} to a group or channel`,
    ),
  ];
}

function whatsappLimits(): LimitReference[] {
  const number = new Probe(whatsapp);
  const { perSecond, perSecondInConversation, burstInConversation } = number.rates();
  const list = Number(number.choices());
  return [
    limit(
      "WhatsApp, text",
      `${number.text()} characters, ${number.text(choices(1))} above choices, and ${number.templateValue()} in a template's value`,
    ),
    limit(
      "WhatsApp, files",
      `${number.file("image/png")} for an image, ${number.file("audio/mpeg")} for audio, ${number.file("video/mp4")} for ` +
        `a video, and ${number.file("application/pdf")} for a document`,
    ),
    limit(
      "WhatsApp, choices",
      `${list}. As [buttons](../hub/channels/whatsapp.md#send), they have labels of ${number.choice("text")} characters and ids of ` +
        `${number.choice("id")}. As a list, they have labels of ${number.choice("text", list)} and ids of ${number.choice("id", list)}`,
    ),
    limit(
      "WhatsApp, send rate",
      `${rateText(perSecond)} for a number. A person gets ${burstInConversation} at once, and then ${rateText(perSecondInConversation)}`,
    ),
  ];
}

function messengerLimits(name: string, connector: Connector, textUnit: string): LimitReference[] {
  const page = new Probe(connector);
  const withVideo = page.rates({ files: [{ type: "video/mp4" }] });
  return [
    limit(`${name}, text`, `${page.text()} ${textUnit}`),
    limit(
      `${name}, files`,
      `${page.file("image/png")} for an image, and ${page.file("application/pdf")} for other files`,
    ),
    limit(
      `${name}, choices`,
      `${page.choices()}, with labels of ${page.choice("text")} characters and ids of ${page.choice("id")}`,
    ),
    limit(
      `${name}, send rate`,
      `${rateText(page.rates().perSecond)} for an account, or ${rateText(withVideo.perSecond)} with audio or video`,
    ),
  ];
}

export const CHANNEL_LIMITS: readonly LimitReference[] = [
  ...telegramLimits(),
  ...whatsappLimits(),
  ...messengerLimits("Messenger", messenger, "characters"),
  ...messengerLimits("Instagram", instagram, "bytes of UTF-8"),
  limit("The `url` of a choice", `${new Probe(telegram).link()} characters`),
];
