import type { PersonInfo } from "./schema.ts";

const INTERNAL = ["attributes", "heldBy", "handoverReason", "conversation", "lastAgentReply", "silentUntil"];

/** Removes the fields that only staff may see. */
export const withoutInternals = (info: PersonInfo): PersonInfo =>
  Object.fromEntries(Object.entries(info).filter(([field]) => !INTERNAL.includes(field))) as PersonInfo;
