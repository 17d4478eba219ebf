import { expect, test } from "vitest";
import { characters, describeFile, locationText, merged } from "./content.ts";

test.each([
  [{ name: "Invoice 17.PDF" }, "Invoice 17.PDF", "application/pdf", "document"],
  [{ name: "a.jpg", type: "application/octet-stream" }, "a.jpg", "image/jpeg", "image"],
  [{ name: "png" }, "png", "application/octet-stream", "document"],
  [{ name: "note", type: "Audio/Ogg; codecs=opus" }, "note", "audio/ogg", "audio"],
  [{ type: "image/jpg" }, "file.jpg", "image/jpeg", "image"],
  [{ url: "https://files.example/a/Invoice%2017.pdf?key=b.png#c" }, "Invoice 17.pdf", "application/pdf", "document"],
  [{ url: "https://files.example/100%.mp4", name: "Trailer" }, "Trailer", "video/mp4", "video"],
  [{ url: "https://files.example/" }, "file", "application/octet-stream", "document"],
])("describes the file %j", (file, name, type, kind) => {
  expect(describeFile(file)).toEqual({ name, type, format: type, kind });
});

test.each([
  ["audio/mp4", ["audio/x-m4a", "Audio/M4A; codecs=mp4a.40.2", "binary/octet-stream"]],
  ["audio/mpeg", ["audio/mp3", "audio/x-mpeg-3"]],
  ["audio/ogg", ["audio/opus", "application/ogg"]],
  ["audio/wav", ["audio/x-wav", "audio/vnd.wave"]],
  ["image/jpeg", ["image/pjpeg"]],
  ["video/mp4", ["video/x-m4v"]],
  ["application/pdf", ["application/x-pdf"]],
])("%s is the format of %j", (format, types) => {
  for (const type of types) expect(describeFile({ name: "a.m4a", type })).toMatchObject({ format });
});

test("counts an emoji as one character", () => {
  expect(characters("a😀ö")).toBe(3);
});

test("writes a location as its name and a link", () => {
  expect(locationText({ latitude: 59.9, longitude: -10.7, name: "Pier" })).toMatch(/^Pier\nhttps:.*=59\.9,-10\.7$/);
});

test("merges objects, replaces lists, removes nulls, and keeps __proto__ as data", () => {
  const native: unknown = JSON.parse('{"a": {"c": [2], "d": null}, "__proto__": {"e": 1}}');
  const result = merged({ a: { b: 1, c: [1, 1], d: 1 } }, native);
  expect(JSON.stringify(result)).toBe('{"a":{"b":1,"c":[2]},"__proto__":{"e":1}}');
  expect(result["e"]).toBeUndefined();
});
