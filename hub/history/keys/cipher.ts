import { createCipheriv, createDecipheriv, type KeyObject, randomFillSync } from "node:crypto";

// An encrypted value is `nonce │ ciphertext │ tag` in AES-256-GCM. Its purpose is the additional authenticated data,
// so a value that was encrypted for one use is rejected in another.

const CIPHER = "aes-256-gcm";
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

/** Drawing nonces in bulk saves a quarter of the time that encrypting a short message takes. */
const nonces = Buffer.alloc(256 * NONCE_BYTES);
let noncesUsed = nonces.length;

function nextNonce(): Buffer {
  if (noncesUsed === nonces.length) {
    randomFillSync(nonces);
    noncesUsed = 0;
  }
  noncesUsed += NONCE_BYTES;
  return nonces.subarray(noncesUsed - NONCE_BYTES, noncesUsed);
}

/** The additional authenticated data: a string, or byte chunks that are treated as one concatenated value. */
type Purpose = string | readonly Uint8Array[];

const piecesOf = (purpose: Purpose): readonly Uint8Array[] =>
  typeof purpose === "string" ? [Buffer.from(purpose)] : purpose;

export function encrypt(key: KeyObject, purpose: Purpose, plain: string | Uint8Array): Buffer {
  const nonce = nextNonce();
  const cipher = createCipheriv(CIPHER, key, nonce);
  for (const piece of piecesOf(purpose)) cipher.setAAD(piece);
  const encrypted = typeof plain === "string" ? cipher.update(plain, "utf8") : cipher.update(plain);
  // In GCM, this only computes the tag.
  cipher.final();
  const value = Buffer.allocUnsafe(NONCE_BYTES + encrypted.length + TAG_BYTES);
  value.set(nonce);
  value.set(encrypted, NONCE_BYTES);
  value.set(cipher.getAuthTag(), NONCE_BYTES + encrypted.length);
  return value;
}

/** Decrypts a value. Returns undefined if it was changed, or was encrypted with another key or purpose. */
export function decryptBytes(key: KeyObject, purpose: Purpose, bytes: Uint8Array): Buffer | undefined {
  if (bytes.length < NONCE_BYTES + TAG_BYTES) return undefined;
  const cipher = createDecipheriv(CIPHER, key, bytes.subarray(0, NONCE_BYTES), { authTagLength: TAG_BYTES });
  for (const piece of piecesOf(purpose)) cipher.setAAD(piece);
  cipher.setAuthTag(bytes.subarray(-TAG_BYTES));
  const plain = cipher.update(bytes.subarray(NONCE_BYTES, -TAG_BYTES));
  try {
    cipher.final();
    return plain;
  } catch {
    return undefined;
  }
}

/** Like `decryptBytes`, for text. */
export const decrypt = (key: KeyObject, purpose: Purpose, bytes: Uint8Array): string | undefined =>
  decryptBytes(key, purpose, bytes)?.toString();
