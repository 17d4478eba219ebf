import { invalidArgument } from "../../../../common/errors.ts";
import type { MessageFile } from "../../../history/model/schema.ts";
import type { Draft } from "../../connector.ts";
import {
  characters,
  checkLimit,
  describeFile,
  type Fields,
  fieldsOf,
  isFields,
  locationText,
  MB,
} from "../../content.ts";
import { valueAt } from "../fields.ts";
import { checkDraft, checkFile, visibleText } from "../graph.ts";
import type { Platform } from "./events.ts";

/** One request of a message. */
export interface Part {
  readonly attachment?: { readonly type: string; readonly file: MessageFile };
  readonly message?: Fields;
  /** The fields of `native.message` that are about this part. */
  readonly native?: Fields;
}

/** The formats of each type of attachment. The first match counts. */
const FORMATS: Record<Platform, Record<string, RegExp>> = {
  Messenger: { image: /^image\/(jpeg|png|gif)$/, audio: /^audio\//, video: /^video\//, file: /./ },
  Instagram: {
    image: /^image\/(jpeg|png|gif)$/,
    audio: /^audio\/(aac|mp4|wav)$/,
    video: /^video\/(mp4|ogg|avi|x-msvideo|quicktime|webm)$/,
    file: /^application\/pdf$/,
  },
};

function filePart(file: MessageFile, platform: Platform): Part {
  const described = describeFile(file);
  // Messenger takes any type as a file, with a higher limit than that of an image.
  const format = platform === "Instagram" ? described.format : described.type;
  const [type] = Object.entries(FORMATS[platform]).find(([, formats]) => formats.test(format)) ?? [];
  if (type === undefined)
    throw invalidArgument(
      `${platform} does not accept ${JSON.stringify(described.name)}, which is ${described.type}. ` +
        "Send JPEG, PNG, GIF, AAC, M4A, WAV, MP4, OGG video, AVI, MOV, WebM or PDF, and give the file's type",
    );
  checkFile(platform, file, type, (type === "image" ? 8 : 25) * MB);
  return { attachment: { type, file } };
}

function quickRepliesOf(choices: NonNullable<Draft["choices"]>, platform: Platform): Fields[] {
  checkLimit(platform, "The message", choices.length, 13, "choices");
  return choices.map(({ id, text }, index) => {
    checkLimit(platform, `choices[${index}].text`, characters(text), 20);
    checkLimit(platform, `choices[${index}].id`, characters(id), 1000);
    if (text.trim() === "")
      throw invalidArgument(`${platform} rejects choices[${index}], whose text is blank. Give it a label`);
    return { content_type: "text", title: text, payload: id };
  });
}

/**
 * Gives each field of `native.message` to its part. A request has a text or an attachment but never both, so an
 * attachment in `native` changes the last file, or becomes a part of its own if it is a layout or there is no file.
 */
function withNative(parts: readonly Part[], native: Fields): Part[] {
  const { attachment, attachments, ...rest } = native;
  const fileAt = parts.findLastIndex((part) => part.attachment !== undefined);
  const isLayout = valueAt(attachment, "type") === "template" || Array.isArray(attachments);
  const hasText = parts.at(-1)?.message !== undefined && native["text"] !== null;
  const lastAt = parts.length - 1;
  if (isFields(attachment) && !isLayout && fileAt >= 0 && hasText)
    return parts
      .with(fileAt, { ...parts[fileAt], native: { attachment } })
      .with(lastAt, { ...parts[lastAt], native: rest });
  const isOwnPart = hasText ? isLayout || isFields(attachment) : isLayout && fileAt === lastAt;
  return isOwnPart || lastAt < 0 ? [...parts, { native }] : parts.with(lastAt, { ...parts[lastAt], native });
}

/** Splits a message into its requests: each file, and then the text. Throws if the channel would reject one. */
export function messengerParts(draft: Draft, platform: Platform): Part[] {
  checkDraft(platform, draft);
  const { files = [], choices = [], location } = draft;
  if (draft.template) throw invalidArgument(`${platform} has no approved templates. Send text, or a layout in native`);
  const text = [visibleText(draft), location && locationText(location)].filter(Boolean).join("\n");
  const what = location ? "The text with the location's link" : "text";
  if (platform === "Instagram") checkLimit(platform, what, Buffer.byteLength(text), 1000, "bytes");
  else checkLimit(platform, what, characters(text), 2000);

  const own = [...files.map((file) => filePart(file, platform)), ...(text ? [{ message: { text } }] : [])];
  if (own.length === 0 && draft.reaction === undefined && !("message" in fieldsOf(draft.native)))
    throw invalidArgument(`The message has no text or file, which ${platform} requires. Add one, or native.message`);
  const parts = withNative(own, fieldsOf(valueAt(draft.native, "message")));
  if (choices.length === 0) return parts;
  if (platform === "Instagram" && !text) throw invalidArgument("Instagram shows choices only below a text. Add text");
  // Quick replies disappear with the next message, so they belong to the last part.
  const last = parts.pop();
  return [...parts, { ...last, message: { ...last?.message, quick_replies: quickRepliesOf(choices, platform) } }];
}
