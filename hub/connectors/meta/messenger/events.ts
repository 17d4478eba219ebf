import type { ChannelEvent, IncomingFile, MessageReceived, Notice } from "../../connector.ts";
import { fieldsOf } from "../../content.ts";
import { coordinatesAt, hasOnly, linksOf, listAt, type PossibleLink, textAt, timeAt, valueAt } from "../fields.ts";

// Messenger and Instagram use the same webhooks. Instagram forbids copies of media, and of messages that were unsent.

export type Platform = "Messenger" | "Instagram";

const DOWNLOADED = ["image", "audio", "video", "file", "sticker"];
/** These attachments have a URL, but it leads to a web page. */
const NO_FILES = ["fallback", "template", "location"];
const POSTS = ["share", "post", "ig_post", "reel", "ig_reel"];
const STORIES = ["story_mention", "story", "ig_story"];
/** The dashboard's test deliveries have the items of these fields in `changes`. */
const MESSAGING_FIELDS = ["messages", "messaging_postbacks", "message_reactions", "message_edit", "message_edits"];
/** The app ids of Meta's own inboxes, which human agents use. An echo from any other app counts as a bot's. */
const META_INBOX_APP_IDS = ["263902037430900", "1217981644879628"];
const PLAIN_TEXT = ["mid", "seq", "text", "is_echo"];

function partiesOf(item: unknown, accountId: string | undefined) {
  const sender = textAt(item, "sender", "id");
  const byAccount = valueAt(item, "message", "is_echo") === true || (sender !== undefined && sender === accountId);
  const address = byAccount ? textAt(item, "recipient", "id") : sender;
  return { accountId, address, timeMs: timeAt(item, "timestamp"), byAccount };
}

function filesOf(attachment: unknown, platform: Platform): IncomingFile[] {
  const type = textAt(attachment, "type") ?? "";
  const url = textAt(attachment, "payload", "url") ?? textAt(attachment, "payload", "story_media_url");
  if (url === undefined || NO_FILES.includes(type)) return [];
  if (platform === "Messenger" && DOWNLOADED.includes(type)) return [{ channelId: url }];
  // Meta names the kind of a file, but not its format.
  const kind = type === "sticker" ? "image" : type;
  return [["image", "audio", "video"].includes(kind) ? { url, type: `${kind}/*` } : { url }];
}

/** Returns the pages, posts, stories and products that an attachment shares. */
function sharedIn(attachment: unknown): PossibleLink[] {
  const type = textAt(attachment, "type") ?? "";
  const payload = valueAt(attachment, "payload");
  const linkTo = (linkType: string, part: unknown): PossibleLink => ({
    type: linkType,
    id: ["retailer_id", "reel_video_id", "ig_post_media_id", "story_media_id", "id"]
      .map((name) => textAt(part, name))
      .find(Boolean),
    url: textAt(part, "url") ?? textAt(part, "story_media_url") ?? textAt(part, "default_action", "url"),
    title: textAt(part, "title"),
  });
  // Older deliveries have the title and the URL beside the payload.
  if (type === "fallback") return [linkTo("page", { ...fieldsOf(attachment), ...fieldsOf(payload) })];
  if (POSTS.includes(type) || STORIES.includes(type)) return [linkTo(POSTS.includes(type) ? "post" : "story", payload)];
  return [
    ...listAt(payload, "product", "elements").map((product) => linkTo("product", product)),
    ...[...listAt(payload, "generic", "elements"), ...listAt(payload, "elements")].map((card) => linkTo("page", card)),
  ];
}

/** Returns the ad, link or product through which the person came to the conversation. */
const referredBy = (referral: unknown): PossibleLink[] => [
  { type: "ad", id: textAt(referral, "ad_id"), title: textAt(referral, "ads_context_data", "ad_title") },
  { type: "referral", id: textAt(referral, "ref"), url: textAt(referral, "referer_uri") },
  { type: "product", id: textAt(referral, "product", "id") },
];

function contentOf(item: unknown, platform: Platform): Partial<Omit<MessageReceived, "kind" | "address">> {
  const message = valueAt(item, "message");
  const attachments = listAt(message, "attachments");
  // A sticker can be listed twice, once as an image.
  const files = new Map(
    attachments.flatMap((each) => filesOf(each, platform)).map((file) => [file.url ?? file.channelId, file]),
  );
  const locations = attachments.map((each) => coordinatesAt(valueAt(each, "payload", "coordinates"), "lat", "long"));
  const story = valueAt(message, "reply_to", "story");
  // The echo of a message with buttons has its text in a template.
  const text = textAt(message, "text") ?? attachments.map((each) => textAt(each, "payload", "text")).find(Boolean);
  const links = linksOf([
    ...attachments.flatMap(sharedIn),
    { type: "story", id: textAt(story, "id"), url: textAt(story, "url") },
    ...referredBy(valueAt(message, "referral") ?? valueAt(item, "referral")),
  ]);
  const app = textAt(message, "app_id");
  return {
    text,
    links,
    postedBy:
      valueAt(message, "is_echo") === true && app !== undefined && !META_INBOX_APP_IDS.includes(app)
        ? "bot"
        : undefined,
    placeholder: (text === undefined && links === undefined && attachments.length === 0) || undefined,
    files: files.size > 0 ? [...files.values()] : undefined,
    location: locations.find(Boolean),
    choice: textAt(message, "quick_reply", "payload"),
    replyTo: textAt(message, "reply_to", "mid"),
    reference: textAt(message, "metadata"),
  };
}

