import type { FormerBlock } from "./formats/whatsapp-former.ts";
import { identityOf, idWith } from "./formats/whatsapp.ts";
import type { Context } from "./context.ts";
import { findStored, listStored } from "./stored.ts";

/** What an iPhone writes in place of a file, after a caption or the name of a document, and before a note of an edit. */
const PHRASE = /.\u200e([^\u200e<>\n]{1,40})(?:\u200e<[^<>\n]*>)?$/s;
const ATTACHED = /(?<=.)\u200e<[^<>\n]+>/s;
const PHRASES_MAX = 20;

/**
 * Finds messages that version 0.2.0 imported without their files. It treated "Offer.pdf document omitted" as text, so
 * the id depends on a phrase that an export with media lacks. The phrase is localized, so it is taken from stored
 * messages.
 */
export class OmittedFiles {
  readonly #context: Context;
  readonly #phrases = new Map<string, ReadonlySet<string>>();

  constructor(context: Context) {
    this.#context = context;
  }

  /** Returns the identity under which a message with a file is stored as text, if it is. */
  async identityOf(
    conversation: string,
    { sender, text }: FormerBlock,
    wallClock: number,
  ): Promise<unknown[] | undefined> {
    if (!ATTACHED.test(text)) return undefined;
    const phrases = this.#phrases.get(conversation) ?? (await this.#collect(conversation));
    this.#phrases.set(conversation, phrases);
    for (const phrase of phrases) {
      const omitted = text.replace(ATTACHED, () => `\u200e${phrase}`);
      const identity = identityOf({ sender, text: omitted, isMedia: false }, wallClock);
      if (await findStored(this.#context, idWith(this.#context.digest, conversation, identity))) return identity;
    }
    return undefined;
  }

  async #collect(conversation: string): Promise<Set<string>> {
    const phrases = new Set<string>();
    let cursor: string | undefined;
    do {
      const options = { conversation, cursor, limit: 1000 };
      const page = await listStored(this.#context, options);
      for (const { role, text = "" } of page.items) {
        const phrase = role === undefined ? PHRASE.exec(text)?.[1] : undefined;
        if (phrase !== undefined && phrases.size < PHRASES_MAX) phrases.add(phrase.trim());
      }
      ({ cursor } = page);
    } while (cursor !== undefined);
    return phrases;
  }
}
