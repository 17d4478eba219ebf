import type { Failure } from "../../history/model/schema.ts";
import type { HttpResponse, Rejected, Retry } from "../connector.ts";
import { textAt, valueAt } from "./fields.ts";

/** Maps a code, or `code/subcode`, to its meaning. The pair takes precedence. */
export type ErrorTable = ReadonlyMap<string, Meaning>;
type Meaning = Pick<Retry, "cause"> | Pick<Failure, "reason">;
type Row = readonly [Meaning, ...codes: (number | string)[]];

const range = (first: number, last: number) => Array.from({ length: last - first + 1 }, (_, index) => first + index);
const tableOf = (...rows: Row[]): ErrorTable =>
  new Map(rows.flatMap(([meaning, ...codes]) => codes.map((code) => [String(code), meaning] as const)));

export const WHATSAPP_ERRORS = tableOf(
  [{ cause: "conversation" }, 131056],
  [{ cause: "account" }, 4, 17, 80007, 130429],
  [{ cause: "channel" }, 1, 2, 131000, 131016, 131057, 133004],
  [{ cause: "attention" }, 0, 10, 190, ...range(200, 299), 368, 131005, 131031, 131042, 131048, 133010],
  [{ reason: "window_closed" }, 131047],
  [{ reason: "unreachable" }, 131026, 130403],
  [{ reason: "opted_out" }, 131050],
  [{ reason: "held_back" }, 131049, 130472],
  [{ reason: "template" }, ...range(132000, 132018)],
  [{ reason: "content" }, 100, 131008, 131009, 131051, 131053],
);

export const MESSENGER_ERRORS = tableOf(
  [{ cause: "account" }, 4, 17, 32, 613],
  [{ cause: "channel" }, 1, 2, 1200],
  [{ cause: "attention" }, 190, 200, "10/1893063"],
  [{ reason: "window_closed" }, "10/2018278", "10/2018065", "10/2534022"],
  // Code 200 with this subcode concerns one person, and must not stop the account.
  [{ reason: "unreachable" }, 551, "10/2018108", "200/1545041"],
  [{ reason: "content" }, 100],
);

export const INVALID_TOKEN = "190";

function describe(error: unknown, table: ErrorTable) {
  const code = textAt(error, "code");
  const summary = textAt(error, "message") ?? textAt(error, "title");
  const detail = [summary, textAt(error, "error_data", "details") ?? textAt(error, "error_user_msg")].filter(Boolean);
  const meaning = table.get(`${code ?? ""}/${textAt(error, "error_subcode") ?? ""}`) ?? table.get(code ?? "");
  return { code, meaning, detail: detail.join(": ").slice(0, 1000) };
}

/** Translates the error of a receipt. It is final, even if the same code in a response would be retried. */
export function failureOf(error: unknown, table: ErrorTable): Failure {
  const { code, meaning, detail } = describe(error, table);
  const reason = meaning && "reason" in meaning ? meaning.reason : "channel";
  return { reason, ...(code && { code }), ...(detail && { detail }) };
}

/** Classifies an error by its HTTP status. This covers unlisted codes, and responses of a proxy in front of Meta. */
function meaningOfStatus(status: number, error: unknown): Meaning {
  if (status === 401) return { cause: "attention" };
  if (status === 429) return { cause: "account" };
  const isTransient = status >= 500 || status === 408 || valueAt(error, "is_transient") === true;
  return isTransient || (status < 400 && error === undefined) ? { cause: "channel" } : { reason: "channel" };
}

function nextStep(cause: Retry["cause"], code: string): string {
  if (code === INVALID_TOKEN) return "Save the account with a new token.";
  return cause === "attention" ? "Check the account and its token in Meta's dashboard." : "The hub will retry.";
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
  const seconds = Number(headers["retry-after"]);
  return {
    result: "retry",
    ...meaning,
    code,
    afterMs: seconds > 0 ? Math.min(seconds, 3600) * 1000 : undefined,
    detail: `Meta returned error ${code}: ${detail.replace(/\.$/, "")}. ${nextStep(meaning.cause, code)}`,
  };
}
