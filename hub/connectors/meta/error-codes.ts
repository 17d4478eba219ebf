import type { Rejected, Retry } from "../connector.ts";

// What the hub does about each of Meta's errors. The manual's tables are generated from these rows.

export type Reaction = Pick<Retry, "cause"> | Pick<Rejected, "reason" | "isUnknown" | "concernsAll">;

export interface ErrorRow {
  /**
   * A space-separated list of codes, ranges such as `200-299`, or `code/subcode` pairs. `10/` is code 10 without a
   * subcode, and `/2018300` is that subcode of any code. The most specific entry wins.
   */
  readonly codes: string;
  readonly meaning: string;
  readonly reaction: Reaction;
  readonly source: keyof typeof SOURCES;
}

export const SOURCES = {
  Graph: "https://developers.facebook.com/docs/graph-api/guides/error-handling",
  "Rate limits": "https://developers.facebook.com/docs/graph-api/overview/rate-limiting",
  WhatsApp: "https://developers.facebook.com/docs/whatsapp/cloud-api/support/error-codes",
  Messenger: "https://developers.facebook.com/docs/messenger-platform/error-codes",
  pywa: "https://github.com/david-lev/pywa/blob/master/pywa/errors.py",
};

const rowsFrom = (source: ErrorRow["source"], ...rows: [codes: string, Reaction, meaning: string][]): ErrorRow[] =>
  rows.map(([codes, reaction, meaning]) => ({ codes, meaning, reaction, source }));

/**
 * An error that may affect one person or the whole account. The hub tells which by whether other conversations fail
 * too.
 */
export const UNKNOWN: Reaction = { reason: "channel", isUnknown: true };

const FOR_ALL: Reaction = { reason: "template", concernsAll: true };

const SHARED = [
  ...rowsFrom(
    "Graph",
    ["1 2", { cause: "channel" }, "Meta has a problem"],
    ["102 190", { cause: "attention" }, "The token has expired or was revoked"],
    ["3 200-299", { cause: "attention" }, "The app or token lacks a permission"],
    ["368", { cause: "attention" }, "The account is blocked for a policy violation"],
    ["100/33", { reason: "content", isUnknown: true }, "An id is wrong, or the token may not use it"],
    ["100", { reason: "content" }, "A parameter or file is invalid"],
  ),
  ...rowsFrom("Rate limits", ["4 17 32 341 613 80000-80014", { cause: "account" }, "The app or account is too fast"]),
];

export const WHATSAPP_ERRORS: readonly ErrorRow[] = [
  ...SHARED,
  ...rowsFrom(
    "WhatsApp",
    ["131056", { cause: "conversation" }, "Too many messages to one person"],
    ["130429", { cause: "account" }, "The number is too fast"],
    ["131000 131016 131057 133004", { cause: "channel" }, "Meta has a problem, or maintains the account"],
    ["0 10 131005", { cause: "attention" }, "The token is invalid or lacks a permission"],
    ["131031 131048", { cause: "attention" }, "The account is locked, or may send no more for now"],
    ["131042", { cause: "attention" }, "The payment method has a problem"],
    ["33 133010", { cause: "attention" }, "The number was deleted or is not registered"],
    ["131047", { reason: "window_closed" }, "The 24-hour window has closed"],
    ["131026 130403", { reason: "unreachable" }, "The person cannot get messages, or you blocked them"],
    ["131050", { reason: "opted_out" }, "The person has stopped marketing messages"],
    ["131049 130472", { reason: "held_back" }, "Meta withholds marketing from this person"],
    ["132001 132015 132016", FOR_ALL, "The template does not exist, or is paused or disabled"],
    ["132000-132018 134100-134103", { reason: "template" }, "The template or its values cannot be used"],
    ["131008 131009 131051-131053", { reason: "content" }, "A field or file is invalid"],
  ),
  ...rowsFrom(
    "pywa",
    ["131208", { cause: "conversation" }, "Too many requests for groups"],
    ["2494100", { cause: "channel" }, "Meta maintains the number"],
    ["131037 131045 133016", { cause: "attention" }, "The number's name or registration is not approved"],
    ["131044 131064", { cause: "attention" }, "The account is limited for its payments or templates"],
    ["131030", { reason: "unreachable" }, "The person is not a recipient of the test number"],
    ["131021 131062 137000", { reason: "unreachable" }, "The recipient is you, needs a number, or has a new key"],
    ["131020 131041 131207", { reason: "unreachable" }, "The group is empty, unknown or suspended"],
    ["131063", FOR_ALL, "Marketing templates are turned off"],
    ["132068 132069", { reason: "content" }, "The flow is blocked or throttled"],
    ["130497 135000", UNKNOWN, "The person's country is restricted, or Meta names no cause"],
  ),
];

/** Instagram has the same list. */
export const MESSENGER_ERRORS: readonly ErrorRow[] = [
  ...SHARED,
  ...rowsFrom("Graph", ["10/", { cause: "attention" }, "The app or token lacks a permission"]),
  ...rowsFrom(
    "Messenger",
    ["613/2018338", { cause: "conversation" }, "Too many tagged messages to one person"],
    ["1200", { cause: "channel" }, "The message could not be sent for now"],
    ["2022 10/1893063 100/2534029", { cause: "attention" }, "The account is restricted from sending"],
    ["36103 100/2534013 /2534077", { cause: "attention" }, "The Instagram account is not linked or not eligible"],
    ["10/2018278 10/2018065 10/2534022", { reason: "window_closed" }, "The 24-hour window has closed"],
    ["551 10/2018108 200/1545041", { reason: "unreachable" }, "The person has blocked you or is unavailable"],
    ["100/2018001 100/2534014", { reason: "unreachable" }, "The address is unknown"],
    ["10/1893015", { reason: "opted_out" }, "The person has stopped marketing messages"],
    ["4/2018354 9/2018352 613/1893016 /2018144", { reason: "held_back" }, "The person has had enough notifications"],
    ["10/1404170", { reason: "held_back" }, "The Page may not ask for opt-ins for now"],
    ["/2018300 /2018321 100/2534037", { reason: "channel" }, "Another app controls the conversation"],
    ["9000001", { reason: "content" }, "The quoted message was deleted"],
  ),
];
