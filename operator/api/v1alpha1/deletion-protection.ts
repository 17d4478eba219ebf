import { GROUP, PLURAL } from "./cluster.ts";

type Json = Record<string, unknown>;

export const NAME = `deletion-protection.${GROUP}`;
const API_VERSION = "admissionregistration.k8s.io/v1";

/**
 * Builds the admission policy that rejects the deletion of a cluster with `spec.deletionProtection`. It does not block
 * the deletion of the namespace, because everything else in the namespace would be gone by then.
 */
export function buildDeletionProtection(): readonly Json[] {
  const policy = {
    apiVersion: API_VERSION,
    kind: "ValidatingAdmissionPolicy",
    metadata: { name: NAME },
    spec: {
      failurePolicy: "Fail",
      // These include the API server's defaults, so that a diff or another apply finds no drift.
      matchConstraints: {
        matchPolicy: "Equivalent",
        namespaceSelector: {},
        objectSelector: {},
        resourceRules: [
          { apiGroups: [GROUP], apiVersions: ["*"], operations: ["DELETE"], resources: [PLURAL], scope: "*" },
        ],
      },
      matchConditions: [
        { name: "protected", expression: "oldObject.?spec.?deletionProtection.orValue(false) == true" },
      ],
      validations: [
        {
          expression: "has(namespaceObject.metadata.deletionTimestamp)",
          reason: "Forbidden",
          message: "spec.deletionProtection is true: to delete the cluster, set it to false first",
        },
      ],
    },
  };
  const binding = {
    apiVersion: API_VERSION,
    kind: "ValidatingAdmissionPolicyBinding",
    metadata: { name: NAME },
    spec: { policyName: NAME, validationActions: ["Deny"] },
  };
  return [policy, binding];
}
