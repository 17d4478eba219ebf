/** Signed JSON Web Tokens (RFC 7519), by the rules of RFC 8725. Why no library does this: adr/0026. */
import { isUtf8 } from "node:buffer";
import type { IssuerRequest } from "../contract/issuers.ts";
import { hasSigned, type VerifyingKey, verifyingKeys } from "./jwt-keys.ts";

const COMPACT = /^([\w-]+)\.([\w-]+)\.([\w-]+)$/;
/** A new token must work at a member whose clock is a little behind the issuer's. Its end gets no such allowance. */
const CLOCK_SKEW_MS = 60_000;

type JsonObject = Readonly<Record<string, unknown>>;

/** Taken apart, but not verified. */
export interface Jwt {
  readonly header: JsonObject;
  readonly claims: JsonObject;
  readonly signed: Buffer;
  readonly signature: Buffer;
}

/** What an issuer vouches for. Times are unix ms. */
export interface JwtClaims {
  readonly subjects: readonly string[];
  readonly validFromMs: number;
  readonly expiresMs: number;
}

/** Why a token with a valid signature proves nobody, in a sentence for its owner. */
export interface JwtFlaw {
  readonly flaw: string;
}

export function parseJwt(text: string): Jwt | undefined {
  const [, first, second = "", third = ""] = COMPACT.exec(text) ?? [];
  if (first === undefined) return undefined;
  const [header, claims] = [first, second].map(objectIn);
  if (header === undefined || claims === undefined) return undefined;
  const signature = Buffer.from(third, "base64url");
  // Node.js ignores letters and bits that are left over, which would give one token many spellings.
  if (signature.toString("base64url") !== third) return undefined;
  return { header, claims, signed: Buffer.from(`${first}.${second}`), signature };
}

/** Verifies the tokens of one issuer. Keys and addresses in a token's header (`jwk`, `jku`, `x5u`) are never looked at. */
export class JwtVerifier {
  readonly #issuer: IssuerRequest;
  readonly #keys: readonly VerifyingKey[];

  constructor(issuer: IssuerRequest) {
    this.#issuer = issuer;
    this.#keys = verifyingKeys(issuer.keys, issuer.algorithms);
  }

  /** Undefined unless this issuer has signed the token. The times are for the caller to judge. */
  verify({ header, claims, signed, signature }: Jwt): JwtClaims | JwtFlaw | undefined {
    if (claims["iss"] !== this.#issuer.url || "crit" in header) return undefined;
    const key = this.#keyFor(header);
    return key !== undefined && hasSigned(key, header["alg"], signed, signature) ? this.#read(claims) : undefined;
  }

  /** One key is tried, so a wrong token costs one check. Issuers with several keys name them (OpenID Connect Core 10.1). */
  #keyFor({ alg, kid }: JsonObject): VerifyingKey | undefined {
    const fitting = this.#keys.filter(({ algorithms }) => algorithms.some((each) => each === alg));
    return (
      fitting.find(({ jwk }) => jwk.kid === kid) ??
      fitting.find(({ jwk }) => jwk.kid === undefined || kid === undefined)
    );
  }

  #read(claims: JsonObject): JwtClaims | JwtFlaw {
    const { audiences, subjectClaim = "sub" } = this.#issuer;
    const { aud, exp, nbf = 0, email_verified: isVerified = true } = claims;
    if (!textsIn(aud).some((each) => audiences.includes(each)))
      return { flaw: `The JWT is for another audience than ${audiences.join(" or ")}` };
    if (!isTime(exp) || !isTime(nbf))
      return { flaw: "The JWT does not say in seconds how long it is valid (exp, nbf)" };
    // Many providers let people enter any address.
    if (subjectClaim === "email" && isVerified !== true)
      return { flaw: "The email address in the JWT is not verified" };
    const subjects = textsIn(claims[subjectClaim]);
    if (subjects.length === 0) return { flaw: `The JWT has no text in the claim ${subjectClaim}` };
    return { subjects, validFromMs: nbf * 1000 - CLOCK_SKEW_MS, expiresMs: Math.floor(exp * 1000) };
  }
}

function objectIn(part: string): JsonObject | undefined {
  const bytes = Buffer.from(part, "base64url");
  try {
    const value: unknown = isUtf8(bytes) ? JSON.parse(bytes.toString()) : undefined;
    return typeof value === "object" && value !== null ? (value as JsonObject) : undefined;
  } catch {
    return undefined;
  }
}

function textsIn(claim: unknown): string[] {
  return [claim].flat().filter((each): each is string => typeof each === "string" && each !== "");
}

function isTime(seconds: unknown): seconds is number {
  return typeof seconds === "number" && !Number.isNaN(new Date(seconds * 1000).getTime());
}
