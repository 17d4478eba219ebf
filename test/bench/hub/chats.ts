import { Prng } from "../../support/prng.ts";
import type { Sample } from "./subjects.ts";

const WORDS = 5000;
const CONVERSATION_MESSAGES = 16;
const START_MS = Date.UTC(2026, 0, 1);
const GAP_MS = 30_000;

/** Made-up words. The frequent ones come first and are short, as in a language. */
const VOCABULARY = ((random) =>
  Array.from({ length: WORDS }, (_, rank) =>
    Array.from({ length: 2 + Math.floor(Math.log(rank + 1) * random.float()) }, (_, at) =>
      random.pick((at % 2 ? "aeeiou" : "bcdfghlmnnprsstttw").split("")),
    ).join(""),
  ))(new Prng("words"));

/** A message of a support chat, with about 55 bytes of text on average. Its words follow Zipf's law. */
export function chatMessage(random: Prng, number: number): Required<Omit<Sample, "id">> {
  const words = Array.from(
    { length: 1 + Math.floor(-12 * Math.log(1 - random.float())) },
    () => VOCABULARY[Math.floor(WORDS ** random.float()) - 1],
  );
  return {
    conversation: `c${Math.floor(number / CONVERSATION_MESSAGES)}`,
    role: number % 2 ? "assistant" : "user",
    time: new Date(START_MS + number * GAP_MS + random.below(GAP_MS)).toISOString(),
    text: words.join(" ") + random.pick([".", ".", ".", "?", "?", "!", "", " 👍"]),
  };
}
