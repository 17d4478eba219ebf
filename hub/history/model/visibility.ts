import type { PersonInfo } from "./schema.ts";

const INTERNAL = ["attributes", "heldBy", "handoverReason", "conversation", "lastAgentReply", "silentUntil"] as const;

/** Removes the fields that only staff may see. */
export function withoutInternals(info: PersonInfo): PersonInfo {
  const own = { ...info };
  for (const field of INTERNAL) delete own[field];
  return own;
}
