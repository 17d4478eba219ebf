import { invalidArgument } from "../../../../common/errors.ts";
import type { FileRule, MessageFile } from "../../../history/model/schema.ts";
import type { ChannelRules, Draft } from "../../connector.ts";
import { characters, checkLimit, describeFile, type Fields, fieldsOf, isFields, MB, present } from "../../content.ts";
import { fileRuleOf } from "../../file-rules.ts";
import { type Choice, isLabel, type LinkChoice, linkLines, linksOf } from "../../text/links.ts";
import { checkDraft, checkFile, visibleText } from "../graph.ts";
import { textRuleOf, textsOf } from "../text.ts";
import { isGroup } from "./address.ts";
import { componentsOf } from "./template.ts";

/** One request of a message. `media` refers to its file, once that is uploaded. */
export interface Part {
  /** The field of the request that has the content. It is absent if `native` has all of it. */
  readonly type?: string;
  readonly file?: MessageFile | undefined;
  content(given: { media: Fields; originalId: string | undefined }): Fields;
}

const CAPTION_CHARACTERS = 1024;
/** Every other format, such as GIF or HEIC, is sent as a document. */
const DOCUMENT: FileRule = { kind: "document", types: ["*/*"], bytes: 100 * MB };
const FILES: FileRule[] = [
  { kind: "image", types: ["image/jpeg", "image/png"], bytes: 5 * MB },
  { kind: "audio", types: ["audio/aac", "audio/amr", "audio/mpeg", "audio/mp4", "audio/ogg"], bytes: 16 * MB },
  { kind: "video", types: ["video/mp4", "video/3gpp"], bytes: 16 * MB },
  DOCUMENT,
];
export const WHATSAPP_RULES: ChannelRules = { text: textRuleOf("WhatsApp"), caption: CAPTION_CHARACTERS, files: FILES };
const BUTTONS = { most: 3, label: 20, id: 256 };
const LIST = { most: 10, label: 24, id: 200 };

/** The types of documents that Meta's upload accepts. */
const DOCUMENT_TYPES =
  /^(application\/(pdf|msword|vnd\.ms-(excel|powerpoint)|vnd\.openxmlformats-officedocument\.\w+ml\.(document|sheet|presentation))|image\/webp)$/;