function readItem(item: unknown, accountId: string | undefined, platform: Platform): ChannelEvent[] {
  const { address, byAccount, ...rest } = partiesOf(item, accountId);
  if (address === undefined) return [];
  const event = { ...rest, address };
  const senderUsername = byAccount ? undefined : textAt(item, "sender", "username");
  const kind = byAccount ? "echo" : "message";
  const { message, message_edit: edit, reaction, postback, delivery, read } = fieldsOf(item);
  const channelId = textAt(message ?? edit ?? reaction ?? postback ?? read, "mid");
  // Reactions and older postbacks have no id of their own.
  const keyOf = (detail: unknown) => JSON.stringify([event.timeMs, detail]);

  if (message && channelId) {
    if (valueAt(message, "is_deleted") === true) return [{ kind: "delete", ...event, channelId }];
    const content = contentOf(item, platform);
    const isPlain = hasOnly(message, PLAIN_TEXT) && hasOnly(item, ["sender", "recipient", "timestamp", "message"]);
    return [
      { kind, ...event, senderUsername, channelId, ...content, native: isPlain && content.text ? undefined : item },
    ];
  }
  // Instagram also reports edits without a text, which change nothing.
  const text = textAt(edit, "text");
  if (text && channelId) return [{ kind: "edit", ...event, channelId, byAccount, text }];
  if (reaction && channelId) {
    const isRemoved = valueAt(reaction, "action") === "unreact";
    const emoji = isRemoved ? "" : (textAt(reaction, "emoji") ?? textAt(reaction, "reaction"));
    if (emoji === undefined) return [];
    return [{ kind, ...event, key: keyOf([channelId, emoji]), replyTo: channelId, reaction: emoji }];
  }
  if (postback) {
    const choice = textAt(postback, "payload");
    const key = channelId ?? keyOf(choice);
    const content = {
      text: textAt(postback, "title"),
      choice,
      links: linksOf(referredBy(valueAt(postback, "referral"))),
    };
    return [{ kind, ...event, senderUsername, channelId, key, ...content, native: item }];
  }
  if (byAccount || !(delivery ?? read)) return [];
  const receipt = { kind: "receipt", ...event, status: read ? "read" : "delivered" } as const;
  const ids = [channelId, ...listAt(delivery, "mids").map((mid) => textAt(mid))].filter(Boolean);
  const upToMs = timeAt(delivery ?? read, "watermark");
  return [...ids.map((id) => ({ ...receipt, channelId: id })), ...(upToMs ? [{ ...receipt, upToMs }] : [])];
}

/**
 * Turns an item that is not translated into a notice. The deletion of a message does not reach a notice, so on
 * Instagram a notice keeps only the message's id.
 */
function noticeOf(list: string, item: unknown, accountId: string | undefined, platform: Platform): Notice {
  const { address, timeMs } = partiesOf(item, accountId);
  const { message, message_edit: edit } = fieldsOf(item);
  const content = platform === "Instagram" && (message ?? edit);
  const kept = content
    ? { ...fieldsOf(item), [message ? "message" : "message_edit"]: { mid: textAt(content, "mid") } }
    : item;
  const policy = valueAt(item, "policy-enforcement") ?? valueAt(item, "policy_enforcement");
  const problem =
    valueAt(policy, "action") === "block"
      ? `${platform} has blocked the account for a policy violation. Open its Support Inbox for the details.`
      : undefined;
  return { kind: "notice", accountId, address, timeMs, native: { [list]: [kept] }, problem };
}

export function readMessengerEntry(entry: unknown, platform: Platform): ChannelEvent[] {
  const accountId = textAt(entry, "id");
  const notice = (list: string) => (item: unknown) => noticeOf(list, item, accountId, platform);
  const readMessaging = (item: unknown) => {
    const events = readItem(item, accountId, platform);
    return events.length > 0 ? events : notice("messaging")(item);
  };
  // Another app controls these conversations, so the application must not reply to them.
  const readStandby = (item: unknown): ChannelEvent[] => {
    const fallback = notice("standby")(item);
    const events = readItem(item, accountId, platform).map((event) =>
      event.kind === "message" || event.kind === "echo" || event.kind === "edit"
        ? { ...event, standby: true as const, native: fallback.native }
        : event,
    );
    return events.length > 0 ? events : [fallback];
  };
  return [
    ...listAt(entry, "messaging").flatMap(readMessaging),
    ...listAt(entry, "standby").flatMap(readStandby),
    ...listAt(entry, "changes").flatMap((change) =>
      MESSAGING_FIELDS.includes(textAt(change, "field") ?? "")
        ? readMessaging(valueAt(change, "value"))
        : notice("changes")(change),
    ),
  ];
}
