import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { KEY_DIGEST_BYTES } from "../machine/tables/write-records.ts";
import { keyDigest } from "./idempotency.ts";

test.each([1, 9, 10, 100, 255])("a key of %i bytes has the digest that released versions have stored", (length) => {
  const key = Uint8Array.from({ length }, (_, at) => 255 - at);
  const stored = createHash("sha256").update(`${length}:`).update(key).digest().subarray(0, KEY_DIGEST_BYTES);
  expect([...keyDigest(key)]).toEqual([...stored]);
});
