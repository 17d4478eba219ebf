import { createPublicKey, generateKeyPairSync, sign, verify } from "node:crypto";

/** `cnl_<member>.<public key>.<expiry>.<login id>.<user>.<signature of all before it>`; bytes are in base64url. */
const LOGIN_TOKEN = /^(cnl_([0-9a-f]{16})\.([\w-]{43})\.(\d{1,15})\.([\w-]{1,32})\.([\w-]{1,1024}))\.([\w-]{86})$/;

/** The claims that a member signs after checking a password. */
export interface LoginClaims {
  readonly member: string;
  readonly publicKey: string;
  readonly user: string;
  readonly loginId: string;
  /** Unix ms. */
  readonly expiresMs: number;
}

/** An Ed25519 key that exists only in the memory of one process, so no disk and no backup can leak it. */
export class LoginSigner {
  readonly #keys = generateKeyPairSync("ed25519");
  readonly publicKey = this.#keys.publicKey.export({ type: "spki", format: "der" }).subarray(-32).toString("base64url");

  sign({ member, user, loginId, expiresMs }: Omit<LoginClaims, "publicKey">): string {
    const signed = `cnl_${member}.${this.publicKey}.${expiresMs}.${loginId}.${Buffer.from(user).toString("base64url")}`;
    return `${signed}.${sign(undefined, Buffer.from(signed), this.#keys.privateKey).toString("base64url")}`;
  }
}

/**
 * Returns the claims of a token with a valid signature. The caller checks whether they still hold.
 *
 * @param trusts - whether the key belongs to that member, which the token alone cannot prove
 */
export function readLoginToken(
  text: string,
  trusts: (signer: Pick<LoginClaims, "member" | "publicKey">) => boolean,
): LoginClaims | undefined {
  const [, signed, member = "", publicKey = "", expiry, loginId = "", user = "", signature = ""] =
    LOGIN_TOKEN.exec(text) ?? [];
  if (signed === undefined || !trusts({ member, publicKey })) return undefined;
  const key = createPublicKey({ format: "jwk", key: { kty: "OKP", crv: "Ed25519", x: publicKey } });
  if (!verify(undefined, Buffer.from(signed), key, Buffer.from(signature, "base64url"))) return undefined;
  return { member, publicKey, loginId, user: Buffer.from(user, "base64url").toString(), expiresMs: Number(expiry) };
}
