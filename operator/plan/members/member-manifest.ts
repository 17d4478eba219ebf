import { ANNOTATION } from "../../resources/labels.ts";
import { memberName } from "../../resources/names.ts";
import type { KubernetesObject } from "../../resources/object.ts";
import { buildStatefulSet } from "../../resources/statefulset.ts";
import { everJoined, type View } from "../view.ts";

/** Builds the desired StatefulSet of a member. */
export function memberManifest(
  view: View,
  serial: number,
  state: { readonly serving: boolean; readonly stopped: boolean },
): KubernetesObject {
  const { cluster, settings } = view.observed;
  const name = memberName(cluster, serial);
  const isNew = !view.members.some((member) => member.name === name && everJoined(member));
  return buildStatefulSet(cluster, cluster.spec, {
    serial,
    image: view.spec.image,
    ...state,
    leaving: isNew ? view.leaving : undefined,
    restartedAt: cluster.annotations[ANNOTATION.restartedAt],
    assignsUserIds: settings.assignsUserIds,
  });
}
