import { secretData } from "../observe/object-info.ts";
import type { IssueLeavesAction } from "../plan/actions.ts";
import { StaleObservationError } from "../runtime/errors.ts";
import { issueLeaves } from "../tls/leaves.ts";
import type { ActionContext } from "./context.ts";
import { readCa, writeSecret } from "./secret-write.ts";

export async function executeIssueLeaves(context: ActionContext, action: IssueLeavesAction): Promise<void> {
  const authorities = {
    client: await readCa(context, "client"),
    peer: await readCa(context, "peer"),
  };
  const providers = [...action.leaves.map(({ givenBy }) => givenBy), ...action.trust.map(({ alsoOf }) => alsoOf)];
  const given = new Map<string, ReadonlyMap<string, string>>();
  for (const name of new Set(providers)) {
    if (name === undefined) continue;
    const secret = await context.secrets.read(context.cluster.namespace, name, context.signal);
    // An additional CA bundle may be missing, but a provided certificate must exist.
    if (secret !== undefined) given.set(name, secretData(secret));
    else if (action.leaves.some(({ givenBy }) => givenBy === name)) {
      throw new StaleObservationError(`Secret ${name} not found`);
    }
  }
  await writeSecret(context, action.secret, await issueLeaves(action, authorities, given), action.resourceVersion);
}
