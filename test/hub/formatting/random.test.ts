import { expect, test } from "vitest";
import { IS_DEEP, sized } from "../../support/depth.ts";
import { choices, link } from "../../support/hub/meta.ts";
import { Prng } from "../../support/prng.ts";
import { type Channel, CHANNELS, type Content, deliver, TELEGRAM } from "./channels.ts";
import { GRAPHEMES, RandomMarkdown } from "./random-markdown.ts";

const CASES = sized(60, 3000);

const links = (count: number) =>
  Array.from({ length: count }, (_, at) => `https://shop.example/${at}`).map((url) => ({ id: url, text: "Open", url }));
const countIn = (text: string, wanted: string) => text.split(wanted).length - 1;

/** Sends one random message, and returns what is wrong with its parts. */
function check(channel: Channel, seed: number) {
  const random = new Prng(seed);
  const writer = new RandomMarkdown(random);
  const text = writer.document(random.chance(0.02) ? 50_000 : random.pick([0, 0, 300, 1000, 4000, 9000]));
  const [replies, linked] = [choices(random.pick([0, 0, 0, 2, 5])), links(random.pick([0, 0, 0, 1, 2, 4]))];
  const buttons = [...replies, ...linked];
  const content: Content = {
    text,
    // A short text must also arrive without `split`.
    split: Buffer.byteLength(text) > 400 || random.chance(0.5),
    ...(random.chance(0.9) && { format: "markdown" }),
    ...(buttons.length > 0 && { choices: buttons }),
    ...(random.chance(0.2) && { files: [link("a.png")] }),
  };
  const parts = deliver(channel, content, channel === TELEGRAM && random.chance(0.2));

  const shown = parts.map((part) => part.text).join("\n");
  const reachable = [shown, ...parts.flatMap(({ entities = [] }) => entities.map(({ url }) => url))].join("\n");
  const [requests, last] = [JSON.stringify(parts), JSON.stringify(parts.at(-1))];
  const wordsIn = (given: string) => given.match(/w\d+(x|ü|ж|longerword)/g) ?? [];
  const problems = [
    ...parts.flatMap(({ problem }) => problem ?? []),
    ...(parts.every((part) => part.text.isWellFormed()) ? [] : ["half a surrogate pair"]),
    ...(wordsIn(shown).join() === wordsIn(text).join() ? [] : ["words are lost, repeated or out of order"]),
    ...writer.targets.filter((target) => !reachable.includes(target)).map((target) => `lost ${target}`),
    ...GRAPHEMES.filter((each) => countIn(shown, each) !== countIn(text, each)).map((each) => `cut ${each}`),
    ...replies.filter(({ id }) => !last.includes(`"${id}"`)).map(({ id }) => `${id} is not in the last part`),
    ...linked.filter(({ url }) => !requests.includes(url)).map(({ url }) => `lost ${url}`),
  ];
  return { problems, parts: parts.length, words: writer.words.length, targets: writer.targets.length };
}

test.each(CHANNELS)(
  "$name accepts every part of random Markdown, and shows every word",
  { timeout: 900_000 },
  (channel) => {
    const total = { parts: 0, words: 0, targets: 0 };
    for (let seed = 1; seed <= CASES; seed++) {
      const { problems, ...counts } = check(channel, seed);
      expect(problems, `seed ${seed}`).toEqual([]);
      for (const name of ["parts", "words", "targets"] as const) total[name] += counts[name];
    }
    expect(total.parts).toBeGreaterThan(CASES);
    if (IS_DEEP)
      console.log(
        `${channel.name}: ${CASES} messages in ${total.parts} parts, none rejected. ` +
          `All ${total.words} words and ${total.targets} link targets arrived.`,
      );
  },
);
