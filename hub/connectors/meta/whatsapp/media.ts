import type { Exchange, Located, Missing, Retry } from "../../connector.ts";
import { failureOf, problemOf, WHATSAPP_ERRORS } from "../errors.ts";
import { numberAt, textAt, valueAt } from "../fields.ts";
import { bearer, graph, type GraphSettings, incomplete, isAtMeta } from "../graph.ts";

/** In a lookup, this code concerns the file and not the account. */
const UNKNOWN_OBJECT = "100";
/** Only these hosts and the API's own get the token with a download. */
const MEDIA_HOSTS = /\.(fbsbx\.com|facebook\.com|fbcdn\.net|whatsapp\.net)$/;

/** A link expires after 5 minutes, so every attempt looks up a new one. A link in a webhook is never used. */
export function* locateMedia(id: string, settings: GraphSettings): Exchange<Located | Missing | Retry> {
  const response = yield graph(settings, encodeURIComponent(id));
  const problem = problemOf(response, WHATSAPP_ERRORS);
  // Meta's errors do not tell a file that has expired from one that it cannot provide at the moment.
  if (problem?.result === "rejected" || problem?.code === UNKNOWN_OBJECT) {
    const detail = failureOf(valueAt(response.json, "error"), WHATSAPP_ERRORS).detail ?? problem.detail;
    return { result: "missing", code: problem.code, detail: detail ?? "WhatsApp does not have the file" };
  }
  const { json } = response;
  const link = URL.parse(textAt(json, "url") ?? "");
  if (problem || link === null) return problem ?? incomplete("url");
  const headers = isAtMeta(link.href, MEDIA_HOSTS, settings) ? bearer(settings) : {};
  return {
    result: "located",
    request: { method: "GET", url: link.href, headers },
    type: textAt(json, "mime_type"),
    bytes: numberAt(json, "file_size") || undefined,
    sha256: textAt(json, "sha256"),
  };
}
