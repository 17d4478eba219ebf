import { hash, randomBytes } from "node:crypto";

/** `cnc_<id>_<secret>`. The fixed shape lets secret scanners find a token that was committed by mistake. */
const API_TOKEN = /^cnc_([0-9a-f]{12})_[0-9a-f]{64}$/;
const ID_BYTES = 6;
const SECRET_BYTES = 32;

/** The stored form of a token. The secret is random, so a fast hash protects it. */
export interface TokenDigest {
  readonly id: string;
  readonly hash: string;
}

export function createApiToken(): TokenDigest & { readonly text: string } {
  const id = randomBytes(ID_BYTES).toString("hex");
  const text = `cnc_${id}_${randomBytes(SECRET_BYTES).toString("hex")}`;
  return { id, hash: hash("sha256", text), text };
}

/** Undefined for a text that does not look like an API token. */
export function digestOf(text: string): TokenDigest | undefined {
  const id = API_TOKEN.exec(text)?.[1];
  return id === undefined ? undefined : { id, hash: hash("sha256", text) };
}

/** Redacts each API token to its ID, and each login token and JWT to its prefix. */
export function withoutSecrets(text: string): string {
  return text
    .replace(/(cnc_[0-9a-f]{12})_[0-9a-f]{64}/g, "$1")
    .replace(/cnl_[0-9a-f]{16}\.[\w.-]+/g, "cnl_")
    .replace(/(?<![\w-])eyJ[\w-]+\.[\w-]+\.[\w-]+/g, "eyJ");
}
