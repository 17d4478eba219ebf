import { Type, type Static } from "typebox";
import { conditionList, intOrString, namespaceName, reference } from "./parts.ts";

/** ConcordTenant, `concord.io/v1alpha1`: one team's key prefix and quotas in a cluster. */
export const TENANT_KIND = "ConcordTenant";
export const TENANT_PLURAL = "concordtenants";
export const TENANT_NAME_LENGTH_MAX = 63;

const UNITS: Readonly<Record<string, number>> = { k: 1e3, M: 1e6, G: 1e9, Ki: 2 ** 10, Mi: 2 ** 20, Gi: 2 ** 30 };
/** The number of digits is limited so that every size is a safe integer. */
const SIZE = `^([1-9][0-9]{0,14}|[1-9][0-9]{0,5}(${Object.keys(UNITS).join("|")}))$`;

/**
 * Converts a size to bytes.
 *
 * @param size - a value that the schema accepts for `limits.bytes`
 */
export const bytesOf = (size: number | string): number =>
  typeof size === "number" ? size : Number.parseInt(size, 10) * (UNITS[size.replace(/^\d+/, "")] ?? 1);

const limit = (description: string) => Type.Optional(Type.Integer({ minimum: 1, maximum: 1_000_000_000, description }));

export const ConcordTenantSpec = Type.Object(
  {
    clusterRef: reference("ConcordCluster in the same namespace."),
    prefix: Type.String({
      minLength: 1,
      maxLength: 256,
      description:
        "Prefix of all keys of the tenant, such as `shop/`. It must not overlap with another tenant's prefix.",
    }),
    limits: Type.Optional(
      Type.Object(
        {
          keys: limit("Maximum number of keys."),
          bytes: Type.Optional(
            intOrString({
              maxLength: 16,
              description: "Maximum total size of all keys and their current values, such as 100Mi.",
              "x-kubernetes-validations": [
                {
                  rule: `string(self).matches('${SIZE}')`,
                  message:
                    "expected an integer number of bytes with an optional suffix (Ki, Mi, Gi, k, M or G), such as 100Mi",
                },
              ],
            }),
          ),
          requestsPerSecond: limit("Maximum request rate of all its users combined, per member."),
        },
        { description: "Quotas of the tenant. Omitted fields are unlimited. A full tenant can still read and delete." },
      ),
    ),
    namespaces: Type.Optional(
      Type.Array(namespaceName("Name of a namespace."), {
        maxItems: 1000,
        "x-kubernetes-list-type": "set",
        description:
          "Other namespaces that can have ConcordUsers of this tenant. Removing a namespace from the list deletes its users from the cluster.",
      }),
    ),
  },
  {
    "x-kubernetes-validations": ["clusterRef", "prefix"].map((field) => ({
      rule: `self.${field} == oldSelf.${field}`,
      message: `${field} is immutable: create a new tenant`,
    })),
  },
);
export type ConcordTenantSpec = Static<typeof ConcordTenantSpec>;

export const ConcordTenantStatus = Type.Object({
  observedGeneration: Type.Optional(Type.Integer()),
  conditions: conditionList,
  usage: Type.Optional(
    Type.Object(
      { keys: Type.Integer(), bytes: Type.Integer() },
      { description: "Current usage of the limits, refreshed every 30 seconds." },
    ),
  ),
});
export type ConcordTenantStatus = Static<typeof ConcordTenantStatus>;
