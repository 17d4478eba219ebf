import { Type, type Static } from "typebox";
import { conditionList, intOrString, namespaceName, reference } from "./parts.ts";

/** ConcordTenant, `concord.io/v1alpha1`: the share of one team in a cluster. */
export const TENANT_KIND = "ConcordTenant";
export const TENANT_PLURAL = "concordtenants";
export const TENANT_NAME_LENGTH_MAX = 63;

const UNITS: Readonly<Record<string, number>> = { k: 1e3, M: 1e6, G: 1e9, Ki: 2 ** 10, Mi: 2 ** 20, Gi: 2 ** 30 };
/** With so few digits that every size is an exact number. */
const SIZE = `^([1-9][0-9]{0,14}|[1-9][0-9]{0,5}(${Object.keys(UNITS).join("|")}))$`;

/** @param size - as the schema allows it for `limits.bytes` */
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
        "All keys of the tenant begin with this, such as `shop/`. It must not overlap with that of another tenant.",
    }),
    limits: Type.Optional(
      Type.Object(
        {
          keys: limit("Number of keys."),
          bytes: Type.Optional(
            intOrString({
              maxLength: 16,
              description: "Size of all keys and their present values, such as 100Mi.",
              "x-kubernetes-validations": [
                {
                  rule: `string(self).matches('${SIZE}')`,
                  message: "expected a whole number of bytes, or of Ki, Mi, Gi, k, M or G, such as 100Mi",
                },
              ],
            }),
          ),
          requestsPerSecond: limit("Requests of all its users together, at each member."),
        },
        { description: "What is left out is not limited. A tenant that is full can still read and delete." },
      ),
    ),
    namespaces: Type.Optional(
      Type.Array(namespaceName("Name of a namespace."), {
        maxItems: 1000,
        "x-kubernetes-list-type": "set",
        description:
          "Other namespaces that may have ConcordUsers of this tenant. Taking one off the list removes its users from the cluster.",
      }),
    ),
  },
  {
    "x-kubernetes-validations": ["clusterRef", "prefix"].map((field) => ({
      rule: `self.${field} == oldSelf.${field}`,
      message: `${field} cannot be changed: create another tenant`,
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
      { description: "What counts towards the limits. It is read every 30 seconds." },
    ),
  ),
});
export type ConcordTenantStatus = Static<typeof ConcordTenantStatus>;
