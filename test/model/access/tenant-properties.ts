/** Properties of tenants that must hold for any seed. */
import assert from "node:assert/strict";
import { zstdCompressSync } from "node:zlib";
import { compressedValue } from "../../../node/codec/value.ts";
import type { Operation } from "../../../node/contract/operations.ts";
import { KINDS } from "../../../node/machine/access/object-fields.ts";
import { type AccessObject, MEMBER, ROOT, type Stored, type Tenant } from "../../../node/machine/access/objects.ts";
import type { Command } from "../../../node/machine/commands.ts";
import type { Prng } from "../../support/prng.ts";
import { add, bytes, put, remove, txn } from "../machine-fixture.ts";
import { inRange } from "../naive-machine.ts";
import {
  AccessFixture,
  allow,
  auth,
  AUTH_ON,
  login,
  role,
  tenant,
  token,
  user,
  type Result,
  resultOf,
} from "./fixture.ts";
import type { Property } from "./properties.ts";

const STEPS = 150;
const PREFIXES = ["b", "c", "d/"];
/** These keys lie before, at the edges of, between and after the prefixes. */
const KEYS = ["a", "b", "b\0", "b1", "b\xff", "c", "c1", "c2", "d", "d/", "d/1", "d0"];
const LEASE = 1n;
const PLAIN_LENGTH = 9;
const COMPRESSED = compressedValue(PLAIN_LENGTH, zstdCompressSync(Buffer.alloc(PLAIN_LENGTH)));
const text = (key: Uint8Array): string => String.fromCharCode(...key);

type Rows = Map<string, { readonly size: number; readonly lease: bigint; readonly value: string }>;

export const limits: Property = {
  name: "tenants are full exactly when an oracle that counts every key says so, also after reloads",
  reaches: ["ok", "tenantFull"],
  *run(draw) {
    const at = new AccessFixture([]);
    const tenants = new Map<string, Tenant>();
    let rows: Rows = new Map();
    for (let step = 0; step < STEPS; step += 1) {
      if (draw.chance(0.15)) changeTenant(draw, at, tenants);
      if (draw.chance(0.05)) at.apply({ type: "compact", revision: at.machine.revision });
      at.machine.sweep(draw.between(1, 5));
      if (draw.chance(0.02)) at.reload();
      at.apply({ type: "leaseGrant", id: LEASE, ttlSeconds: 60 });

      const command: Command = draw.chance(0.03) ? { type: "leaseRevoke", id: LEASE } : drawOperation(draw, 2);
      const [before, after, hash] = [rows, new Map(rows), at.hash()];
      tryOut(command, before, after);
      const checkUsage = (expected: Rows): void => {
        for (const each of tenants.values())
          assert.deepEqual(at.machine.access.usageOf(each.name), usageIn(expected, each), "The usage differs");
      };
      const result = applyInSlices(at, command, () => checkUsage(before));
      const isFull = [...tenants.values()].some((each) => isOverfilled(each, before, after));
      if (!["duplicateKey", "keyNotFound", "notCounter"].includes(result))
        assert.equal(result, isFull ? "tenantFull" : "ok");
      if (result === "ok") rows = after;
      else assert.equal(at.hash(), hash, "A rejected write changed the state");
      checkUsage(rows);
      yield result;
    }
    at.machine.checkInvariants();
  },
};

function changeTenant(draw: Prng, at: AccessFixture, tenants: Map<string, Tenant>): void {
  const prefix = draw.pick(PREFIXES);
  const next = tenant(prefix.charAt(0), prefix, { keys: draw.below(4), bytes: draw.pick([0, draw.between(1, 25)]) });
  if (draw.chance(0.2)) tenants.delete(next.name);
  else tenants.set(next.name, next);
  assert.equal(at.change(tenants.has(next.name) ? { puts: [next] } : { deletes: [next] }), "ok");
}

function drawOperation(draw: Prng, depth: number): Operation {
  const key = draw.pick(KEYS);
  if (draw.chance(0.3 * depth)) {
    const branch = (): Operation[] => Array.from({ length: draw.between(1, 3) }, () => drawOperation(draw, depth - 1));
    return txn(
      [{ key: bytes(key), rangeEnd: bytes(""), target: "version", result: "greater", operand: 0 }],
      branch(),
      branch(),
    );
  }
  if (draw.chance(0.05)) return txn([], [remove(key), remove(key)]);
  if (draw.chance(0.25)) return remove(key, draw.pick(["", "", "\0", draw.pick(KEYS)]));
  if (draw.chance(0.1)) return put(key, COMPRESSED, { compressed: true });
  if (draw.chance(0.1)) return put(key, "", { ignoreValue: true });
  if (draw.chance(0.3)) return add(key, draw.pick([1n, -1n, 1000n, -1000n]));
  return put(key, "9".repeat(draw.below(8)), draw.pick([{}, { lease: LEASE }, { contentType: "a/b" }]));
}

