import { invalidArgument } from "../../../common/errors.ts";
import type { Draft } from "../connector.ts";
import { characters } from "../content.ts";

export type Choice = NonNullable<Draft["choices"]>[number];
export type LinkChoice = Choice & { readonly url: string };

/** The host needs a dot, because channels reject names such as `localhost`. A user name could disguise the host. */
const WEB_URL = /^https?:\/\/(?:(?:[\w-]+\.)+[a-z][a-z\d-]+|\d+(?:\.\d+){3})(?::[1-9]\d*)?(?:[/?#][!-~]*)?$/i;
const LONGEST_URL = 2000;

/** Returns a URL in a form that channels accept for a link, or undefined if it has none. */
export function webUrlOf(given: string): string | undefined {
  const parsed = given.length <= LONGEST_URL && /^https?:\/\//i.test(given) ? URL.parse(given) : null;
  return parsed === null
    ? undefined
    : [given, parsed.href].find((url) => url.length <= LONGEST_URL && WEB_URL.test(url));
}

/** Returns the URL of a choice that is a link. Throws if the channel would reject it. */
export function urlOfChoice(channel: string, { url }: Choice, index: number): string | undefined {
  const valid = url === undefined ? undefined : webUrlOf(url);
  if (url === undefined || valid !== undefined) return valid;
  throw invalidArgument(
    `choices[${index}].url is not a link that ${channel} can open. Use an HTTP or HTTPS URL of at most ` +
      `${LONGEST_URL} characters, with a host such as example.com and without a user name`,
  );
}

/** Returns the choices that are links. Throws if the channel would reject one. */
export const linksOf = (channel: string, choices: readonly Choice[]): LinkChoice[] =>
  choices.flatMap((choice, index) => {
    const url = urlOfChoice(channel, choice, index);
    return url === undefined ? [] : { ...choice, url };
  });

/** Returns whether a text can be the label of a button. */
export const isLabel = (text: string, limit: number): boolean => text.trim() !== "" && characters(text) <= limit;

/** Writes links as lines of text, for a channel that has no buttons for them. */
export const linkLines = (links: readonly LinkChoice[]): string =>
  links.map(({ text, url }) => `${text}: ${url}`).join("\n");
