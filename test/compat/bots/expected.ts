import type { PROVIDERS } from "./provider.ts";

export interface Bot {
  /** An apologizing handler catches the error of its last attempt. A lenient one turns the defaults off. */
  readonly handler: "plain" | "apologizing" | "lenient";
  readonly library: string;
  readonly provider: keyof typeof PROVIDERS;
}

const WHOLE = "No, you cannot return this.";
const HALF = "The total is 12";
const BUILT_IN = "Sorry, I cannot answer that right now.";
const FAILED = { plain: BUILT_IN, apologizing: "Apology", lenient: "" };

/** Returns the texts that a bot's customer gets. */
export function expectedOutcome({ handler, library, provider }: Bot): string {
  const failed = FAILED[handler];
  // A failure that would repeat has no last attempt, in which a handler could apologize.
  const final = handler === "lenient" ? "" : BUILT_IN;
  const isStrict = handler !== "lenient";
  const isAiSdk = library.startsWith("AI SDK");
  // A stream of plain text has no finish reason, and version 5 of the AI SDK drops those that it does not know. Half an
  // answer then has the same chunks as a whole one (ADR 56).
  const isText = library.endsWith("as text");
  const hidesRareReasons = isText || library.startsWith("AI SDK 5");
  // With `streamRetries`, the AI SDK repeats the call within one stream.
  const retried = library.endsWith("streamRetries") ? `${HALF}\n\n${WHOLE}` : WHOLE;
  switch (provider) {
    case "whole":
    case "status 503":
      return WHOLE;
    case "reasoning between texts":
      return `No. ${WHOLE}`;
    case "eos":
      return "Yes.";
    case "length":
      return isStrict && !isText ? final : HALF;
    case "model_length":
      return isStrict && !hidesRareReasons ? final : HALF;
    case "insufficient_system_resource":
      return hidesRareReasons ? HALF : WHOLE;
    case "closed connection":
      return hidesRareReasons ? HALF : retried;
    case "never a finish reason":
      return hidesRareReasons ? "Yes." : failed;
    case "filtered text":
      return isText ? HALF : final;
    case "refusal":
      // The AI SDK's text includes a refusal. LangChain drops one from its stream, which leaves an empty answer.
      if (isAiSdk && isText) return "No";
      return isText || library === "LangChain" ? failed : final;
    case "error in the stream":
      return isAiSdk && isText ? HALF : retried;
    case "tool and text":
      if (isAiSdk) return `One moment.${isText ? "" : "\n\n"}${WHOLE}`;
      return isStrict && !isText ? final : "One moment.";
    case "only tools":
    case "filtered wholly":
      return isText ? failed : final;
    case "empty":
    case "status 400":
    case "status 401":
      return failed;
  }
}
