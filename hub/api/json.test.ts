import fc from "fast-check";
import { expect, test } from "vitest";
import { readJson } from "./json.ts";

const read = (text: string) => readJson(Buffer.from(text));

test("reads whatever JSON.stringify writes", () => {
  fc.assert(
    fc.property(fc.jsonValue({ stringUnit: "grapheme" }), (value) => {
      const text = JSON.stringify(value);
      expect(read(text)).toEqual(JSON.parse(text));
    }),
  );
});

test.each(["1.0", "1E3", "-0", "0.10000000000000001", "1.50", "9007199254740992", "1e21", "100000000000000000000000"])(
  "accepts the number %s",
  (text) => expect(read(text)).toBe(Number(text)),
);

test.each([
  "122097329108006499",
  "9007199254740993",
  "-9007199254740993.0",
  "1e400",
  "1e-400",
  "0.1234567890123456789",
])("rejects the number %s, which would be rounded", (text) =>
  expect(() => read(`{"id":[${text}]}`)).toThrow(`The number ${text} would be rounded`),
);

test("rejects a repeated field, invalid UTF-8 and an unpaired surrogate", () => {
  expect(() => read('{"a":{"b":1,"\\u0062":2}}')).toThrow('the field "b" twice');
  expect(() => readJson(Buffer.from('"caf\xe9"', "latin1"))).toThrow("not valid UTF-8");
  expect(() => read('"\\ud83d"')).toThrow("an unpaired surrogate");
});

test("skips a byte order mark, and keeps __proto__ as a field", () => {
  expect(JSON.stringify(read('\ufeff{"__proto__":{"a":1}}'))).toBe('{"__proto__":{"a":1}}');
});