export function mediaOf(file: MessageFile): FileRule {
  const { type, format } = describeFile(file);
  // WhatsApp plays Ogg only with Opus.
  if (format === "audio/ogg" && /codecs="?(?!opus)\w/i.test(file.type ?? "")) return DOCUMENT;
  const media = fileRuleOf(FILES, format) ?? DOCUMENT;
  // The hub can correct the media type of an upload. For a link, Meta uses the type that the linked server reports.
  const canCorrect = file.id !== undefined && (file.bytes ?? 0) <= media.bytes;
  return type === format || canCorrect ? media : DOCUMENT;
}

/**
 * Returns the media type for an upload, and another to try if Meta rejects that. Meta accepts few types of documents.
 * Others can go only as `text/plain`, with a name that keeps its extension.
 */
export function uploadTypesOf(file: MessageFile): [type: string, fallback?: string] {
  const { format } = describeFile(file);
  if (mediaOf(file) !== DOCUMENT) return [format === "audio/ogg" ? "audio/ogg; codecs=opus" : format];
  if (format.startsWith("text/")) return ["text/plain"];
  return DOCUMENT_TYPES.test(format) ? [format] : [format, "text/plain"];
}

const check = (what: string, text: string, limit: number) => checkLimit("WhatsApp", what, characters(text), limit);
const typed = (type: string, body: Fields): Fields => ({ type, [type]: body });
const plain = (type: string, body: Fields): Part => ({ type, content: () => typed(type, body) });

function filePart(file: MessageFile, caption?: string): Part {
  const { kind, bytes } = mediaOf(file);
  checkFile("WhatsApp", file, kind, bytes);
  const filename = kind === "document" ? describeFile(file).name : undefined;
  return { type: kind, file, content: ({ media }) => typed(kind, { ...media, ...present({ caption, filename }) }) };
}

function locationPart(location: NonNullable<Draft["location"]>): Part {
  return plain("location", { ...location, latitude: String(location.latitude), longitude: String(location.longitude) });
}

function linkPart(text: string, { text: display_text, url }: LinkChoice): Part {
  const action = { name: "cta_url", parameters: { display_text, url } };
  return plain("interactive", { type: "cta_url", body: { text }, action });
}

/** Shows the choices that are not links. */
function repliesPart(text: string | undefined, choices: readonly Choice[]): Part {
  if (text === undefined) throw invalidArgument("WhatsApp shows choices only below a text. Add text");
  const replies = [...choices.entries()].filter(([, { url }]) => url === undefined);
  checkLimit("WhatsApp", "The message", replies.length, LIST.most, "choices");
  const limits = replies.length <= BUTTONS.most ? BUTTONS : LIST;
  const rows = replies.map(([index, { id, text: title }]) => {
    check(`choices[${index}].text`, title, limits.label);
    check(`choices[${index}].id`, id, limits.id);
    if (id !== id.trim() || title.trim() === "")
      throw invalidArgument(
        `WhatsApp rejects choices[${index}], whose text is blank or whose id has outer spaces. Change it`,
      );
    return { id, title };
  });
  const body = { text };
  if (limits === LIST)
    return plain("interactive", { type: "list", body, action: { button: "Options", sections: [{ rows }] } });
  if (new Set(rows.map(({ title }) => title)).size < rows.length)
    throw invalidArgument("WhatsApp rejects buttons with the same text. Give each choice its own");
  const buttons = rows.map((reply) => ({ type: "reply", reply }));
  return plain("interactive", { type: "button", body, action: { buttons } });
}

function templatePart(draft: Draft, given: NonNullable<Draft["template"]>): Part {
  const { name, language } = given;
  const [file, ...others] = draft.files ?? [];
  const location = given.header?.type === "location" && file === undefined ? draft.location : undefined;
  if ((visibleText(draft) ?? draft.choices?.[0] ?? others[0]) !== undefined || draft.location !== location)
    throw invalidArgument(
      "A WhatsApp template can have only one file, or a location, for its header. Send other content separately",
    );
  if (file && mediaOf(file).kind === "audio")
    throw invalidArgument("The header of a WhatsApp template cannot be audio. Use an image, a video or a document");
  const header = file ? filePart(file) : location && locationPart(location);
  const rest = componentsOf(draft, given);
  const content: Part["content"] = (upload) => {
    const components = header ? [{ type: "header", parameters: [header.content(upload)] }, ...rest] : rest;
    const template = { name, language: { policy: "deterministic", code: language } };
    return typed("template", components.length > 0 ? { ...template, components } : template);
  };
  return { type: "template", file, content };
}

interface Layout {
  readonly texts: readonly string[];
  /** The last text with its buttons. It is not among `texts`. */
  readonly buttons?: Part;
}

/** A message can have one link button or some reply buttons, but not both. Other links become lines of its text. */
function layoutOf(draft: Draft): Layout {
  const { choices = [], split = false } = draft;
  const links = linksOf("WhatsApp", choices);
  const hasReplies = links.length < choices.length;
  const limit = hasReplies ? CAPTION_CHARACTERS : textRuleOf("WhatsApp").limit;
  const [own = ""] = split ? [] : textsOf(draft, "WhatsApp");
  if (!split) check(hasReplies ? "The text above choices" : draft.format ? "The formatted text" : "text", own, limit);

  const link = choices.length === 1 && !isGroup(draft.address) ? links[0] : undefined;
  if (link && isLabel(link.text, BUTTONS.label) && (split || characters(own) <= CAPTION_CHARACTERS)) {
    const texts = split ? textsOf(draft, "WhatsApp", { splits: true, lastLimit: CAPTION_CHARACTERS }) : [own];
    const last = texts.at(-1);
    if (last) return { texts: texts.slice(0, -1), buttons: linkPart(last, link) };
  }
  // The hub adds the link lines itself, so it splits the text if they push it over the limit.
  const layout = { below: linkLines(links), splits: true, lastLimit: limit };
  const texts = split || links.length > 0 ? textsOf(draft, "WhatsApp", layout) : [own].filter(Boolean);
  return hasReplies ? { texts: texts.slice(0, -1), buttons: repliesPart(texts.at(-1), choices) } : { texts };
}

/** Splits a message into its requests: files, location, and then text. Throws if WhatsApp would reject one. */
export function whatsappParts(draft: Draft): Part[] {
  checkDraft("WhatsApp", draft);
  const { files = [], location, template, reaction: emoji } = draft;
  if (emoji !== undefined)
    return [{ type: "reaction", content: ({ originalId }) => typed("reaction", { message_id: originalId, emoji }) }];
  if (template) return [templatePart(draft, template)];

  const { texts, buttons } = layoutOf(draft);
  const last = files.at(-1);
  const takesCaption = last !== undefined && mediaOf(last).kind !== "audio" && !buttons && texts.length === 1;
  const { type: ownType, text: textOptions } = fieldsOf(draft.native);
  const needsOwnPart = ownType === undefined && isFields(textOptions);
  // Meta does not say what a character is. A caption that fits in UTF-16 units fits in code points too.
  const caption = takesCaption && !needsOwnPart && (texts[0] ?? "").length <= CAPTION_CHARACTERS ? texts[0] : undefined;
  const parts = files.map((file, index) => filePart(file, index === files.length - 1 ? caption : undefined));
  if (location) parts.push(locationPart(location));
  if (caption === undefined) parts.push(...texts.map((body) => plain("text", { body })));
  if (buttons) parts.push(buttons);
  if (parts.length > 0) return parts;
  if (!("type" in fieldsOf(draft.native)))
    throw invalidArgument("The message has nothing that WhatsApp can show. Add text, a file, or native with a type");
  return [{ content: () => ({}) }];
}
