import { textOf, utf8, visible } from "./bytes.ts";

/** One argument of a shell command. People paste these commands, so a key must never be able to end its quotes. */
export function shellWord(word: string | Uint8Array): string {
  const text = typeof word === "string" ? word : textOf(word);
  if (text !== undefined && /^[\w@%+:,./-][\w@%+=:,./-]*$/.test(text)) return text;
  if (text !== undefined && visible(text) === text) return `'${text.replaceAll("'", "'\\''")}'`;
  const bytes = Array.from(typeof word === "string" ? utf8(word) : word, (byte) => {
    const letter = String.fromCharCode(byte);
    return /[\w./-]/.test(letter) ? letter : `\\x${byte.toString(16).padStart(2, "0")}`;
  });
  return `$'${bytes.join("")}'`;
}
