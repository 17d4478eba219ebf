import { hash } from "node:crypto";
import { ReadableStream } from "node:stream/web";
import { expect, test } from "vitest";
import { redirected, verified } from "./file-fetch.ts";

const link = { method: "GET", url: "https://a.example/files/1", headers: { authorization: "Bearer t" } } as const;

test.each([
  ["../2", "https://a.example/2", link.headers],
  ["https://b.example/2", "https://b.example/2", undefined],
  ["https://a.example:8443/2", "https://a.example:8443/2", undefined],
])("a redirect to %s keeps headers only within the origin", (location, url, headers) => {
  expect(redirected(link, location)).toEqual({ method: "GET", url, headers });
});

test.each(["/gr\xc3\xbcn", "/gr\xfcn", "/gr%C3%BCn"])("the location %j is encoded once", (location) => {
  expect(new URL(redirected(link, location).url).pathname).toBe("/gr%C3%BCn");
});

test.each([undefined, "http://a.example/2", "https://"])("a redirect to %s is not followed", (location) => {
  expect(() => redirected(link, location)).toThrow("The link redirects");
});

const PAGE = "\n<!DOCTYPE html><p>Error";

test.each<[string, object, object, string | undefined]>([
  [PAGE, { type: "image/jpeg" }, {}, "a web page"],
  [PAGE, {}, { name: "voice.mp4" }, "a web page"],
  [PAGE, { name: "offer.html" }, {}, undefined],
  [PAGE, { name: "statement.xls" }, { sha256: hash("sha256", PAGE, "base64"), bytes: 1 }, undefined],
  ["photo", { type: "image/jpeg" }, {}, undefined],
  ["photo", {}, { sha256: hash("sha256", "photo") }, undefined],
  ["photo", {}, { sha256: hash("sha256", "other"), bytes: 5 }, "SHA-256"],
  ["photo", {}, { sha256: "short", bytes: 5 }, undefined],
  ["photo", {}, { bytes: 9 }, "has 5 bytes"],
])("the content %j, labeled as HTML, of the file %j located as %j", async (content, file, located, problem) => {
  const body = ReadableStream.from(Array.from(content, (character) => Buffer.from(character)));
  const chunks = Array.fromAsync(verified({ body, headers: { "content-type": "text/html" } }, file, located));
  if (problem === undefined) expect(Buffer.concat(await chunks).toString()).toBe(content);
  else await expect(chunks).rejects.toThrow(problem);
});
