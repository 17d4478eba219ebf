import { generateKeyPairSync } from "node:crypto";
import { type AccessObject, CAPABILITIES, MEMBER, type Role, VERBS } from "../../node/machine/access/objects.ts";
import { ALL_KEYS } from "../../node/machine/access/permissions.ts";
import { putOf } from "../../node/machine/operations.ts";
import { authSetting, newToken, newUser } from "../../node/service/access/changes.ts";
import { newIssuer } from "../../node/service/access/issuers.ts";
import { tenant } from "../model/access/fixture.ts";
import type { LocalNode } from "../support/local-node.ts";

const ELSEWHERE = { key: Buffer.from("~/"), rangeEnd: Buffer.from("~0") };

/** Each becomes a role, a user and a token of that name. */
const PERMISSIONS: Readonly<Record<string, Partial<Role>>> = {
  root: {},
  "read, write and delete": { permissions: [{ ...ALL_KEYS, verbs: VERBS }] },
  read: { permissions: [{ ...ALL_KEYS, verbs: ["read"] }] },
  write: { permissions: [{ ...ALL_KEYS, verbs: ["write"] }] },
  "write and delete": { permissions: [{ ...ALL_KEYS, verbs: ["write", "delete"] }] },
  "read and write": { permissions: [{ ...ALL_KEYS, verbs: ["read", "write"] }] },
  "all verbs, on other keys": { permissions: [{ ...ELSEWHERE, verbs: VERBS }] },
  ...Object.fromEntries(CAPABILITIES.map((each) => [`the capability ${each}`, { capabilities: [each] }])),
};

/** The key, the user and the role of the samples belong to the tenant shop. */
const OF_TENANTS = {
  "user of the tenant": newUser("shop/web", ["shop"]),
  "administrator of the tenant": newUser("shop/boss", ["shop", "shop/admin"]),
  "administrator of another tenant": newUser("blog/boss", ["blog", "blog/admin"]),
};

export const TOKENS = [
  ...Object.keys(PERMISSIONS).map((name) => ({ heading: `token with ${name}`, ...newToken(name) })),
  ...Object.entries(OF_TENANTS).map(([heading, { name }]) => ({ heading, ...newToken(name) })),
];
/** A token of the user that the samples change. */
export const SAMPLE_TOKEN = newToken("shop/ann").token;
export const SAMPLE_ISSUER = {
  url: "https://ci.example",
  audiences: ["concord"],
  keys: [{ ...generateKeyPairSync("ed25519").publicKey.export({ format: "jwk" }), kty: "OKP" }],
};
export const SAMPLE_LEASE = 0xa7n;

const role = (name: string, permissions: Partial<Role> = {}): Role => ({
  kind: "role",
  name,
  permissions: [],
  capabilities: [],
  ...permissions,
});

const OBJECTS: readonly AccessObject[] = [
  ...Object.entries(PERMISSIONS).flatMap(([name, rights]) => [role(name, rights), newUser(name, [name])]),
  ...TOKENS.map(({ token }) => token),
  tenant("shop", "k"),
  tenant("blog", "~/"),
  ...["shop/admin", "blog/admin"].map((name) => role(name, { capabilities: ["access"] })),
  ...Object.values(OF_TENANTS),
  role("shop/empty"),
  newUser("shop/ann", ["shop/empty"]),
  SAMPLE_TOKEN,
  newIssuer("ci", SAMPLE_ISSUER),
];

/** Returns a function that resets the users and the lease, so that every caller finds the same state. */
export async function keepUsers(node: LocalNode, mode: "off" | "on"): Promise<() => Promise<void>> {
  await node.raiseVersion();
  const { access, leases } = node.machine;
  const asMember = { actor: MEMBER };
  let epoch = -1;
  return async () => {
    if (access.epoch !== epoch) {
      const puts = [...OBJECTS, authSetting(mode)];
      await node.propose({ type: "access", epoch: access.epoch, puts, deletes: [] }, asMember);
      epoch = access.epoch;
    }
    if (leases.get(SAMPLE_LEASE) !== undefined) return;
    await node.grantLease(SAMPLE_LEASE, 600, asMember);
    await node.propose(putOf({ key: Buffer.from("leased"), value: Buffer.alloc(0), lease: SAMPLE_LEASE }), asMember);
  };
}
