// Encodes the value that a channel appends to the link of a template's button.

/** WhatsApp rejects a value unless these characters are percent-encoded. */
const UNSAFE = /[^\w.~/?#=&%+,;@!$'()*-]|%(?![\da-f]{2})/giu;

export const encodedLink = (link: string): string => link.toWellFormed().replace(UNSAFE, encodeURIComponent);

/**
 * Escapes the characters of a user's text that would become a part of the link's syntax. A text that is already encoded
 * stays as it is, and so does a path or a query, unless it follows a parameter's name.
 *
 * @param before - the start of the link's value
 */
export function escapedInLink(text: string, before = ""): string {
  const isEncoded = /%[\da-f]{2}/i.test(text) && encodedLink(text) === text;
  const isSyntax = !/=[^&]*$/.test(before) && /[/?=]|.#/.test(text);
  return isEncoded || isSyntax ? text : text.replace(/[#&+%]/g, encodeURIComponent);
}
