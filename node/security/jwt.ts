/**
 * Signed JSON Web Tokens (RFC 7519), by the rules of RFC 8725. No library does this, because `Authorizer` is
 * synchronous: jose verifies only asynchronously, and jsonwebtoken lacks EdDSA.
 */
import { isUtf8 } from "node:buffer";
import { type IssuerRequest, JwtAlgorithm } from "../contract/issuers.ts";
import { isObject, type JsonObject, type JwtClaims, type JwtViolation, quoted, readClaims } from "./jwt-claims.ts";
import { hasSigned, type VerifyingKey, verifyingKeys } from "./jwt-keys.ts";

const COMPACT = /^([\w-]+)\.([\w-]+)\.([\w-]+)$/;

/** A parsed but unverified token. */
export interface Jwt {
  readonly header: JsonObject;
  readonly claims: JsonObject;
  readonly signed: Buffer;
  readonly signature: Buffer;
}

export function parseJwt(text: string): Jwt | undefined {
  const [, first, second = "", third = ""] = COMPACT.exec(text) ?? [];
  if (first === undefined) return undefined;
  const [header, claims] = [first, second].map(objectIn);
  if (header === undefined || claims === undefined) return undefined;
  const signature = Buffer.from(third, "base64url");
  // Node.js ignores trailing characters and bits, which would give one token many spellings.
  if (signature.toString("base64url") !== third) return undefined;
  return { header, claims, signed: Buffer.from(`${first}.${second}`), signature };
}

/** Verifies the tokens of one issuer. Keys and URLs in a token's header (`jwk`, `jku`, `x5u`) are ignored. */
export class JwtVerifier {
  readonly #issuer: IssuerRequest;
  readonly #keys: readonly VerifyingKey[];

  constructor(issuer: IssuerRequest) {
    this.#issuer = issuer;
    this.#keys = verifyingKeys(issuer.keys, issuer.algorithms);
  }

  isIssuerOf({ claims: { iss } }: Jwt): boolean {
    const { url, otherUrls = [] } = this.#issuer;
    return typeof iss === "string" && (iss === url || otherUrls.includes(iss));
  }

  /** Returns undefined unless this issuer has signed the token. The caller checks the times and the thumbprint. */
  verify(jwt: Jwt): JwtClaims | JwtViolation | undefined {
    const { header, claims, signed, signature } = jwt;
    if (!this.isIssuerOf(jwt) || "crit" in header) return undefined;
    const isSigned = this.#keysFor(header).some((key) => hasSigned(key, header["alg"], signed, signature));
    return isSigned ? readClaims(this.#issuer, header, claims) : undefined;
  }

  /** Explains why `verify` returned undefined for a token with this issuer's `iss`. It quotes only the token. */
  whyUnverified({ header }: Jwt): string {
    const { alg, kid } = header;
    const refresh = "If the provider has new keys, run concord issuer refresh, or set --refresh-every on the issuer";
    if ("crit" in header)
      return "The JWT requires extensions (crit header) that are not supported. Request a plain one";
    if (!JwtAlgorithm.enum.some((each) => each === alg))
      return `The JWT's algorithm is ${quoted(alg)}, which is not supported. Have the provider sign with RS256 or ES256`;
    if (this.#keysFor(header).length > 0) return `The JWT's signature does not match the issuer's keys. ${refresh}`;
    const id = kid === undefined ? "" : ` with the id ${quoted(kid)}`;
    return `The JWT's issuer has no key${id} for the algorithm ${quoted(alg)}. ${refresh}`;
  }

  /** `kid` is optional in keys and in tokens, and need not be unique (RFC 7517, section 4.5). */
  #keysFor({ alg, kid }: JsonObject): VerifyingKey[] {
    const usable = this.#keys.filter(({ algorithms }) => algorithms.some((each) => each === alg));
    if (typeof kid !== "string" || kid === "") return usable;
    const named = usable.filter(({ jwk }) => jwk.kid === kid);
    return named.length > 0 ? named : usable.filter(({ jwk }) => jwk.kid === undefined);
  }
}

/** Explains the rejection of a token whose `iss` belongs to no issuer. */
export function unknownIssuer({ claims: { iss } }: Jwt): string {
  return (
    `The JWT's iss claim is ${quoted(iss)}, which matches no issuer. ` +
    "Run concord issuer set with exactly this value in --url or --other-urls"
  );
}

function objectIn(part: string): JsonObject | undefined {
  const bytes = Buffer.from(part, "base64url");
  try {
    const value: unknown = isUtf8(bytes) ? JSON.parse(bytes.toString()) : undefined;
    return isObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}
