import { LIMITS } from "../../model/limits.ts";
import { type Block, readHeader } from "./whatsapp-lines.ts";
import { parseStamp, type Stamp } from "./whatsapp-time.ts";

// Divides a chat into messages as version 0.2.0 did, mistakes included, because the ids of stored messages are hashes
// of the result. Nothing here may change (hub/adr/0027).

export interface FormerBlock {
  readonly where: string;
  readonly firstLine: string;
  readonly stamp?: Stamp;
  readonly sender?: string | undefined;
  text: string;
}

const HEADER = /^\p{Cf}*(?:\[(?<ios>[^\]]{8,70})\]:? ?|(?<other>[\p{L}\p{Nd}].{7,70}?)(?<end>\s[-–]\s|: ))/u;
const SENDER = /^(.{1,120}?)[:：](?:\s|$)/u;

export class FormerBlockReader {
  #block: FormerBlock | undefined;
  #style: string | undefined;

  /** Returns the block that this line completes. */
  push(line: string, where: string): FormerBlock | undefined {
    const next = this.#begin(line, where);
    const block = this.#block;
    if (next === undefined && block !== undefined) {
      if (block.text.length <= LIMITS.messageBytes) block.text += `\n${line}`;
      return undefined;
    }
    this.#block = next ?? (line.trim() === "" ? undefined : { where, firstLine: line, text: line });
    return block;
  }

  get last(): FormerBlock | undefined {
    return this.#block;
  }

  #begin(line: string, where: string): FormerBlock | undefined {
    const header = HEADER.exec(line);
    const { ios, other = "", end = "]" } = header?.groups ?? {};
    const stamp = parseStamp(ios ?? other);
    if (!header || !stamp) return undefined;
    const rest = line.slice(header[0].length);
    const [prefix = "", name] = SENDER.exec(rest) ?? [];
    const sender =
      (name?.match(/["“”„«»]/g)?.length ?? 0) % 2 === 0
        ? name?.replace(/[\u200e\u200f\u202a-\u202e]/g, "").trim()
        : undefined;
    const style = `${stamp.style} ${stamp.timeFirst} ${end.trim().replace("–", "-")}`;
    this.#style ??= style;
    if (style !== this.#style && (sender === undefined || stamp.timeFirst || end === ": ")) return undefined;
    return { where, firstLine: line, stamp, sender, text: sender === undefined ? rest : rest.slice(prefix.length) };
  }
}

const ATTACHED =
  /<[^<>:\n]{1,30}: ?[^<>\n]{1,255}\.\w{1,8}>|^\p{Cf}*[^\n/]{1,255}\.\w{1,8} \([^()\n]{1,30}\)\s*?(?:\n|$)/u;
const OMITTED = /^(?:\u200e|<[^<>\n]{1,40}>\s*?(?:\n|$))/;

export const wasMedia = ({ sender, text }: FormerBlock): boolean =>
  sender !== undefined && (OMITTED.test(text) || ATTACHED.test(text));

/** Returns whether a participant wrote a block, which makes it eligible to identify the chat. */
export const wasWritten = ({ sender, text }: FormerBlock): boolean =>
  sender !== undefined && !text.startsWith("\u200e");

/** Converts a block of the 0.2.0 reader to a `Block` with the same lines. */
export function renewed({ where, firstLine, stamp, text }: FormerBlock): Block {
  const header = stamp && readHeader(firstLine);
  const more = text.includes("\n") ? text.slice(text.indexOf("\n")) : "";
  return { where, header, body: firstLine.slice(header?.length ?? 0) + more };
}
