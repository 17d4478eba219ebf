import { type Static, Type } from "typebox";
import { kindOf } from "./row.ts";
import type { Message } from "./schema.ts";
import { CLOSED, count, name, optional } from "./schemas/fields.ts";

// Each attempt at a turn has a hidden row in its person's history, which no deletion of messages touches (ADR 72).

/** What the models of an attempt have used so far. */
export const TokenUsage = Type.Object(
  {
    model: optional(name("The model of the last step.")),
    inputTokens: optional(count("All input tokens, including cached ones.")),
    cachedTokens: optional(count("The input tokens that were read from a cache.")),
    outputTokens: optional(count("All output tokens, including those of reasoning.")),
    reasoningTokens: optional(count("The output tokens of reasoning.")),
  },
  CLOSED,
);
export type TokenUsage = Static<typeof TokenUsage>;

export type AttemptOutcome = "done" | "failed" | "stopped" | "abandoned";

export interface Usage extends TokenUsage {
  readonly endpoint: string;
  readonly turn: string;
  readonly attempt: number;
  /** It is absent while the attempt runs, and if its hub has crashed. */
  readonly outcome?: AttemptOutcome | undefined;
  readonly durationMs?: number | undefined;
  readonly firstWordMs?: number | undefined;
}

export interface UsageRecord extends Message {
  readonly usage: Usage;
}

export const USAGE_FIELDS = ["status", "time", "conversation", "usage"];

/** Turns lines with the JSON of any rows into those of the table `usage`. */
export function usageLines(lines: string, tenantOf: (person: string) => string): string {
  let usages = "";
  for (const line of lines.split("\n")) {
    const row = line.includes('"usage":') ? (JSON.parse(line) as UsageRecord) : undefined;
    if (row === undefined || kindOf(row) !== "usage") continue;
    const { person, conversation, time, usage } = row;
    usages += `${JSON.stringify({ person, tenant: tenantOf(person) || undefined, conversation, time, ...usage })}\n`;
  }
  return usages;
}
