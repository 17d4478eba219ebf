// The limits of texts and buttons on Meta's channels, from Meta's documentation. Each function returns the first rule
// that a request breaks.

const isWithin = (text: string | undefined, limit: number): boolean =>
  text !== undefined && text.trim() !== "" && Array.from(text).length <= limit;
const isUrl = (url = ""): boolean => /^https?:\/\/\S+$/.test(url);
const hasUpTo = (items: readonly unknown[], most: number): boolean => items.length >= 1 && items.length <= most;
const firstBroken = (rules: Record<string, boolean>): string | undefined =>
  Object.keys(rules).find((rule) => !rules[rule]);

interface Row {
  id: string;
  title: string;
}

interface WhatsAppContent {
  type?: string;
  body?: string | { text: string };
  caption?: string;
  action?: {
    name?: string;
    parameters?: { display_text?: string; url?: string };
    buttons?: { reply: Row }[];
    sections?: { rows?: Row[] }[];
  };
}

const contentOf = (request: Record<string, unknown>): WhatsAppContent =>
  request[(request["type"] as string | undefined) ?? "text"] ?? {};

export function whatsappTextOf(request: Record<string, unknown>): string | undefined {
  const { body, caption } = contentOf(request);
  return typeof body === "object" ? body.text : (body ?? caption);
}

export function whatsappProblemOf(request: Record<string, unknown>): string | undefined {
  const { type = "text" } = request;
  const text = whatsappTextOf(request);
  const { type: kind, action: { name, parameters, buttons = [], sections = [] } = {} } = contentOf(request);
  const rows = sections.flatMap((section) => section.rows ?? []);
  return firstBroken({
    text: (type !== "text" && text === undefined) || isWithin(text, type === "text" ? 4096 : 1024),
    "caption of audio": type !== "audio" || text === undefined,
    buttons: kind !== "button" || (hasUpTo(buttons, 3) && buttons.every(({ reply }) => isWithin(reply.title, 20))),
    list: kind !== "list" || (hasUpTo(rows, 10) && rows.every(({ title }) => isWithin(title, 24))),
    link: kind !== "cta_url" || (name === kind && isWithin(parameters?.display_text, 20) && isUrl(parameters?.url)),
  });
}

export interface MessengerMessage {
  text?: string;
  metadata?: string;
  quick_replies?: { title?: string }[];
  attachment?: {
    type: string;
    payload: {
      url?: string;
      attachment_id?: string;
      template_type?: string;
      text?: string;
      buttons?: { type: string; title: string; url?: string; payload?: string }[];
    };
  };
}

export const messengerTextOf = ({ text, attachment }: MessengerMessage): string | undefined =>
  text ?? attachment?.payload.text;

export function messengerProblemOf(message: MessengerMessage, isInstagram: boolean): string | undefined {
  const { text, attachment, quick_replies: replies } = message;
  const { template_type: template, text: above, buttons = [] } = attachment?.payload ?? {};
  const areButtonsValid = buttons.every(
    ({ type, title, url, payload }) =>
      isWithin(title, 20) && (type === "web_url" ? isUrl(url) : isWithin(payload, 1000)),
  );
  return firstBroken({
    "text or attachment": (text === undefined) !== (attachment === undefined),
    text: text === undefined || isWithin(text, 2000),
    bytes: !isInstagram || Buffer.byteLength(messengerTextOf(message) ?? "") <= 1000,
    template: template !== "button" || (isWithin(above, 640) && hasUpTo(buttons, 3) && areButtonsValid),
    "quick replies": replies === undefined || (hasUpTo(replies, 13) && (!isInstagram || text !== undefined)),
  });
}
