import { secretData } from "../observe/object-info.ts";
import type { IssueCaAction } from "../plan/actions.ts";
import { StaleObservationError } from "../runtime/errors.ts";
import { type CaData, changeCa, type ProvidedPair } from "../tls/ca.ts";
import type { ActionContext } from "./context.ts";
import { writeSecret } from "./secret-write.ts";

export async function executeIssueCa(context: ActionContext, action: IssueCaAction): Promise<void> {
  const { secret, resourceVersion, givenBy } = action;
  const present = resourceVersion === undefined ? {} : await dataOf(context, secret.metadata.name);
  const given = givenBy === undefined ? undefined : ((await dataOf(context, givenBy)) as ProvidedPair);
  await writeSecret(context, secret, await changeCa(action, present, given), resourceVersion);
}

async function dataOf(context: ActionContext, name: string): Promise<CaData> {
  const secret = await context.secrets.read(context.cluster.namespace, name, context.signal);
  if (secret === undefined) throw new StaleObservationError(`Secret ${name} not found`);
  return Object.fromEntries(secretData(secret));
}
