import type { Finding } from "../../history/model/schema.ts";
import type { Account, Exchange } from "../connector.ts";
import { type ErrorTable, isInvalidToken, problemOf } from "./errors.ts";
import { listAt, textAt, valueAt } from "./fields.ts";
import { graph, type GraphSettings } from "./graph.ts";

// Providers implement only a part of the Graph API, and a token may be allowed to send but not to read. So a lookup that
// is rejected proves nothing, unless the token is invalid.

export interface Setup {
  /** The id of the phone number, Page or account. */
  readonly id: string;
  /** The id to which apps subscribe, if the account's settings have it. */
  readonly subscriptionId: string | undefined;
  /** The permission to send. Undefined if the API cannot list a token's permissions. */
  readonly permission: string | undefined;
  readonly errors: ErrorTable;
}

type StepResult = Omit<Finding, "step">;

export function* diagnose(account: Account<GraphSettings>, setup: Setup): Exchange<Finding[]> {
  const { settings } = account;
  const response = yield graph(settings, setup.id);
  const problem = problemOf(response, setup.errors);
  if (problem?.result === "retry" && (isInvalidToken(problem.code) || response.status === 401))
    return [{ step: "token", result: "failed", detail: problem.detail }];
  const query = new URLSearchParams({ input_token: settings.token }).toString();
  const token = setup.permission && valueAt((yield graph(settings, `debug_token?${query}`)).json, "data");
  const unreadable = problem && `Cannot read ${setup.id} with it, so check that id. ${problem.detail ?? ""}`;
  return [
    { step: "token", ...(unreadable ? { result: "warning", detail: unreadable } : lifetimeOf(token, setup)) },
    { step: "permissions", ...permissionsOf(token, setup) },
    { step: "webhook", ...(yield* webhookOf(account, setup, textAt(token, "app_id"))) },
  ];
}

function lifetimeOf(token: unknown, { id }: Setup): StepResult {
  // A token that never expires has the time 0.
  const expires = new Date(1000 * Number(valueAt(token, "expires_at")));
  if (!(expires.getTime() > 0)) return { result: "ok", detail: `It is valid for ${id}` };
  return { result: "warning", detail: `It expires at ${expires.toISOString()}. Replace it with a permanent one` };
}

function permissionsOf(token: unknown, { permission }: Setup): StepResult {
  if (permission === undefined || valueAt(token, "scopes") === undefined)
    return { result: "skipped", detail: "Meta does not list them for this token. Sending shows whether they suffice" };
  return listAt(token, "scopes").includes(permission)
    ? { result: "ok", detail: `The token has ${permission}` }
    : { result: "failed", detail: `The token lacks ${permission}. Create one with that permission` };
}

function* webhookOf(
  { settings, hookUrl }: Account<GraphSettings>,
  { subscriptionId, errors }: Setup,
  appId: string | undefined,
): Exchange<StepResult> {
  if (subscriptionId === undefined)
    return { result: "skipped", detail: "The account has no businessAccountId. A reply shows whether it works" };
  const response = yield graph(settings, `${subscriptionId}/subscribed_apps`);
  const problem = problemOf(response, errors);
  if (problem) return { result: "warning", detail: `Cannot list the subscribed apps. ${problem.detail ?? ""}` };
  const ids = listAt(response.json, "data").map(
    (app) => textAt(app, "id") ?? textAt(app, "whatsapp_business_api_data", "id"),
  );
  if (!ids.some((id) => id === (appId ?? id)))
    return { result: "failed", detail: "The app is not subscribed to this account. Save the account again" };
  return { result: "ok", detail: `The app is subscribed${hookUrl ? `. Its callback URL must be ${hookUrl}` : ""}` };
}
