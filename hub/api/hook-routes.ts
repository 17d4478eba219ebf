import { Type } from "typebox";
import { ConcordError } from "../../node/contract/errors.ts";
import type { Action } from "./access/audit.ts";
import { json, type PublicCall, type PublicRoute } from "./route.ts";

export const HOOKS = "/v1/hooks/";
const HOOK = { path: `${HOOKS}{account}`, permission: "public", priority: "hook" } as const;

/** The operations that channels call. The account's connector authenticates them, so they have no rate limit. */
export const HOOK_ROUTES: readonly PublicRoute[] = [
  {
    id: "receiveHook",
    method: "POST",
    ...HOOK,
    summary: "Takes a channel's signed events, and responds when they are durable. A sandbox takes a token instead",
    body: "bytes",
    response: json(Type.Object({})),
    async handle(call) {
      const {
        delivery,
        access,
        exchange,
        names: { account = "" },
      } = call;
      // A signature covers the exact bytes, so they are neither decoded nor parsed here.
      const hook = { headers: exchange.request.headers as Record<string, string>, body: await exchange.bytes() };
      const action = actionOf(call);
      let hasCheckedToken = false;
      try {
        await delivery.receive(account, hook, () => {
          hasCheckedToken = true;
          return access.admitHook(hook.headers["authorization"], action, account);
        });
      } catch (error) {
        // `admitHook` records its own denials.
        if (!hasCheckedToken) auditDenial(call, error);
        throw error;
      }
      return {};
    },
  },
  {
    id: "verifyHook",
    method: "GET",
    ...HOOK,
    summary: "Responds to the challenge with which a channel tests the hook",
    response: { "text/plain": Type.String() },
    handle(call) {
      const {
        delivery,
        exchange,
        names: { account = "" },
      } = call;
      const query = new URLSearchParams(exchange.request.url.replace(/^[^?]*/, ""));
      try {
        exchange.send(delivery.challenge(account, query), "text/plain; charset=utf-8");
      } catch (error) {
        auditDenial(call, error);
        throw error;
      }
    },
  },
];

const actionOf = ({ exchange }: PublicCall): Action => ({
  operation: exchange.observation.route.id,
  from: exchange.request.socket.remoteAddress,
});

/** Only an account that exists can deny a hook, so a stranger cannot write a name of their choice into the log. */
function auditDenial(call: PublicCall, error: unknown): void {
  if (ConcordError.is(error) && ["CONCORD_TOKEN_INVALID", "CONCORD_PERMISSION_DENIED"].includes(error.code))
    call.access.audit.denied(actionOf(call), error, { name: call.names["account"] });
}
