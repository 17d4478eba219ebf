import { Type, type Static } from "typebox";
import { choice, conditionList, DAY_SECONDS, namespaceName, objectName, reference, time } from "./parts.ts";

/** ConcordUser, `concord.io/v1alpha1`: the permissions of one application, and a Secret with which it connects. */
export const USER_KIND = "ConcordUser";
export const USER_PLURAL = "concordusers";
/** It is the value of a label. */
export const USER_NAME_LENGTH_MAX = 63;
export const ROTATION_SECONDS_DEFAULT = 90 * DAY_SECONDS;

const key = (description: string, minLength = 1) => Type.String({ minLength, maxLength: 1024, description });

const UserPermission = Type.Object(
  {
    prefix: Type.Optional(key("All keys that begin with this. An empty prefix means all keys.", 0)),
    key: Type.Optional(key("This one key.")),
    range: Type.Optional(
      Type.Object(
        { start: key("First key of the range."), end: key("First key behind the range.") },
        {
          description: "All keys from `start` up to, but without, `end`.",
          "x-kubernetes-validations": [{ rule: "self.start < self.end", message: "start must come before end" }],
        },
      ),
    ),
    access: Type.Array(
      choice(["Read", "Write", "Delete"], "A write with a lease or a time to live needs Delete too."),
      {
        minItems: 1,
        maxItems: 3,
        "x-kubernetes-list-type": "set",
        description: "What the user may do with these keys.",
      },
    ),
  },
  {
    "x-kubernetes-validations": [
      {
        rule: "[has(self.prefix), has(self.key), has(self.range)].filter(given, given).size() == 1",
        message: "a permission needs exactly one of prefix, key, range",
      },
    ],
  },
);
export type UserPermission = Static<typeof UserPermission>;

const seconds = (minimum: number, description: string) =>
  Type.Optional(Type.Integer({ minimum, maximum: 36_500 * DAY_SECONDS, description }));

export const ConcordUserSpec = Type.Object(
  {
    clusterRef: Type.Object({
      name: objectName("Name of the ConcordCluster."),
      namespace: Type.Optional(namespaceName("Its namespace, if that is another one. This needs `tenant`.")),
    }),
    tenant: Type.Optional(
      objectName(
        "ConcordTenant of the cluster that lists this namespace. The user is then called `<tenant>/<namespace>/<name>`, and its permissions must lie inside the tenant's prefix.",
      ),
    ),
    permissions: Type.Array(UserPermission, {
      maxItems: 100,
      "x-kubernetes-list-type": "atomic",
      description: "The keys that the user may use. Permissions add up.",
    }),
    serviceAccounts: Type.Optional(
      Type.Array(objectName("ServiceAccount in this namespace."), {
        maxItems: 32,
        "x-kubernetes-list-type": "set",
        description:
          "Their tokens for the audience `https://<cluster>.<its namespace>.svc:2379` prove this user. A ServiceAccount can belong to one user of a cluster.",
      }),
    ),
    token: Type.Optional(
      Type.Object(
        {
          enabled: Type.Optional(
            Type.Boolean({
              description:
                "False: the Secret has no token, and the one that it had is revoked at once. For users with `serviceAccounts`. Default true.",
            }),
          ),
          rotationPeriodSeconds: seconds(60, "Age at which the token is replaced. Default 90 days."),
          overlapSeconds: seconds(
            0,
            "How long the previous token stays valid. Applications must read the Secret again within this time. Default: one day, or the period if that is shorter.",
          ),
        },
        {
          description: "The token in the Secret `<name>-concord`, and its rotation.",
          "x-kubernetes-validations": [
            {
              rule: `self.?overlapSeconds.orValue(0) <= self.?rotationPeriodSeconds.orValue(${ROTATION_SECONDS_DEFAULT})`,
              message: "overlapSeconds must be at most rotationPeriodSeconds (90 days if not given)",
            },
          ],
        },
      ),
    ),
  },
  {
    "x-kubernetes-validations": [
      { rule: "self.clusterRef == oldSelf.clusterRef", message: "clusterRef cannot be changed: create another user" },
      {
        rule: "has(self.tenant) == has(oldSelf.tenant) && (!has(self.tenant) || self.tenant == oldSelf.tenant)",
        message: "tenant cannot be changed: create another user",
      },
      {
        rule: "self.?token.?enabled.orValue(true) || has(self.serviceAccounts)",
        message: "a user without a token needs serviceAccounts",
      },
    ],
  },
);
export type ConcordUserSpec = Static<typeof ConcordUserSpec>;

export const ConcordUserStatus = Type.Object({
  observedGeneration: Type.Optional(Type.Integer()),
  conditions: conditionList,
  binding: Type.Optional(reference("Secret with the address and the credentials.")),
  tokenID: Type.Optional(Type.String({ description: "Id of the token in the Secret. The id is no secret." })),
  nextRotationTime: time("When that token will be replaced."),
});
export type ConcordUserStatus = Static<typeof ConcordUserStatus>;
