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

export function encrypt(key: KeyObject, purpose: string, text: string): Buffer {
  const nonce = nextNonce();
  const cipher = createCipheriv(CIPHER, key, nonce).setAAD(Buffer.from(purpose));
  return Buffer.concat([nonce, cipher.update(text, "utf8"), cipher.final(), cipher.getAuthTag()]);
}

/** Decrypts a value. Returns undefined if it was changed, or was encrypted with another key or purpose. */
export function decrypt(key: KeyObject, purpose: string, bytes: Uint8Array): string | undefined {
  if (bytes.length < NONCE_BYTES + TAG_BYTES) return undefined;
  const cipher = createDecipheriv(CIPHER, key, bytes.subarray(0, NONCE_BYTES), { authTagLength: TAG_BYTES });
  cipher.setAAD(Buffer.from(purpose)).setAuthTag(bytes.subarray(-TAG_BYTES));
  const text = cipher.update(bytes.subarray(NONCE_BYTES, -TAG_BYTES));
  try {
    cipher.final();
    return text.toString();
  } catch {
    return undefined;
  }
}
