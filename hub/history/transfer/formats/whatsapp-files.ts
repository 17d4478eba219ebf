// Finds the attachments in a message's text. The words around a name are translated, so only punctuation is matched.

/** "<attached: NAME>" on iPhones, "NAME (file attached)" on Android, and "NAME <attached>" on early iPhones. */
const NAMED =
  /<[^<>:：\n]{1,30}[:：] ?([^<>\n]{1,255}\.\w{1,8}) ?>|^([^\n/]{1,255}\.\w{1,8}) ?[(（<][^()（）<>\n]{1,30}[)）>]\s*?(?:\n|$)/u;
/** The names that WhatsApp gives to files. Some on Android end in a dot. */
const GENERATED =
  /\b\d{8}-[^\s<>]{0,255}\.\w{1,8}|\b[A-Z]{3}-\d{8}-WA\d+\.\w{0,8}|\b\d{4}-\d\d-\d\d-[A-Z]+-\d{8}\.\w{1,8}/g;
const BRACKETS = /[<(（[]([^<>\n]{1,300})[>)）\]]/g;
/** iPhones write "image omitted" after U+200E and the caption, and Android writes "<Media omitted>" before it. */
const OMITTED = /^(?:\u200e|<[^<>\n]{1,40}>\s*?(?:\n|$))|\u200e[^\u200e<>\n]{1,40}(?:\u200e<[^<>\n]{1,60}>\s*)?$/;

export interface Media {
  /** Whether the message has a file, even if the export leaves it out. */
  readonly isMedia: boolean;
  readonly names: readonly string[];
  /** The lines that name no file. */
  readonly caption: string;
}

/** Yields the parts of a line that can be a file's name: in brackets with other words, or before or after brackets. */
function* candidates(line: string): Generator<string> {
  for (const { 1: inner = "" } of line.matchAll(BRACKETS)) {
    for (const { index } of inner.matchAll(/[\s:：]/g)) yield* [inner.slice(index + 1), inner.slice(0, index)];
  }
  if (line.length > 600) return;
  for (const { index } of line.matchAll(/[<(（[]/g)) yield line.slice(0, index);
  for (const { index } of line.matchAll(/[>)）\]]/g)) yield line.slice(index + 1);
}

/** Finds the attachments in a message's text. `hasFile` returns whether the export contains a file. */
export function mediaOf(text: string, hasFile: (name: string) => boolean): Media {
  if (!/[<(（[\u200e]|\.\w|-WA/.test(text)) return { isMedia: false, names: [], caption: text };
  const plain = text.replace(/[\u200e\u200f\u202a-\u202e\u2066-\u2069]/g, "");
  const [, ios, android] = NAMED.exec(plain) ?? [];
  const named = ios ?? android;
  let isMedia = named !== undefined || OMITTED.test(text);
  const names = new Set<string>();
  const caption = plain.split("\n").filter((line) => {
    const generated: string[] = line.match(GENERATED) ?? [];
    const bracketed = /[<(（[]/.test(line) ? [...candidates(line)].map((name) => name.trim()) : [];
    // "example.com (our site)" looks like an attachment too, so a missing file counts only if WhatsApp named it.
    const name =
      bracketed.find(hasFile) ??
      bracketed.find((each) => generated.includes(each) || (each === named && /^\d{8}-/.test(each)));
    isMedia ||= name !== undefined;
    const found = name ?? [line.trim(), ...generated].find((each) => each.includes(".") && hasFile(each));
    if (found !== undefined) names.add(found);
    return found === undefined;
  });
  return { isMedia, names: [...names], caption: caption.join("\n").trim() };
}
