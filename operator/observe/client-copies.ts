import { clientCopies } from "../plan/certificates/client-copies.ts";
import type { ClientCopyInfo, ClusterInfo } from "../plan/observed.ts";
import { isRejected } from "../runtime/api-error.ts";
import { secretInfo } from "./object-info.ts";
import type { NamedCache } from "./named-cache.ts";
import type { SecretObject } from "./shapes.ts";

/** An application may be reinstalled at any time, and its pods wait until the Secret is filled again. */
const AGE_MS_MAX = 4_000;

/** Reads the Secrets of other namespaces that are to get the client's certificate. */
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
