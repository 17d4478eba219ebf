import type { ConcordClusterSpec } from "../api/v1alpha1/cluster.ts";
import { effectiveSpec } from "../api/v1alpha1/defaults.ts";
import { ANNOTATION } from "../resources/labels.ts";
import { quantityValue } from "../resources/quantity.ts";
import type { ClusterInfo, Observed } from "./observed.ts";
import { conditionOf } from "./status/condition-list.ts";
import { versionOf } from "./version.ts";

/** Returns whether the default quota fits the claims. The data of an older cluster may already exceed them. */
export const limitsQuota = ({ status }: ClusterInfo): boolean =>
  status.limitsQuota ?? conditionOf(status.conditions, "Ready") === undefined;

/**
 * Returns the spec for the members' configuration file. All members share the file, and one that finds an unknown
 * setting in it does not start, so a setting is left out until every present and future pod supports it.
 *
 * @param planned - the image of new members, which differs from the spec's if they take over the volumes of an older cluster
 */
export function supportedSpec(
  observed: Pick<Observed, "cluster" | "statefulSets" | "pods" | "volumeClaims" | "settings">,
  planned?: string,
): ConcordClusterSpec {
  const { cluster, statefulSets, pods, volumeClaims, settings } = observed;
  const isAnnotated = cluster.annotations[ANNOTATION.autoCompactionWhenFull] === "true";
  const { autoCompactionWhenFull = isAnnotated || undefined, extra = [], ...config } = cluster.spec.config ?? {};
  const desired = effectiveSpec(cluster.spec, cluster.status.image ?? settings.defaultImage);
  const images = [desired, { image: planned }, ...statefulSets, ...pods].flatMap(({ image }) => image ?? []);
  const supports = (minor: number): boolean =>
    images.every((each) => {
      const version = versionOf(each);
      return version === undefined ? each === settings.defaultImage : version[0] > 0 || version[1] >= minor;
    });
  // Some storage classes give a member the whole disk of its node, whatever it has claimed.
  const sizes = [desired.storage.size, ...volumeClaims.map(({ requestedSize }) => requestedSize)];
  const volume = {
    name: "volume-bytes",
    value: String(Math.ceil(Math.max(...sizes.map((size) => quantityValue(size) || 0)))),
  };
  return {
    ...cluster.spec,
    config: {
      ...config,
      ...(autoCompactionWhenFull !== undefined && supports(5) && { autoCompactionWhenFull }),
      extra: limitsQuota(cluster) && supports(7) ? [volume, ...extra] : extra,
    },
  };
}

/**
 * Returns the spec for the members' pods. Optional certificates open a cluster whose auth is not on, so pods get that
 * flag only if the spec names such a mode, or if they have it already. While auth is on, a token is enough without it.
 */
export function podSpecOf({ cluster: { spec }, statefulSets }: Observed): ConcordClusterSpec {
  const { clientAuthentication, ...client } = spec.tls?.client ?? {};
  const mayBeOpen =
    (spec.access?.mode ?? "On") !== "On" || statefulSets.some((each) => each.isCertificateOptional === true);
  return clientAuthentication !== "Optional" || mayBeOpen ? spec : { ...spec, tls: { ...spec.tls, client } };
}
