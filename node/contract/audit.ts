import { type Static, Type } from "typebox";

export interface AuditQuery {
  /** `next` of the previous page. @default from the oldest line; backward, from the newest */
  readonly cursor?: string | undefined;
  /** Each page is older than the one before it. */
  readonly backward?: boolean | undefined;
  /** Skips files that ended before this time, in Unix milliseconds. */
  readonly sinceMs?: number | undefined;
  /** Skips files that began after this time, in Unix milliseconds. */
  readonly untilMs?: number | undefined;
}

export const AuditPage = Type.Object({
  lines: Type.Array(Type.String(), { description: "Oldest first, exactly as written, so that they can be verified" }),
  next: Type.String({
    description:
      "Cursor for the following lines, including those written later; when reading backward, for the preceding lines",
  }),
  more: Type.Boolean({ description: "Whether another page is already available" }),
});
export type AuditPage = Static<typeof AuditPage>;
