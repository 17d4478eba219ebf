import type { ConcordClusterSpec } from "../../api/v1alpha1/cluster.ts";
import { ANNOTATION } from "../../resources/labels.ts";
import { clientSecretName, type ClusterName } from "../../resources/names.ts";
import type { CopyClientSecretAction } from "../actions.ts";
import { secretOf } from "./ca.ts";
import type { ClientCopyInfo, SecretInfo } from "../observed.ts";
import type { View } from "../view.ts";

/** The copies of the client certificate to write to other namespaces, and any problems that prevent them. */
export interface ClientCopiesPlan {
  readonly actions: readonly CopyClientSecretAction[];
  readonly faults: readonly string[];
  /** Unix milliseconds, or undefined if no early requeue is needed. */
  readonly nextDueAt: number | undefined;
}

/** Pods may be waiting for a Secret that is about to be created, so it is polled more often than a steady cluster. */
const REQUEUE_MS = 5_000;

/** The Secrets that `spec.tls.client.copies` names. */
export const clientCopies = (
  cluster: ClusterName,
  { tls }: ConcordClusterSpec,
): readonly Pick<ClientCopyInfo, "namespace" | "name">[] =>
  (tls?.client?.copies ?? []).map(({ namespace, secretName }) => ({
    namespace,
    name: secretName ?? clientSecretName(cluster),
  }));

/**
 * Plans the copies of the client certificate. Both sides must opt in: the cluster names the Secret, and the Secret
 * names the cluster. Otherwise, anyone who can create a ConcordCluster could write to any namespace.
 */
export function planClientCopies(view: View, now: number): ClientCopiesPlan {
  const { cluster, clientCopies: copies } = view.observed;
  const source = secretOf(view, clientSecretName(cluster));
  const plans = copies.map((copy) => planCopy(view, copy, source));
  const faults = plans.flatMap(({ fault }) => fault ?? []);
  return {
    actions: plans.flatMap(({ action }) => action ?? []),
    faults,
    nextDueAt: faults.length === 0 ? undefined : now + REQUEUE_MS,
  };
}

interface CopyPlan {
  readonly action?: CopyClientSecretAction;
  readonly fault?: string;
}

function planCopy(
  { observed: { cluster, rejections } }: View,
  { namespace, name, secret, unreadable }: ClientCopyInfo,
  source: SecretInfo | undefined,
): CopyPlan {
  const place = `Secret ${namespace}/${name}`;
  if (unreadable !== undefined) {
    const next = `Create a Role in ${namespace} that allows the operator to get and patch it`;
    return { fault: `Cannot read ${place}: ${unreadable}. ${next}` };
  }
  const consent = `${cluster.namespace}/${cluster.name}`;
  // A missing Secret and a missing annotation get the same message, so that it does not reveal which Secrets exist.
  if (secret?.annotations[ANNOTATION.clientOf] !== consent) {
    return {
      fault: `${place} with the annotation ${ANNOTATION.clientOf}: ${consent} not found. Create it without data`,
    };
  }
  if (source === undefined || secret.deleting || isSame(secret, source)) return {};
  const { resourceVersion } = secret;
  const object = { apiVersion: "v1", kind: "Secret", metadata: { name, namespace } };
  // A rejection applies only to these versions of the target and the source.
  const hash = `${resourceVersion} ${source.resourceVersion}`;
  const rejection = rejections.find((each) => each.kind === "Secret" && each.name === name && each.hash === hash);
  return {
    ...(rejection?.retry === false ? {} : { action: { type: "copyClientSecret", object, resourceVersion, hash } }),
    ...(rejection === undefined ? {} : { fault: `Cannot update ${place}: ${rejection.message}` }),
  };
}

const isSame = (copy: SecretInfo, source: SecretInfo): boolean =>
  copy.certificates["tls.crt"]?.keyMatches === true &&
  ["ca.crt", "tls.crt"].every((key) => {
    const [has = [], wanted = []] = [copy, source].map(({ certificates }) => certificates[key]?.fingerprints);
    return has.join() === wanted.join();
  });
