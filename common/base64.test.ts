import { expect, test } from "vitest";
import { fromBase64, toBase64, toBase64Url } from "./base64.ts";

test.for([0, 1, 2, 3, 4095, 4096, 4097, 500_000])("%i bytes are encoded as Buffer encodes them", (length) => {
  const bytes = Buffer.from(Array.from({ length }, (_, at) => (at * 7 + 250) % 251));
  expect(toBase64(bytes)).toBe(bytes.toString("base64"));
  expect(toBase64Url(bytes)).toBe(bytes.toString("base64url"));
  expect(bytes.equals(fromBase64(toBase64Url(bytes))!)).toBe(true);
});
