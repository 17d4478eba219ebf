import { GROUP } from "./cluster.ts";

type Json = Record<string, unknown>;

const NAME = `downgrade-warning.${GROUP}`;
const API_VERSION = "admissionregistration.k8s.io/v1";

const fieldsOf = (object: string): string =>
  `dyn(${object}).spec.versions[0].schema.openAPIV3Schema.properties.spec.properties`;

/** CEL has no recursion, so this compares two levels. That covers `access` and `destination.sealKeySecretRef`. */
const KEEPS_ALL_FIELDS =
  "variables.before.all(field, field in variables.after && (!has(variables.before[field].properties) || " +
  "has(variables.after[field].properties) && " +
  "variables.before[field].properties.all(inner, inner in variables.after[field].properties)))";

/**
 * Builds the policy that warns when a Concord CRD is replaced by one with fewer fields, as `helm rollback` can do.
 * Kubernetes then prunes those fields from the resources. Some tools hide warnings, so a schedule also labels its
 * encrypted backups, and reports the first one without encryption.
 */
export function buildDowngradeWarning(): readonly Json[] {
  const policy = {
    apiVersion: API_VERSION,
    kind: "ValidatingAdmissionPolicy",
    metadata: { name: NAME },
    spec: {
      // The policy also sees other projects' CRDs, and must never affect them.
      failurePolicy: "Ignore",
      // These include the API server's defaults, so that GitOps tools find no drift.
      matchConstraints: {
        matchPolicy: "Equivalent",
        namespaceSelector: {},
        objectSelector: {},
        resourceRules: [
          {
            apiGroups: ["apiextensions.k8s.io"],
            apiVersions: ["v1"],
            operations: ["UPDATE"],
            resources: ["customresourcedefinitions"],
            scope: "*",
          },
        ],
      },
      matchConditions: [{ name: "concord", expression: `request.name.endsWith('.${GROUP}')` }],
      variables: [
        { name: "before", expression: fieldsOf("oldObject") },
        { name: "after", expression: fieldsOf("object") },
      ],
      validations: [
        {
          expression: KEEPS_ALL_FIELDS,
          message:
            "this older CRD has fewer fields, and Kubernetes will prune the missing ones from your resources. Without sealKeySecretRef, new backups are not encrypted. Apply your manifests again after the next upgrade",
        },
      ],
    },
  };
  const binding = {
    apiVersion: API_VERSION,
    kind: "ValidatingAdmissionPolicyBinding",
    metadata: { name: NAME },
    spec: { policyName: NAME, validationActions: ["Warn", "Audit"] },
  };
  return [policy, binding];
}
