import { createHmac, randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { hmac } from "./hmac.ts";

// The lengths around 5,440 are those at which the shared buffer is no longer used.
const TEXTS = ["", "ann", "😀\0é", "\ud83d", ...[5439, 5440, 5441, 9000].map((count) => "€".repeat(count)), "bo"];

test.each([65, 64, 32, 1])("gives OpenSSL's digests with a key of %i bytes, so that stored ids stay valid", (bytes) => {
  const key = randomBytes(bytes);
  for (const text of TEXTS) expect(hmac(key, text, "hex")).toBe(createHmac("sha256", key).update(text).digest("hex"));
});
