import type { Failure } from "../../history/model/schema.ts";
import type { HttpResponse, Rejected, Retry } from "../connector.ts";
import { fieldsOf } from "../content.ts";
import { type ErrorRow, type Reaction, UNKNOWN } from "./error-codes.ts";
import { textAt, valueAt } from "./fields.ts";

export { MESSENGER_ERRORS, WHATSAPP_ERRORS } from "./error-codes.ts";
export type ErrorTable = readonly ErrorRow[];

const LONGEST_PAUSE_MS = 3_600_000;

export const isInvalidToken = (code: string | undefined): boolean => code === "190" || code === "102";

function reactionTo(code: string | undefined, subcode: string, table: ErrorTable): Reaction | undefined {
  const find = (matches: (entry: string) => boolean) => table.find(({ codes }) => codes.split(" ").some(matches));
  const covers = (entry: string): boolean => {
    const [first, last = first] = entry.split("-");
    return Number(code) >= Number(first) && Number(code) <= Number(last);
  };
  return (find((entry) => entry === `${code ?? ""}/${subcode}` || entry === `/${subcode}`) ?? find(covers))?.reaction;
}

function describe(error: unknown, table: ErrorTable) {
  const code = textAt(error, "code");
  const summary = textAt(error, "message") ?? textAt(error, "title");
  const detail = [summary, textAt(error, "error_data", "details") ?? textAt(error, "error_user_msg")].filter(Boolean);
  const meaning = reactionTo(code, textAt(error, "error_subcode") ?? "", table);
  return { code, meaning, detail: detail.join(": ").slice(0, 1000) };
}

/** Translates the error of a receipt. It is final, even if the same code in a response would be retried. */
export function failureOf(error: unknown, table: ErrorTable): Failure {
  const { code, meaning, detail } = describe(error, table);
  const reason = meaning && "reason" in meaning ? meaning.reason : "channel";
  return { reason, ...(code && { code }), ...(detail && { detail }) };
}

/** Returns the account's problem if its owner must act on a receipt's error, such as a failed payment. */
export function problemInReceipt(error: unknown, table: ErrorTable): string | undefined {
  const { code = "", meaning, detail } = describe(error, table);
  const needsOwner = meaning && "cause" in meaning && meaning.cause === "attention";
  return needsOwner ? problemText("attention", code, detail || "A message was not delivered") : undefined;
}

/** Returns whether every recipient of a message would get a receipt's error. */
export const concernsAll = (error: unknown, table: ErrorTable): true | undefined =>
  "concernsAll" in (describe(error, table).meaning ?? {}) || undefined;

/** Classifies an error by its HTTP status. This covers unlisted codes, and responses of a proxy in front of Meta. */
function meaningOfStatus(status: number, error: unknown): Reaction {
  if (status === 401) return { cause: "attention" };
  if (status === 429) return { cause: "account" };
  if (status === 413) return { reason: "content" };
  const isTransient = status >= 500 || status === 408 || valueAt(error, "is_transient") === true;
  return isTransient || (status < 400 && error === undefined) ? { cause: "channel" } : UNKNOWN;
}

function nextStep(cause: Retry["cause"], code: string): string {
  if (isInvalidToken(code)) return "Save the account with a new token.";
  if (code === "131048") return "Check the number's daily limit and quality in WhatsApp Manager, and wait a day.";
  if (code === "131042") return "Add or correct the payment method in WhatsApp Manager.";
  if (cause === "account") return "The hub waits and retries. If this continues, lower the account's perSecond.";
  return cause === "attention" ? "Check the account and its token in Meta's dashboard." : "The hub will retry.";
}

const problemText = (cause: Retry["cause"], code: string, detail: string): string =>
  `Meta returned error ${code}: ${detail.replace(/\.$/, "")}. ${nextStep(cause, code)}`;

/** Returns the minutes after which a rate limit of a business use case ends. Meta states them in a header. */
function minutesToAccess({ headers }: HttpResponse): number {
  try {
    const uses = Object.values(fieldsOf(JSON.parse(headers["x-business-use-case-usage"] ?? "{}"))).flat();
    return Math.max(0, ...uses.map((use) => Number(textAt(use, "estimated_time_to_regain_access")) || 0));
  } catch {
    return 0;
  }
}

/** Classifies a failed response as a retry or a rejection. Returns undefined for a success. */
export function problemOf(response: HttpResponse, table: ErrorTable): Retry | Rejected | undefined {
  const { status, json, headers } = response;
  const error = valueAt(json, "error") ?? undefined;
  if (status < 300 && json !== undefined && error === undefined) return undefined;
  const described = describe(error, table);
  const { code = String(status), meaning = meaningOfStatus(status, error) } = described;
  const detail = described.detail || `Unexpected response with HTTP status ${status}`;
  if ("reason" in meaning) return { result: "rejected", ...meaning, code, detail };
  const seconds = Number(headers["retry-after"]) || (meaning.cause === "account" ? 60 * minutesToAccess(response) : 0);
  return {
    result: "retry",
    ...meaning,
    code,
    afterMs: seconds > 0 ? Math.min(1000 * seconds, LONGEST_PAUSE_MS) : undefined,
    detail: problemText(meaning.cause, code, detail),
  };
}
