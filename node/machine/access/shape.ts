/** Limits on users, roles and tokens. `apply` enforces them, so they can change only with the machine version. */
import { compareBytes, isOpenEnd, isSingleKey } from "../key-range.ts";
import { sizeOf } from "./object-fields.ts";
import {
  type AccessChange,
  type AccessObject,
  AUTH_MODES,
  AUTH_SETTING,
  type Permission,
  ROOT,
  type Tenant,
} from "./objects.ts";

export const ACCESS_LIMITS = {
  objects: { user: 100_000, role: 10_000, token: 100_000, setting: 100_000, issuer: 32, tenant: 1_000 },
  permissionsOfRole: 1_000,
  rolesOfUser: 100,
  subjectsOfUser: 100,
  subjectLength: 1_024,
  /** Users create their own tokens. These two limits keep one user from exhausting the shared space. */
  tokensOfUser: 100,
  bytesOfToken: 8 * 1024,
  /** Equivalent limits for all users, roles and tokens of a tenant. */
  objectsOfTenant: 2_000,
  bytesOfTenant: 1024 * 1024,
  requestsPerSecond: 1_000_000_000,
  /** Maximum length of a name or description, in characters. */
  textLength: 256,
  /** Maximum length of a setting or issuer definition, in characters. */
  settingLength: 16_384,
  objectsOfChange: 1_000,
  bytesOfChange: 1024 * 1024,
  bytes: 48 * 1024 * 1024,
} as const;

const LOGIN_ID = /^[\w-]{1,32}$/;
const ISSUER_NAME = /^[\w.-]+$/;
const SUBJECT = /^[\w.-]+:./;
/**
 * Terminals interpret control characters. Lone surrogates and byte order marks do not survive an encoding round trip.
 */
const NOT_PLAIN = /[\p{Cc}\p{Cs}\uFEFF]/u;

/** Validates a change independently of the state. Returns an error message, or undefined if it is valid. */
export function violationOf({ puts, deletes }: AccessChange): string | undefined {
  const all = [...puts, ...deletes];
  if (new Set(all.map(({ kind, name }) => `${kind} ${name}`)).size < all.length)
    return "The change affects the same object twice";
  return (
    tooMany("objects in one change", all.length, ACCESS_LIMITS.objectsOfChange) ??
    firstOf(all, ({ name }) => violationOfName(name)) ??
    firstOf(puts, violationOfObject) ??
    tooMany(
      "bytes in one change",
      puts.reduce((sum, object) => sum + sizeOf(object), 0),
      ACCESS_LIMITS.bytesOfChange,
    )
  );
}

function violationOfObject(object: AccessObject): string | undefined {
  switch (object.kind) {
    case "role":
      return (
        tooMany("permissions in a role", object.permissions.length, ACCESS_LIMITS.permissionsOfRole) ??
        firstOf(object.permissions, violationOfPermission)
      );
    case "user":
      if (!LOGIN_ID.test(object.loginId)) return "The login id is malformed";
      if (!isNatural(object.requestsPerSecond)) return "requestsPerSecond must be a non-negative integer";
      return (
        tooMany("requests per second", object.requestsPerSecond, ACCESS_LIMITS.requestsPerSecond) ??
        violationOfRoles(object.roles) ??
        tooMany("subjects", object.subjects.length, ACCESS_LIMITS.subjectsOfUser) ??
        firstOf(object.subjects, violationOfSubject) ??
        violationOfText("hash", object.passwordHash)
      );
    case "token":
      if (![object.createdMs, object.expiresMs, object.lastUsedMs].every(isNatural))
        return "A timestamp is out of range";
      return (
        violationOfName(object.user) ??
        violationOfRoles(object.roles ?? []) ??
        violationOfText("hash", object.hash) ??
        violationOfText("description", object.description) ??
        tooMany("bytes in a token", sizeOf(object), ACCESS_LIMITS.bytesOfToken)
      );
    case "issuer":
      if (!ISSUER_NAME.test(object.name)) return "An issuer name may contain only letters, digits and . _ -";
      return violationOfText("JWT issuer definition", object.definition, ACCESS_LIMITS.settingLength);
    case "tenant":
      return violationOfTenant(object);
    case "setting":
      if (object.name === AUTH_SETTING && !AUTH_MODES.some((mode) => mode === object.value))
        return `The auth mode must be one of ${AUTH_MODES.join(", ")}`;
      return violationOfText("setting", object.value, ACCESS_LIMITS.settingLength);
  }
}

function violationOfTenant({ name, prefix, limits }: Tenant): string | undefined {
  if (name === ROOT || name.includes("/")) return "A tenant name cannot be root or contain a slash";
  if (prefix === "") return "A tenant prefix must not be empty";
  if (!Object.values(limits).every(isNatural)) return "A limit is out of range";
  return (
    tooMany("requests per second", limits.requestsPerSecond, ACCESS_LIMITS.requestsPerSecond) ??
    violationOfName(`${name}/`) ??
    violationOfText("prefix", prefix)
  );
}

export function violationOfPermission(permission: Permission): string | undefined {
  const { verbs, key, rangeEnd } = permission;
  if (verbs.length === 0) return "A permission needs at least one verb";
  if (key.length === 0) return "A permission needs a key";
  const hasKeys = isSingleKey(permission) || isOpenEnd(rangeEnd) || compareBytes(key, rangeEnd) < 0;
  return hasKeys ? undefined : "A permission's range is empty: its end must be greater than its key";
}

function violationOfRoles(roles: readonly string[]): string | undefined {
  return tooMany("roles", roles.length, ACCESS_LIMITS.rolesOfUser) ?? firstOf(roles, violationOfName);
}

function violationOfSubject(subject: string): string | undefined {
  if (!SUBJECT.test(subject)) return "A subject must have the form <issuer name>:<subject>";
  return violationOfText("subject", subject, ACCESS_LIMITS.subjectLength);
}

function violationOfName(name: string): string | undefined {
  return name === "" ? "A name must not be empty" : violationOfText("name", name);
}

function violationOfText(what: string, text: string, lengthMax: number = ACCESS_LIMITS.textLength): string | undefined {
  const violation = tooMany(`characters in a ${what}`, text.length, lengthMax);
  return (
    violation ?? (NOT_PLAIN.test(text) ? `A ${what} contains a control character or a byte order mark` : undefined)
  );
}

function tooMany(what: string, count: number, max: number): string | undefined {
  return count > max ? `There are ${count} ${what}; the limit is ${max}` : undefined;
}

function isNatural(number: number): boolean {
  return Number.isSafeInteger(number) && number >= 0;
}

function firstOf<T>(all: readonly T[], violationOfOne: (one: T) => string | undefined): string | undefined {
  return all.map(violationOfOne).find((violation) => violation !== undefined);
}
