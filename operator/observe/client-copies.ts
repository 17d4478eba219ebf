import { clientCopies } from "../plan/certificates/client-copies.ts";
import type { ClientCopyInfo, ClusterInfo } from "../plan/observed.ts";
import { isRejected } from "../runtime/api-error.ts";
import { secretInfo } from "./object-info.ts";
import type { NamedCache } from "./named-cache.ts";
import type { SecretObject } from "./shapes.ts";

/** This is short because an application can be reinstalled at any time, and its pods wait for the Secret's data. */
const AGE_MS_MAX = 4_000;

/** Reads the Secrets in other namespaces that should receive the client certificate. */
export const observeClientCopies = (
  secrets: NamedCache<SecretObject>,
  cluster: ClusterInfo,
  signal: AbortSignal,
): Promise<readonly ClientCopyInfo[]> =>
  Promise.all(
    clientCopies(cluster, cluster.spec).map(async (copy) => {
      try {
        const secret = await secrets.get(copy.namespace, copy.name, signal, AGE_MS_MAX);
        return { ...copy, secret: secret && secretInfo(secret, [], undefined), unreadable: undefined };
      } catch (error) {
        if (!isRejected(error)) throw error;
        return { ...copy, secret: undefined, unreadable: error.message };
      }
    }),
  );
