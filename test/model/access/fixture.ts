import assert from "node:assert/strict";
import { decodeEntry, encodeEntry } from "../../../node/codec/entry-data.ts";
import {
  ACCESS_VERSION,
  type AccessChange,
  type AccessObject,
  type Actor,
  AUTH_SETTING,
  type Capability,
  MEMBER,
  type Permission,
  type Role,
  ROOT,
  type Setting,
  type Tenant,
  type Token,
  type User,
  type Verb,
  VERBS,
} from "../../../node/machine/access/objects.ts";
import type { Command, Outcome, RejectionReason } from "../../../node/machine/commands.ts";
import type { Idempotency } from "../../../node/machine/machine.ts";
import { bytes, Fixture, BOOTSTRAP, OPTIONS } from "../machine-fixture.ts";

export function allow(key: string, rangeEnd = "", verbs: readonly Verb[] = VERBS): Permission {
  return { verbs, key: bytes(key), rangeEnd: bytes(rangeEnd) };
}

export function role(
  name: string,
  permissions: readonly Permission[] = [],
  capabilities: readonly Capability[] = [],
): Role {
  return { kind: "role", name, permissions, capabilities };
}

export function user(name: string, roles: readonly string[] = [], more: Partial<User> = {}): User {
  return {
    kind: "user",
    name,
    roles,
    passwordHash: "",
    subjects: [],
    loginId: "first",
    disabled: false,
    requestsPerSecond: 0,
    ...more,
  };
}

export function token(name: string, owner: string, more: Partial<Token> = {}): Token {
  const times = { createdMs: 0, expiresMs: 0, lastUsedMs: 0 };
  return {
    kind: "token",
    name,
    user: owner,
    roles: undefined,
    hash: "",
    description: "",
    initial: false,
    ...times,
    ...more,
  };
}

export function tenant(name: string, prefix: string, limits: Partial<Tenant["limits"]> = {}): Tenant {
  return { kind: "tenant", name, prefix, limits: { keys: 0, bytes: 0, requestsPerSecond: 0, ...limits } };
}

export const auth = (value: string): Setting => ({ kind: "setting", name: AUTH_SETTING, value });
export const login = (name: string, loginId = "first"): Actor => ({ kind: "login", user: name, loginId });
export const AUTH_ON: readonly AccessObject[] = [user(ROOT, [ROOT]), auth("on")];

export type Result = "ok" | RejectionReason;
export const resultOf = (outcome: Outcome): Result => (outcome.ok ? "ok" : outcome.reason);

/** A machine with users. Commands are encoded and decoded, as they would be in the log. */
export class AccessFixture extends Fixture {
  /** The cluster time and wall time of the next entry. */
  nowMs = 1;

  constructor(access: readonly AccessObject[] = AUTH_ON) {
    super(OPTIONS, { ...BOOTSTRAP, initial: { version: ACCESS_VERSION, access } });
  }

  applyAs(actor: Actor | undefined, given: Command, idempotency?: Idempotency): Outcome {
    const stamps = { groupId: 0, machineVersion: ACCESS_VERSION, clusterTimeMs: this.nowMs, wallTimeMs: this.nowMs };
    const { header, command } = decodeEntry(encodeEntry({ ...stamps, actor, idempotency }, given));
    return this.machine.apply({ ...header, index: this.machine.appliedIndex + 1 }, command);
  }

  result(actor: Actor | undefined, command: Command): Result {
    return resultOf(this.applyAs(actor, command));
  }

  change({ puts = [], deletes = [] }: Partial<AccessChange>, actor: Actor = MEMBER): Result {
    return this.result(actor, { type: "access", epoch: this.machine.access.epoch, puts, deletes });
  }

  /** Adds the objects in as many changes as necessary. */
  add(objects: readonly AccessObject[], perChange = 1000): void {
    for (let at = 0; at < objects.length; at += perChange)
      assert.equal(this.change({ puts: objects.slice(at, at + perChange) }), "ok");
  }
}
