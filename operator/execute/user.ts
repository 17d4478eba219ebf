import { invariant } from "../../common/assert.ts";
import { secretData } from "../observe/object-info.ts";
import type { SecretObject } from "../observe/shapes.ts";
import {
  ifFound,
  type OpenCluster,
  PREVIOUS_TOKEN,
  type UserSnapshot,
  TOKEN_DESCRIPTION,
  tokenId,
} from "../observe/user.ts";
import { formatTime } from "../plan/time.ts";
import type { UserAction } from "../plan/user.ts";
import { userName, userOfRole, userRoleName } from "../resources/names.ts";
import { buildUserSecret, connectionData } from "../resources/user-secret.ts";
import { RESOURCES } from "../runtime/kubernetes-object.ts";
import type { ExecutorParts } from "./context.ts";

type UserContext = OpenCluster & Pick<ExecutorParts, "client" | "failpoint">;

/** Executes one action for a ConcordUser. It never overwrites a user or Secret that changed since it was observed. */
export async function executeForUser(context: UserContext, seen: UserSnapshot, action: UserAction): Promise<unknown> {
  const { access, signal } = context;
  const name = userName(seen.user);
  switch (action.type) {
    case "putRole":
      return access.putRole(userRoleName(name), { permissions: seen.permissions }, { signal });
    case "putUser": {
      const { disabled = false, requestsPerSecond = 0, epoch: ifEpoch = 0 } = seen.stored ?? {};
      const user = { roles: [userRoleName(name)], subjects: [...action.subjects], disabled, requestsPerSecond };
      return access.putUser(name, user, { signal, ifEpoch });
    }
    case "restoreToken":
      return createToken(context, name, tokenOf(seen, action.id));
    case "revokeToken":
      return access.tokens.revoke(action.id, { signal });
    case "writeSecret": {
      const token = tokenOf(seen, action.token) ?? (await createToken(context, name));
      return writeUserSecret(context, seen, {
        token,
        previous: tokenOf(seen, action.previous) ?? "",
        rotatedAt: action.rotatedAt,
      });
    }
    case "writeInheritedSecret":
      invariant(seen.inheritedTokens !== undefined, "The user has no inherited tokens");
      // Without a cluster ID, the next plan makes the tokens valid again if they were revoked.
      return writeUserSecret({ ...context, clusterId: "" }, seen, seen.inheritedTokens);
    case "writeSecretWithoutToken":
      return writeUserSecret(context, seen, { token: "", previous: "", rotatedAt: Date.now() });
  }
}

/** Removes the users, roles and tokens of deleted ConcordUsers. The role goes last, because it marks what remains. */
export async function removeFormerUsers(
  { access, signal }: Pick<OpenCluster, "access" | "signal">,
  isPresent: (username: string) => boolean,
): Promise<string[]> {
  const removed: string[] = [];
  for (const { name: role } of await access.roles({ signal })) {
    const name = userOfRole(role);
    if (name === undefined || isPresent(name)) continue;
    const user = await ifFound(access.user(name, { signal }));
    if (user?.roles.includes(role) === true) await access.deleteUser(name, { signal, ifEpoch: user.epoch });
    await access.deleteRole(role, { signal });
    removed.push(name);
  }
  return removed;
}

async function writeUserSecret(
  context: UserContext,
  seen: UserSnapshot,
  { token, previous, rotatedAt }: { readonly token: string; readonly previous: string; readonly rotatedAt: number },
): Promise<unknown> {
  const { client, cluster, clusterId, authorities, signal } = context;
  const { user, secretObject } = seen;
  await context.failpoint("before:writeUserSecret");
  const values = {
    ...connectionData(cluster, userName(user), authorities),
    token,
    password: token,
    [PREVIOUS_TOKEN]: previous,
  };
  const data = Object.fromEntries(
    Object.entries(values).map(([key, value]) => [key, Buffer.from(value).toString("base64")]),
  );
  const secret = buildUserSecret(user, clusterId, formatTime(rotatedAt));
  if (secretObject === undefined) return client.create<SecretObject>({ ...secret, data }, { signal });
  const metadata = { ...secret.metadata, resourceVersion: secretObject.metadata.resourceVersion };
  return client.patchMerge(RESOURCES.secrets, metadata.namespace, metadata.name, { metadata, data }, { signal });
}

async function createToken({ access, signal }: OpenCluster, user: string, token?: string): Promise<string> {
  const request = { user, description: TOKEN_DESCRIPTION, ...(token === undefined ? {} : { token }) };
  return (await access.tokens.create(request, { signal })).token;
}

function tokenOf({ secretObject, providedToken }: UserSnapshot, id: string | undefined): string | undefined {
  if (id === undefined) return undefined;
  const data = secretObject && secretData(secretObject);
  return [providedToken, data?.get("token"), data?.get(PREVIOUS_TOKEN)].find((token) => tokenId(token) === id);
}
