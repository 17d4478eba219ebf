import type { Compare, Operation } from "../../../node/contract/operations.ts";
import {
  type AccessChange,
  type AccessObject,
  type Actor,
  CAPABILITIES,
  type Capability,
  MEMBER,
  type Permission,
  type Role,
  ROOT,
  type Token,
  type User,
  VERBS,
} from "../../../node/machine/access/objects.ts";
import type { Command } from "../../../node/machine/commands.ts";
import { Prng } from "../../support/prng.ts";
import { add, bytes, memberOf, put, range, remove, txn } from "../machine-fixture.ts";
import { allow, auth, AUTH_ON, login, role, token, user } from "./fixture.ts";
import { KEYS } from "./oracle.ts";

const ROLES = ["r1", "r2", "r3", "r4"];
/** One user has the name of a role, so that both are on the same page. */
export const USERS = ["ann", "b:ö", "r1"];
const TOKENS = ["t1", "t2", "t3"];
export const LEASES = [1n, 2n];

/** Draws users, roles and commands from so few names and keys that they often collide. */
export class Draw extends Prng {
  /** Returns a state in which auth is on and every name is in use. */
  world(): AccessObject[] {
    return [
      ...AUTH_ON,
      ...ROLES.map((name) => this.#role(name)),
      ...USERS.map((name) => this.#user(name)),
      ...TOKENS.map((name) => this.#token(name)),
    ];
  }

  change(): AccessChange {
    const objects = this.#many(1, this.pick([1, 1, 3]), () => this.#object());
    const deletes = this.#some(objects, 0.12);
    return { puts: objects.filter((object) => !deletes.includes(object)), deletes };
  }

  credential(): Actor {
    return this.pick<Actor>([
      login(this.pick(USERS)),
      { kind: "certificate", user: this.pick(USERS) },
      { kind: "token", id: this.pick(TOKENS) },
    ]);
  }

  actor(): Actor | undefined {
    if (this.chance(0.02)) return undefined;
    return this.chance(0.15) ? MEMBER : this.credential();
  }

  command(): Command {
    if (this.chance(0.6)) return this.#operation(3);
    if (this.chance(0.6)) return this.leaseCommand();
    return this.pick<Command>([
      { type: "leaseGrant", id: this.pick(LEASES), ttlSeconds: 60 },
      { type: "leaseRevoke", id: this.pick(LEASES) },
      { type: "compact", revision: this.between(1, 20) },
      { type: "raiseVersion", version: 1 },
      { type: "loginKey", member: memberOf(1).id, publicKey: this.pick(["k1", "k2", "k3"]) },
      { type: "tokensUsed", ids: this.#some(TOKENS, 0.5) },
    ]);
  }

  /** Returns a command that moves a key between leases, or renews or inspects a lease. */
  leaseCommand(): Command {
    const id = this.pick(LEASES);
    if (this.chance(0.6)) return put(this.pick(KEYS), "v", { lease: id });
    return this.chance(0.5)
      ? { type: "leaseKeepAlive", ids: [id] }
      : { type: "leaseTimeToLive", id, keys: this.chance(0.8) };
  }

  #operation(depth: number): Operation {
    const key = this.pick(KEYS);
    const end = this.pick(["", this.pick(KEYS)]);
    const previous = this.chance(0.3);
    if (depth > 0 && this.chance(0.3)) {
      const compare: Compare = {
        key: bytes(key),
        rangeEnd: bytes(end),
        target: this.pick(["version", "count"] as const),
        result: "greater",
        operand: 0,
      };
      const branch = (): Operation[] => this.#many(0, 2, () => this.#operation(depth - 1));
      return txn(this.#some([compare], 0.5), branch(), branch());
    }
    const more = this.pick([
      {},
      { lease: this.pick(LEASES) },
      { ttlMs: 5000 },
      { ignoreValue: true },
      { ignoreLease: true },
      { keepTtl: true as const },
    ]);
    if (this.chance(0.4)) return put(key, "", { previous, ...more });
    return this.pick<Operation>([
      range(key, end),
      add(key, 1n),
      remove(key, end, previous),
      { type: "touch", key: bytes(key), ttlMs: this.pick([0, 5000]) },
    ]);
  }

  #object(): AccessObject {
    if (this.chance(0.04)) return auth(this.pick(["on", "on", "observe", "off"]));
    if (this.chance(0.4)) return this.#role(this.#orRoot(ROLES));
    return this.chance(0.5) ? this.#user(this.#orRoot(USERS)) : this.#token(this.pick(TOKENS));
  }

  #role(name: string): Role {
    const capabilities = this.chance(0.3) ? this.#some(CAPABILITIES, 0.5) : this.#some<Capability>(["access"], 0.4);
    return role(
      name,
      this.#many(0, 4, () => this.#permission()),
      capabilities,
    );
  }

  #permission(): Permission {
    const key = this.pick(KEYS);
    const end = this.pick(["", "\0", ...KEYS.filter((each) => each > key)]);
    return allow(key, end, this.shuffle(VERBS).slice(this.below(3)));
  }

  #user(name: string): User {
    const roles = [...this.#some(ROLES, 0.6), ...this.#some([ROOT], name === ROOT ? 0.7 : 0.05)];
    return user(name, roles, { disabled: this.chance(0.05), loginId: this.chance(0.1) ? "second" : "first" });
  }

  #token(name: string): Token {
    const roles = this.chance(0.5) ? undefined : this.#some([...ROLES, ROOT], 0.6);
    return token(name, this.#orRoot(USERS), { roles, expiresMs: this.pick([0, 0, this.between(2, 10)]) });
  }

  #orRoot(names: readonly string[]): string {
    return this.chance(0.1) ? ROOT : this.pick(names);
  }

  #some<T>(all: readonly T[], probability: number): T[] {
    return all.filter(() => this.chance(probability));
  }

  #many<T>(min: number, max: number, one: () => T): T[] {
    return Array.from({ length: this.between(min, max) }, one);
  }
}
