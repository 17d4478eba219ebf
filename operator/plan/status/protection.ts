import type { ConditionValue } from "../../api/v1alpha1/conditions.ts";
import { NAME } from "../../api/v1alpha1/deletion-protection.ts";
import type { Observed } from "../observed.ts";

const POLICY = `ValidatingAdmissionPolicy ${NAME}`;

/** Reports whether the API server enforces `spec.deletionProtection`. */
export function protectionCondition({ cluster, isDeletionPolicyInstalled }: Observed): ConditionValue {
  if (cluster.spec.deletionProtection !== true) return { status: "False", reason: "NotWanted", message: "" };
  if (isDeletionPolicyInstalled === true) return { status: "True", reason: "Enforced", message: "" };
  if (isDeletionPolicyInstalled === undefined) {
    const message = `The operator may not read ${POLICY}. To check the protection, run kubectl delete with --dry-run=server`;
    return { status: "Unknown", reason: "PolicyUnreadable", message };
  }
  const message = `spec.deletionProtection has no effect, because ${POLICY} or its binding is missing. Set crds.install in the operator's chart, or apply crds/deletion-protection.yaml`;
  return { status: "False", reason: "NotEnforced", message };
}
