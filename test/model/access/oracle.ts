/** A deliberately simple model of authorization: permissions are a set of strings, one for each verb on each key. */
import type { KeyRange } from "../../../node/contract/operations.ts";
import {
  type AccessChange,
  type AccessObject,
  type Actor,
  CAPABILITIES,
  type Role,
  ROOT,
  type Token,
  type User,
  type Verb,
  VERBS,
} from "../../../node/machine/access/objects.ts";
import type { Command } from "../../../node/machine/commands.ts";
import { inRange } from "../naive-machine.ts";

const longer = (keys: readonly string[]): string[] => keys.flatMap((key) => [`${key}\0`, `${key}a`]);
/**
 * All 14 keys of up to three bytes made of a zero and a letter. Some are adjacent, and others have gaps between them.
 */
export const KEYS: readonly string[] = longer(["", ...longer(["", ...longer([""])])]).sort();
/** This adds a key from each gap, so checking these keys is equivalent to checking all possible keys. */
const TRIED = [...new Set(KEYS.flatMap((key) => [key, `${key}\0`]))];
const EVERYTHING = [ROOT, ...CAPABILITIES, ...VERBS.flatMap((verb) => TRIED.map((key) => `${verb} ${key}`))];

/** The first key always counts, so a reversed range also needs a permission. */
function on(verb: Verb, { key, rangeEnd = new Uint8Array() }: Pick<KeyRange, "key"> & Partial<KeyRange>): string[] {
  const keys = rangeEnd.length === 0 ? [] : TRIED.filter((each) => inRange({ key, rangeEnd }, each));
  return [String.fromCharCode(...key), ...keys].map((each) => `${verb} ${each}`);
}

export function needsOf(command: Command, keysOfLease: (id: bigint) => readonly string[]): string[] {
  const onLease = (verb: Verb, id: bigint): string[] => keysOfLease(id).map((key) => `${verb} ${key}`);
  switch (command.type) {
    case "range":
      return on("read", command);
    case "put":
      return [
        ...on("write", command),
        ...(command.previous || command.ignoreValue ? on("read", command) : []),
        ...(command.ttlMs === undefined ? [] : on("delete", command)),
        ...(command.lease === 0n ? [] : [...on("delete", command), ...onLease("delete", command.lease)]),
      ];
    case "add":
      return [...on("read", command), ...on("write", command)];
    case "delete":
      return [...on("delete", command), ...(command.previous ? on("read", command) : [])];
    case "touch":
      return [...on("write", command), ...(command.ttlMs > 0 ? on("delete", command) : [])];
    case "txn":
      return [
        ...command.compares.flatMap((compare) => on("read", compare)),
        ...[...command.success, ...command.failure].flatMap((each) => needsOf(each, keysOfLease)),
      ];
    case "leaseGrant":
      return [];
    case "leaseRevoke":
      return onLease("delete", command.id);
    case "leaseKeepAlive":
      return command.ids.flatMap((id) => onLease("delete", id));
    case "leaseTimeToLive":
      return command.keys ? onLease("read", command.id) : [];
    case "compact":
      return ["compact"];
    case "raiseVersion":
      return ["operate"];
    default:
      return [ROOT];
  }
}

/** Tracks the changes that a machine has accepted. */
export class Oracle {
  readonly users = new Map<string, User>();
  readonly tokens = new Map<string, Token>();
  readonly #roles = new Map<string, readonly string[]>();

  constructor(first: readonly AccessObject[]) {
    this.follow({ puts: first, deletes: [] });
  }

  follow({ puts, deletes }: AccessChange): void {
    for (const object of puts) {
      if (object.kind === "user") this.users.set(object.name, object);
      if (object.kind === "token") this.tokens.set(object.name, object);
      if (object.kind === "role") this.#roles.set(object.name, spelledOut(object));
    }
    for (const { kind, name } of deletes) {
      if (kind === "user") this.users.delete(name);
      if (kind === "token") this.tokens.delete(name);
      if (kind === "role") this.#roles.delete(name);
    }
    for (const [name, token] of this.tokens) if (!this.users.has(token.user)) this.tokens.delete(name);
    for (const [name, user] of this.users)
      this.users.set(name, { ...user, roles: user.roles.filter((role) => role === ROOT || this.#roles.has(role)) });
  }

  permissionsOfRoles(roles: readonly string[]): Set<string> {
    return new Set(roles.flatMap((role) => (role === ROOT ? EVERYTHING : (this.#roles.get(role) ?? []))));
  }

  /** Returns undefined if the actor does not authenticate. */
  permissionsOf(actor: Actor | undefined, nowMs: number): Set<string> | undefined {
    if (actor === undefined) return undefined;
    if (actor.kind === "member") return new Set(EVERYTHING);
    const token = actor.kind === "token" ? this.tokens.get(actor.id) : undefined;
    if (token !== undefined && token.expiresMs > 0 && nowMs >= token.expiresMs) return undefined;
    const user = this.users.get(actor.kind === "token" ? (token?.user ?? "") : actor.user);
    if (user?.disabled !== false || (actor.kind === "login" && actor.loginId !== user.loginId)) return undefined;
    return this.permissionsOfRoles(user.roles.filter((role) => token?.roles?.includes(role) ?? true));
  }
}

function spelledOut({ capabilities, permissions }: Role): string[] {
  return [...capabilities, ...permissions.flatMap((each) => each.verbs.flatMap((verb) => on(verb, each)))];
}
