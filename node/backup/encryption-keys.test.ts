import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { KeyFile, parseKeys } from "./encryption-keys.ts";

const SECRET = Buffer.alloc(32, "fbff3e", "hex");
const [BASE64, HEX] = [SECRET.toString("base64"), SECRET.toString("hex")];
const OTHER = "01".repeat(32);

const idsOf = (text: string | Buffer): readonly string[] => parseKeys(Buffer.from(text), "It").map(({ id }) => id);

test.each([
  ["base64", `${BASE64}\n`],
  ["base64url", SECRET.toString("base64url")],
  ["hex in capitals", HEX.toUpperCase()],
  ["a BOM and CRLF", `\uFEFF${BASE64}\r\n`],
  ["UTF-16, as PowerShell writes it", Buffer.from(`\uFEFF${BASE64}\r\n`, "utf16le")],
  ["blank lines and comments", `\n# prod\n \t\n  ${BASE64} # since May\n\n`],
])("a key is the same with %s", (_, text) => {
  expect(idsOf(text)).toEqual(idsOf(HEX));
});

test("files that were put together keep their order", () => {
  expect(idsOf(`\uFEFF${OTHER}\r\n\uFEFF${BASE64}\n`)).toEqual([...idsOf(OTHER), ...idsOf(HEX)]);
});

test.each([
  ["has no key", ""],
  ["has no key", "\n# nothing\n"],
  ["has a key of 16 bytes in line 1", HEX.slice(0, 32)],
  ["has a key of 24 bytes in line 3", `${HEX}\r\n\r\n${BASE64.slice(0, 32)}`],
  ["has neither base64 nor hex in line 1", `${HEX}0`],
  ["has neither base64 nor hex in line 1", `${BASE64}${BASE64}`],
  ["has neither base64 nor hex in line 1", `KEY="${BASE64}"`],
  ["is no text in UTF-8 or UTF-16", SECRET],
])("a file that %s is refused, and nothing of it is shown", (reason, text) => {
  const message = `It ${reason}, expected one key of 32 bytes in each line, as "openssl rand -base64 32" makes it`;
  expect(() => idsOf(text)).toThrow(expect.objectContaining({ code: "CONCORD_FILE_FAILED", message }));
});

test("a key in the place of the file's name is not shown", async () => {
  for (const key of [BASE64, HEX]) await expect(KeyFile.open(key)).rejects.toThrow(/^A key was given as [a-z :,]+$/);
});

test("keys stay while their file is unusable", async () => {
  const directory = mkdtempSync(join(tmpdir(), "concord-keys-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "seal.key");
  await expect(KeyFile.open(path)).rejects.toThrow("cannot be read: ENOENT");
  writeFileSync(path, HEX);
  const file = await KeyFile.open(path);
  writeFileSync(path, `${OTHER}\n`.repeat(2_000));
  await expect(file.reload()).rejects.toThrow("has more than 65536 bytes");
  expect([file.keys[0].id]).toEqual(idsOf(HEX));
});
