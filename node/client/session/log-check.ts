import type { ConcordError } from "../../../common/errors.ts";
import { PROBE_KEY } from "../../contract/reserved-keys.ts";
import type { Bookmark, Verdict } from "../../contract/wire/bookmark.ts";
import { RETRY_ANYWHERE, RETRY_ELSEWHERE } from "./attempts.ts";
import { errorOf, type MemberConnection, type RequestOutcome, unreachable } from "./member-connection.ts";

/** Asks a member whether its log has the bookmark (adr/0077). Returns an error if it cannot say yet. */
export async function checkLog(connection: MemberConnection, bookmark: Bookmark): Promise<Verdict | ConcordError> {
  const failureOf = (outcome: Exclude<RequestOutcome, { readonly type: "answer" }>): Verdict | ConcordError => {
    if (outcome === undefined) return unreachable(connection.url, new Error("the connection was closed"));
    const mayPass = RETRY_ANYWHERE.has(outcome.code) || RETRY_ELSEWHERE.has(outcome.code) || !connection.open;
    return mayPass ? errorOf(outcome) : "unknown";
  };
  const status = await connection.request({ type: "status", bookmark }, () => ({})).outcome;
  if (status?.type !== "answer") return failureOf(status);
  if (status.reply.type === "status" && status.reply.verdict !== undefined) return status.reply.verdict;

  // Releases up to 0.4.0 ignore the bookmark. They still prove a loss if they lack its revision after a quorum request.
  if (status.revision >= bookmark.revision) return "unknown";
  const probe = await connection.request({ type: "writeRevision", key: PROBE_KEY }, () => ({})).outcome;
  if (probe?.type !== "answer") return failureOf(probe);
  // Over REST, that response has no revision.
  return probe.revision > 0 && probe.revision < bookmark.revision ? "lost" : "unknown";
}
