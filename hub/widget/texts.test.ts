import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { TEXTS } from "./texts.ts";
import { TRANSLATIONS } from "./translations.ts";

test("the manual lists every text", () => {
  const manual = readFileSync(new URL("../../docs/reference/widget.md", import.meta.url), "utf8");
  const listed = [...manual.matchAll(/^- `([\w-]+)`: (.*)$/gm)].map(([, name, text]) => [name, text]);
  expect(listed).toEqual(Object.entries(TEXTS));
});

test.each(Object.entries(TRANSLATIONS))("the texts in %s have the same placeholders", (_, texts) => {
  const withValue = (all: object) =>
    Object.entries(all).flatMap(([name, text]) => (/{}/.test(String(text)) ? name : []));
  expect(withValue(texts)).toEqual(withValue(TEXTS));
});