function tryOut(command: Command, before: Rows, after: Rows): void {
  if (command.type === "txn") {
    const holds = command.compares.every(({ key }) => before.has(text(key)));
    for (const each of holds ? command.success : command.failure) tryOut(each, before, after);
  } else if (command.type === "put") {
    const { key, value, compressed, contentType = "", ignoreValue, lease } = command;
    const size = key.length + (compressed ? PLAIN_LENGTH : value.length) + contentType.length;
    after.set(text(key), { size, value: text(value), ...(ignoreValue ? before.get(text(key)) : {}), lease });
  } else if (command.type === "add") {
    const key = text(command.key);
    const old = before.get(key) ?? { size: key.length, value: "", lease: 0n };
    const value = String(Number(old.value) + Number(command.delta));
    after.set(key, { size: old.size - old.value.length + value.length, value, lease: old.lease });
  } else
    for (const [key, { lease }] of after)
      if (command.type === "delete" ? inRange(command, key) : lease === LEASE) after.delete(key);
}

function usageIn(rows: Rows, { prefix }: Tenant): { keys: number; bytes: number } {
  const own = [...rows].filter(([key]) => key.startsWith(prefix));
  return { keys: own.length, bytes: own.reduce((sum, [, { size }]) => sum + size, 0) };
}

function isOverfilled(each: Tenant, before: Rows, after: Rows): boolean {
  return (["keys", "bytes"] as const).some(
    (what) => usageIn(after, each)[what] > Math.max(each.limits[what] || Infinity, usageIn(before, each)[what]),
  );
}

function applyInSlices({ machine }: AccessFixture, command: Command, between: () => void): Result {
  machine.start({ index: machine.appliedIndex + 1, clusterTimeMs: 0, wallTimeMs: 0, actor: MEMBER }, command);
  for (;;) {
    const outcome = machine.advance(1);
    if (outcome !== undefined) return resultOf(outcome);
    between();
  }
}

const ROLES = ["shop", "shop/admin", "shop/r", "shop/r", "blog/r", "shopping/r", "shared", "empty", ROOT];
const USERS = ["shop/u", "shop/u", "shop/guest", "blog/u", "shopping/u", "shop", ROOT];

/** Ann administers the shop, and has further permissions of her own. */
const WORLD: readonly AccessObject[] = [
  ...AUTH_ON,
  tenant("shop", "b", { keys: 5 }),
  tenant("blog", "c"),
  role("shop/admin", [], ["access"]),
  role("shared", [allow("a", "d")], ["compact"]),
  role("empty"),
  role("blog/r"),
  user("shop/ann", ["shop", "shop/admin", "shared"]),
  user("shop/guest", ["empty"]),
  user("blog/u"),
  token("t1", "blog/u"),
];

export const delegationInTenant: Property = {
  name: "no sequence of changes by a tenant's administrators touches or grants anything outside the tenant [C48]",
  reaches: ["ok", "beyondOwnRights"],
  *run(draw) {
    const at = new AccessFixture(WORLD);
    const outside = (): Set<Stored> =>
      new Set(
        KINDS.flatMap((kind) => at.machine.access.all(kind)).filter(
          (object) => !isInShop(object) && object.name !== "shop/ann",
        ),
      );
    const untouched = outside();
    for (let step = 0; step < STEPS; step += 1) {
      const objects = Array.from({ length: draw.pick([1, 1, 2]) }, () => drawObject(draw));
      const deletes = objects.filter(() => draw.chance(0.15));
      const puts = objects.filter((object) => !deletes.includes(object));
      yield at.change({ puts, deletes }, login(draw.pick(["shop/ann", "shop/ann", "shop/u"])));
      assert.deepEqual(outside(), untouched, "Something outside the tenant has changed");
    }
  },
};

function drawObject(draw: Prng): AccessObject {
  const permission = draw.pick([allow("b1"), allow("b", "c"), allow("b", "c\0"), allow("a")]);
  const subjects = draw.chance(0.2) ? ["ci:job"] : [];
  return draw.pick([
    role(draw.pick(ROLES), draw.pick([[], [permission]]), [draw.pick(["access", "access", "compact"] as const)]),
    user(
      draw.pick(USERS),
      ROLES.filter(() => draw.chance(0.15)),
      { subjects },
    ),
    token(draw.pick(["t1", "t2"]), draw.pick(USERS)),
    draw.pick([tenant("shop", "b"), tenant("new", "a"), auth("off")]),
  ]);
}

function isInShop(object: Stored): boolean {
  if (object.kind === "token") return object.user === "shop/u";
  if (!object.name.startsWith("shop/")) return false;
  if (object.kind === "user")
    return object.subjects.length === 0 && object.roles.every((name) => /^shop($|\/)/.test(name));
  return (
    object.kind === "role" &&
    object.capabilities.every((capability) => capability === "access") &&
    object.permissions.every((permission) => KEYS.every((key) => key.startsWith("b") || !inRange(permission, key)))
  );
}
