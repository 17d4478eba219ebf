/** Validates the claims of a correctly signed JWT against an issuer's settings. */
import type { IssuerRequest } from "../contract/issuers.ts";

/** A new token must work at a member whose clock is slightly behind the issuer's. Expiry gets no such allowance. */
const CLOCK_SKEW_MS = 60_000;
const QUOTED_LENGTH_MAX = 200;
/**
 * Registered types of JWTs that are not credentials (RFC 8725, section 3.11). Providers use many types for access and
 * ID tokens, so a list of accepted types would lock some of them out.
 */
const OTHER_TYPE = /^(application\/)?(logout|secevent|dpop|token-introspection|oauth-authz-req)\+jwt$/i;

export type JsonObject = Readonly<Record<string, unknown>>;

/** Validated claims. Times are unix ms. */
export interface JwtClaims {
  readonly subjects: readonly string[];
  readonly validFromMs: number;
  readonly expiresMs: number;
  /** The token is valid only with the client certificate that has this SHA-256 thumbprint (RFC 8705, section 3). */
  readonly thumbprint?: string;
}

/** Why a token is rejected, and what to do about it. */
export interface JwtViolation {
  readonly violation: string;
}

export function readClaims(issuer: IssuerRequest, header: JsonObject, claims: JsonObject): JwtClaims | JwtViolation {
  const { subjectClaim = "sub", allowBoundTokens = false } = issuer;
  const { exp, nbf = 0, cnf } = claims;
  const violation = checkType(header, claims) ?? checkAudience(issuer, claims) ?? checkEmail(subjectClaim, claims);
  if (violation !== undefined) return { violation };
  if (!isTime(exp) || !isTime(nbf)) {
    const [name, value] = isTime(exp) ? ["nbf", nbf] : ["exp", exp];
    return { violation: `The JWT's ${name} claim is ${quoted(value)}. Have the provider send a Unix time in seconds` };
  }
  const subjects = textsIn(claimOf(claims, subjectClaim));
  if (subjects.length === 0) return { violation: missingSubject(subjectClaim, claims) };
  const found = { subjects, validFromMs: nbf * 1000 - CLOCK_SKEW_MS, expiresMs: Math.floor(exp * 1000) };
  if (allowBoundTokens || !isObject(cnf) || Object.keys(cnf).length === 0) return found;
  const thumbprint = cnf["x5t#S256"];
  if (typeof thumbprint === "string") return { ...found, thumbprint };
  return {
    violation:
      "The JWT is bound to a key (cnf claim), which members cannot check. " +
      "Request a bearer token, or set --allow-bound-tokens on the issuer if a gateway checks the binding",
  };
}

/** Formats a value from a token for an error message. */
export function quoted(value: unknown): string {
  if (value === undefined) return "missing";
  // Deeply nested values would overflow the stack of JSON.stringify.
  if (isObject(value)) return Array.isArray(value) ? "a list" : "an object";
  const text = JSON.stringify(value);
  return text.length > QUOTED_LENGTH_MAX ? `${text.slice(0, QUOTED_LENGTH_MAX)}…` : text;
}

/** Logout tokens and security events may have no type, but they always list events by URI (RFC 8417, section 2.2). */
function checkType({ typ }: JsonObject, { events }: JsonObject): string | undefined {
  const next = "Send an access token or an ID token";
  if (typeof typ === "string" && OTHER_TYPE.test(typ))
    return `The JWT has the type ${quoted(typ)}, which is not a credential. ${next}`;
  const event = isObject(events) ? Object.keys(events).find((name) => /^(https?:\/\/|urn:)/.test(name)) : undefined;
  return event === undefined
    ? undefined
    : `The JWT reports the event ${quoted(event)} and is not a credential. ${next}`;
}

function checkAudience({ audiences, audienceClaim = "aud" }: IssuerRequest, claims: JsonObject): string | undefined {
  const found = textsIn(claimOf(claims, audienceClaim));
  if (found.some((each) => audiences.includes(each))) return undefined;
  const expected = audiences.join(" or ");
  if (found.length > 0)
    return `The JWT's audience is ${quoted(found.join(", "))}, expected ${expected}. Check the issuer's --audiences`;
  return `The JWT has no audience: its ${audienceClaim} claim is missing. Request a token for ${expected}, or set the issuer's --audience-claim`;
}

/** Many providers let people enter any address. Cognito, Apple and Entra ID may send the flag as a string. */
function checkEmail(subjectClaim: string, { email_verified: verified = true }: JsonObject): string | undefined {
  const isVerified = verified === true || (typeof verified === "string" && verified.toLowerCase() === "true");
  if (isVerified || (subjectClaim !== "email" && subjectClaim !== "/email")) return undefined;
  return `The JWT's email address is not verified: email_verified is ${quoted(verified)}. Verify it at the provider`;
}

function missingSubject(name: string, claims: JsonObject): string {
  // Entra ID does this for people who are in more than 200 groups.
  if (claimOf(claims["_claim_names"], name) !== undefined)
    return `The provider left the ${name} claim out of the JWT because it is too large. Have it send fewer values`;
  const present = quoted(Object.keys(claims).join(", "));
  return `The JWT's ${name} claim is missing or not a string; its claims are ${present}. Check the issuer's --subject-claim`;
}

/**
 * Finds a claim by its exact name, as a JSON Pointer, or as a path with dots. The exact name comes first because names
 * may contain dots and slashes: `https://example.com/roles` at Auth0, and `kubernetes.io` in `kubernetes.io.namespace`.
 */
function claimOf(claims: unknown, name: string): unknown {
  if (!isObject(claims)) return undefined;
  if (Object.hasOwn(claims, name)) return claims[name];
  if (name.startsWith("/")) {
    const steps = name.split("/").slice(1);
    return steps.reduce<unknown>((at, step) => fieldOf(at, step.replaceAll("~1", "/").replaceAll("~0", "~")), claims);
  }
  for (let dot = name.lastIndexOf("."); dot > 0; dot = name.lastIndexOf(".", dot - 1)) {
    const found = claimOf(fieldOf(claims, name.slice(0, dot)), name.slice(dot + 1));
    if (found !== undefined) return found;
  }
  return undefined;
}

function fieldOf(value: unknown, name: string): unknown {
  return isObject(value) && Object.hasOwn(value, name) ? value[name] : undefined;
}

export function isObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null;
}

function textsIn(claim: unknown): string[] {
  return [claim].flat().filter((each): each is string => typeof each === "string" && each !== "");
}

function isTime(seconds: unknown): seconds is number {
  return typeof seconds === "number" && !Number.isNaN(new Date(seconds * 1000).getTime());
}
