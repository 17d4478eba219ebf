import { hash } from "node:crypto";

const BLOCK_BYTES = 64;
const DIGEST_BYTES = 32;
const [INNER_PAD, OUTER_PAD] = [0x36, 0x5c];
/** A character of a string takes at most this many bytes in UTF-8. */
const CHARACTER_BYTES = 3;

const shortInput = Buffer.alloc(16 * 1024);
const outerInput = Buffer.alloc(BLOCK_BYTES + DIGEST_BYTES);

/**
 * Computes HMAC-SHA256 (RFC 2104) from two calls of `hash`. For a short text, `createHmac` takes three times as long,
 * because it creates an OpenSSL context and a stream.
 */
export function hmac(secret: Uint8Array, text: string, encoding: "hex" | "base64" | "base64url"): string {
  const key = secret.length > BLOCK_BYTES ? hash("sha256", secret, "buffer") : secret;
  const isShort = BLOCK_BYTES + CHARACTER_BYTES * text.length <= shortInput.length;
  const innerInput = isShort ? shortInput : Buffer.alloc(BLOCK_BYTES + Buffer.byteLength(text));
  for (let at = 0; at < BLOCK_BYTES; at += 1) {
    const byte = at < key.length ? (key[at] ?? 0) : 0;
    innerInput[at] = byte ^ INNER_PAD;
    outerInput[at] = byte ^ OUTER_PAD;
  }
  const end = BLOCK_BYTES + innerInput.write(text, BLOCK_BYTES);
  const inner = hash("sha256", new Uint8Array(innerInput.buffer, innerInput.byteOffset, end), "binary");
  outerInput.write(inner, BLOCK_BYTES, "binary");
  return hash("sha256", outerInput, encoding);
}
