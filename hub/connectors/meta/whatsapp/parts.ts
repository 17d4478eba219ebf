import { invalidArgument } from "../../../../common/errors.ts";
import type { MessageFile } from "../../../history/model/schema.ts";
import type { Draft } from "../../connector.ts";
import { characters, checkLimit, describeFile, type Fields, fieldsOf, isFields, MB, present } from "../../content.ts";
import { checkDraft, checkFile, visibleText } from "../graph.ts";

/** One request of a message. `media` refers to its file, once that is uploaded. */
export interface Part {
  /** The field of the request that has the content. It is absent if `native` has all of it. */
  readonly type?: string;
  readonly file?: MessageFile | undefined;
  content(given: { media: Fields; originalId: string | undefined }): Fields;
}

const CAPTION_CHARACTERS = 1024;
const DOCUMENT = { kind: "document", megabytes: 100 };
/** Every other format, such as GIF or HEIC, is sent as a document. */
const MEDIA = [
  { kind: "image", megabytes: 5, types: /^image\/(jpeg|png)$/ },
  { kind: "audio", megabytes: 16, types: /^audio\/(aac|amr|mpeg|mp4|ogg)$/ },
  { kind: "video", megabytes: 16, types: /^video\/(mp4|3gpp)$/ },
];
const BUTTONS = { most: 3, label: 20, id: 256 };
const LIST = { most: 10, label: 24, id: 200 };

/** The types of documents that Meta's upload accepts. */
const DOCUMENT_TYPES =
  /^(application\/(pdf|msword|vnd\.ms-(excel|powerpoint)|vnd\.openxmlformats-officedocument\.\w+ml\.(document|sheet|presentation))|image\/webp)$/;

function mediaOf(file: MessageFile): typeof DOCUMENT {
  const { type, format } = describeFile(file);
  // WhatsApp plays Ogg only with Opus.
  if (format === "audio/ogg" && /codecs="?(?!opus)\w/i.test(file.type ?? "")) return DOCUMENT;
  const media = MEDIA.find(({ types }) => types.test(format)) ?? DOCUMENT;
  // The hub can correct the type of an upload, but Meta gets that of a link from its server.
  const canCorrect = file.id !== undefined && (file.bytes ?? 0) <= media.megabytes * MB;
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
  const { kind, megabytes } = mediaOf(file);
  checkFile("WhatsApp", file, kind, megabytes * MB);
  const filename = kind === "document" ? describeFile(file).name : undefined;
  return { type: kind, file, content: ({ media }) => typed(kind, { ...media, ...present({ caption, filename }) }) };
}

function choicesPart(text: string | undefined, choices: NonNullable<Draft["choices"]>): Part {
  if (text === undefined) throw invalidArgument("WhatsApp shows choices only below a text. Add text");
  check("The text above choices", text, CAPTION_CHARACTERS);
  checkLimit("WhatsApp", "The message", choices.length, LIST.most, "choices");
  const limits = choices.length <= BUTTONS.most ? BUTTONS : LIST;
  const rows = choices.map(({ id, text: title }, index) => {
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

function templatePart(draft: Draft, { name, language, values = [] }: NonNullable<Draft["template"]>): Part {
  const [file, ...others] = draft.files ?? [];
  if (visibleText(draft) ?? draft.location ?? draft.choices?.[0] ?? others[0])
    throw invalidArgument("A WhatsApp template can have only one file, for its header. Send other content separately");
  if (file && mediaOf(file).kind === "audio")
    throw invalidArgument("The header of a WhatsApp template cannot be audio. Use an image, a video or a document");
  const header = file && filePart(file);
  const parameters = Object.entries(values).map(([key, text]) => {
    if (/^\s*$|[\n\t]| {5}/.test(text))
      throw invalidArgument(
        `WhatsApp rejects the template value ${JSON.stringify(key)}. Use one line of text without tabs, and with at most 4 spaces in a row`,
      );
    check("A template value", text, 32_768);
    return { type: "text", text, ...(!Array.isArray(values) && { parameter_name: key }) };
  });
  const content: Part["content"] = (given) => {
    const components = [
      ...(header ? [{ type: "header", parameters: [header.content(given)] }] : []),
      ...(parameters.length > 0 ? [{ type: "body", parameters }] : []),
    ];
    const template = { name, language: { policy: "deterministic", code: language } };
    return typed("template", components.length > 0 ? { ...template, components } : template);
  };
  return { type: "template", file, content };
}

/** Splits a message into its requests: files, location, and then text. Throws if WhatsApp would reject one. */
export function whatsappParts(draft: Draft): Part[] {
  checkDraft("WhatsApp", draft);
  const { files = [], choices = [], location, template, reaction: emoji } = draft;
  if (emoji !== undefined)
    return [{ type: "reaction", content: ({ originalId }) => typed("reaction", { message_id: originalId, emoji }) }];
  if (template) return [templatePart(draft, template)];

  const text = visibleText(draft);
  check("text", text ?? "", 4096);
  const last = files.at(-1);
  const takesCaption = last !== undefined && mediaOf(last).kind !== "audio" && choices.length === 0;
  const { type: ownType, text: textOptions } = fieldsOf(draft.native);
  const needsOwnPart = ownType === undefined && isFields(textOptions);
  // Meta does not say what a character is. A caption that fits in UTF-16 units fits in code points too.
  const caption = takesCaption && !needsOwnPart && (text ?? "").length <= CAPTION_CHARACTERS ? text : undefined;
  const parts = files.map((file, index) => filePart(file, index === files.length - 1 ? caption : undefined));
  if (location) {
    const { latitude, longitude } = location;
    parts.push(plain("location", { ...location, latitude: String(latitude), longitude: String(longitude) }));
  }
  if (choices.length > 0) parts.push(choicesPart(text, choices));
  else if (text !== caption) parts.push(plain("text", { body: text }));
  if (parts.length > 0) return parts;
  if (!("type" in fieldsOf(draft.native)))
    throw invalidArgument("The message has nothing that WhatsApp can show. Add text, a file, or native with a type");
  return [{ content: () => ({}) }];
}
