import { type Static, Type } from "typebox";

export interface AuditQuery {
  /** `next` of the page before. @default from the oldest line */
  readonly cursor?: string | undefined;
  /** Leaves out the files that ended before this time, unix ms. */
  readonly sinceMs?: number | undefined;
}

export const AuditPage = Type.Object({
  lines: Type.Array(Type.String(), { description: "Oldest first, exactly as written, so that they can be verified" }),
  next: Type.String({ description: "The cursor for the lines behind these, also for those that are written later" }),
  more: Type.Boolean({ description: "Whether another page is there already" }),
});
export type AuditPage = Static<typeof AuditPage>;
