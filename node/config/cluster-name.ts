import type { About } from "../contract/console.ts";
import type { Settings } from "./schema.ts";
import { listenAddress } from "./values.ts";

/** The `--initial-cluster-token` of `concord dev`. */
export const DEV_CLUSTER_TOKEN = "concord-local";

/** The host that the operator gives a member: `<cluster>-m<serial>-0.<cluster>-peers.<namespace>.svc`. */
const OPERATOR_HOST = /^([a-z0-9-]+)-m\d+-0\.\1-peers\.([a-z0-9-]+)\.svc$/;

/**
 * Returns the cluster's display name. It is not a setting, because a new flag would restart every pod when the operator
 * is upgraded. Any other `--initial-cluster-token` is not shown, because some users treat it as a secret.
 */
export function clusterName(
  settings: Pick<Settings, "clusterUid" | "advertiseClientUrls" | "initialClusterToken">,
): Pick<About, "name" | "kubernetes"> {
  const [url = ""] = settings.advertiseClientUrls;
  const [, name, namespace] = OPERATOR_HOST.exec(listenAddress(url).host) ?? [];
  if (settings.clusterUid !== "" && name !== undefined && namespace !== undefined)
    return { name, kubernetes: { name, namespace } };
  return { name: settings.initialClusterToken === DEV_CLUSTER_TOKEN ? "dev" : "concord" };
}
