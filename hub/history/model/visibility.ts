import type { PersonInfo } from "./schema.ts";

/** Removes the fields that only staff may see. */
export function withoutInternals(info: PersonInfo): PersonInfo {
  const { attributes: _, heldBy: _heldBy, handoverReason: _reason, ...own } = info;
  return own;
}
