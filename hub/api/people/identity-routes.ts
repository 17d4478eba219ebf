import { ConcordError } from "../../../common/errors.ts";
import { Identity, IdentityPatch } from "../../history/model/access-schema.ts";
import { checked } from "../../history/model/input.ts";
import { type Call, json, type Route, route } from "../route.ts";

async function identityOf({ access, admission, delivery }: Omit<Call, "query" | "names">): Promise<Identity> {
  const identity = access.identity(admission);
  const displayName = identity.user === undefined ? undefined : await delivery.agents.nameOf(identity.user);
  return { ...identity, ...(displayName !== undefined && { displayName }) };
}

/** The operations about the caller. */
export const IDENTITY_ROUTES: readonly Route[] = [
  route({
    id: "me",
    method: "GET",
    path: "/v1/me",
    permission: "any",
    priority: "read",
    summary: "Describes the caller's token",
    response: json(Identity),
    handle: identityOf,
  }),
  route({
    id: "updateMe",
    method: "PATCH",
    path: "/v1/me",
    permission: "any",
    priority: "write",
    summary: "Sets the name with which the caller signs their replies in the console",
    body: IdentityPatch,
    response: json(Identity),
    async handle(call) {
      const { user } = call.access.identity(call.admission);
      if (user === undefined)
        throw new ConcordError("CONCORD_PERMISSION_DENIED", "Only a user has a name. Use a user's token");
      const name = checked("body", IdentityPatch, call.body).displayName.trim();
      await call.access.audited(call.admission, () => call.delivery.agents.rename(user, name));
      return identityOf(call);
    },
  }),
];
