/** The public keys of an issuer of JWTs, and their signatures (RFC 7518 section 3, RFC 8037). */
import { constants, createPublicKey, type KeyObject, type SigningOptions, verify } from "node:crypto";
import { ConcordError } from "../contract/errors.ts";
import type { Jwk, JwtAlgorithm } from "../contract/issuers.ts";

/** Shorter keys are weak. With longer ones every wrong token would hold up the member. */
const RSA_BITS = { min: 2048, max: 8192 };

const PSS = { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: constants.RSA_PSS_SALTLEN_DIGEST };
const ECDSA = { dsaEncoding: "ieee-p1363" } as const;

/** `family`: the type of the key, or its curve. */
const SCHEMES: Readonly<Record<JwtAlgorithm, { family: string; hash?: string; options?: SigningOptions }>> = {
  RS256: { family: "rsa", hash: "sha256" },
  RS384: { family: "rsa", hash: "sha384" },
  RS512: { family: "rsa", hash: "sha512" },
  PS256: { family: "rsa", hash: "sha256", options: PSS },
  PS384: { family: "rsa", hash: "sha384", options: PSS },
  PS512: { family: "rsa", hash: "sha512", options: PSS },
  ES256: { family: "prime256v1", hash: "sha256", options: ECDSA },
  ES384: { family: "secp384r1", hash: "sha384", options: ECDSA },
  ES512: { family: "secp521r1", hash: "sha512", options: ECDSA },
  EdDSA: { family: "ed25519" },
};
const ALL = Object.keys(SCHEMES) as readonly JwtAlgorithm[];

export interface VerifyingKey {
  /** Without certificates and other members that a signature does not depend on. */
  readonly jwk: Jwk;
  readonly key: KeyObject;
  /** The key and the administrator decide this. A token only chooses among them. */
  readonly algorithms: readonly JwtAlgorithm[];
}

/** Leaves out keys for encryption and keys that it does not understand, as RFC 7517 section 5 asks. */
export function verifyingKeys(jwks: readonly Jwk[], allowed = ALL): VerifyingKey[] {
  return jwks.flatMap((given) => {
    const { kty, kid, alg, use = "sig" } = given;
    const key = use === "sig" ? imported(given) : undefined;
    if (key === undefined) return [];
    const algorithms = allowed.filter((each) => (alg ?? each) === each && SCHEMES[each].family === familyOf(key));
    const labels = { ...(kid === undefined ? {} : { kid }), ...(alg === undefined ? {} : { alg }) };
    return algorithms.length === 0
      ? []
      : { jwk: { ...key.export({ format: "jwk" }), kty, ...labels }, key, algorithms };
  });
}

/** @throws ConcordError `CONCORD_INVALID_ARGUMENT` if one of the keys is secret, or none is of use. */
export function keysToStore(jwks: readonly Jwk[], allowed = ALL): Jwk[] {
  const secret = jwks.findIndex((jwk) => "d" in jwk || "k" in jwk);
  if (secret >= 0)
    throw new ConcordError("CONCORD_INVALID_ARGUMENT", `/keys/${secret} is a secret key, expected only public ones`);
  const keys = verifyingKeys(jwks, allowed);
  if (keys.length > 0) return keys.map(({ jwk }) => jwk);
  throw new ConcordError(
    "CONCORD_INVALID_ARGUMENT",
    `No key is for signatures with one of ${allowed.join(", ")}. RSA needs ${RSA_BITS.min} to ${RSA_BITS.max} bits`,
  );
}

export function hasSigned({ key, algorithms }: VerifyingKey, alg: unknown, data: Buffer, signature: Buffer): boolean {
  const algorithm = algorithms.find((each) => each === alg);
  if (algorithm === undefined) return false;
  const { hash, options } = SCHEMES[algorithm];
  return verify(hash, data, { key, ...options }, signature);
}

function imported(key: Jwk): KeyObject | undefined {
  try {
    return createPublicKey({ format: "jwk", key });
  } catch {
    return undefined;
  }
}

function familyOf({ asymmetricKeyType: type, asymmetricKeyDetails: details }: KeyObject): string | undefined {
  const { modulusLength: bits = 0, publicExponent = 0n, namedCurve } = details ?? {};
  if (type !== "rsa") return namedCurve ?? type;
  return bits >= RSA_BITS.min && bits <= RSA_BITS.max && publicExponent >= 3n ? type : undefined;
}
