import type { PROVIDERS } from "./provider.ts";

export interface Bot {
  /** An apologizing handler catches the error of its last attempt. A careful one has `wholeAnswers` and a fallback text. */
  readonly handler: "plain" | "apologizing" | "careful";
  readonly library: string;
  readonly provider: keyof typeof PROVIDERS;
}

/** The texts that a customer gets. */
export type Outcome = string;

interface Difference {
  readonly releases: readonly ("0.3.0" | "0.4.0" | "0.5.0")[];
  readonly what: string;
  covers(bot: Bot, before: Outcome, now: Outcome): boolean;
}

const isAnswer = (outcome: Outcome): boolean => !["", "Apology", "Fallback"].includes(outcome);
const isEarlyEnd = ({ provider }: Bot): boolean => ["insufficient_system_resource", "model_length"].includes(provider);

export const DIFFERENCES: readonly Difference[] = [
  {
    releases: ["0.3.0"],
    what: "The streams of OpenAI's SDK and of LangChain are read, instead of rejected",
    covers: ({ library }, before, now) =>
      ["OpenAI", "LangChain"].includes(library) && !isAnswer(before) && isAnswer(now),
  },
  {
    releases: ["0.3.0"],
    what: "A filtered or refused answer is not sent",
    covers: ({ provider }, _, now) => ["filtered text", "refusal"].includes(provider) && !isAnswer(now),
  },
  {
    releases: ["0.3.0"],
    what: "A turn that ends with only a tool call is set aside at once, because its last attempt would repeat the tool",
    covers: ({ provider }, before, now) => provider === "only tools" && before === "Apology" && now === "",
  },
  {
    releases: ["0.3.0", "0.4.0"],
    what: "A call that the AI SDK repeats keeps the text of its first try, as a paragraph",
    covers: ({ library }, _, now) => library.endsWith("streamRetries") && now.startsWith("The total is 12\n\nNo"),
  },
  {
    releases: ["0.3.0", "0.4.0", "0.5.0"],
    what: "An answer that its provider has broken off is retried, also without wholeAnswers",
    covers: ({ handler, provider }, before, now) =>
      handler !== "careful" &&
      provider === "insufficient_system_resource" &&
      before === "The total is 12" &&
      now === "No, you cannot return this.",
  },
  {
    releases: ["0.4.0"],
    what: "A handler without a fallback text reaches its last attempt, and apologizes",
    covers: ({ handler }, before, now) => handler === "apologizing" && before === "" && now === "Apology",
  },
  {
    releases: ["0.4.0"],
    what: "Text is sent if version 5 of the AI SDK does not know why it ended",
    covers: ({ library }, _, now) => library.startsWith("AI SDK 5") && ["Yes.", "The total is 12"].includes(now),
  },
  {
    releases: ["0.4.0"],
    what: "LangChain's answers end as those of OpenAI's SDK do, if it does not know their finish reason",
    covers: (bot, _, now) =>
      bot.library === "LangChain" &&
      (bot.provider === "eos" || (isEarlyEnd(bot) && bot.handler !== "careful")) &&
      isAnswer(now),
  },
  {
    releases: ["0.4.0"],
    what: "With wholeAnswers, an answer that its provider has broken off is not sent",
    covers: (bot, before) => bot.handler === "careful" && isEarlyEnd(bot) && before === "The total is 12",
  },
];
