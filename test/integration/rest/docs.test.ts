import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { fencedBlocks } from "../../repository/documents.ts";
import { serverForAll } from "../../support/server-fixture.ts";
import { Child } from "../../support/child.ts";

const server = serverForAll();

test("the page and all its assets are served locally, and may not contact other hosts", async () => {
  const page = await fetch(`${server.url}/api/docs`);
  expect(page.headers.get("content-type")).toBe("text/html; charset=utf-8");
  expect(page.headers.get("content-security-policy")).toMatch(/^default-src 'none'; script-src 'self';/);
  const html = await page.text();
  const names = [...html.matchAll(/(?:href|src)="([^"]+)"/g)].map(([, path = ""]) => path);
  expect(names).toEqual(["/api/docs/swagger-ui.css", "/api/docs/swagger-ui-bundle.js", "/api/docs/start.js"]);
  // The content security policy would block inline scripts and styles.
  expect(html).not.toMatch(/<script[^>]*>[^<]|<style|onload=/);
  for (const path of names) {
    const file = await fetch(server.url + path);
    expect([path, file.status]).toEqual([path, 200]);
    expect(file.headers.get("content-type")).toMatch(path.endsWith(".css") ? /^text\/css/ : /^text\/javascript/);
    expect((await file.text()).length).toBeGreaterThan(50);
  }
  const start = await (await fetch(`${server.url}/api/docs/start.js`)).text();
  const document = /url: "([^"]+)"/.exec(start)?.[1] ?? "";
  expect(await (await fetch(server.url + document)).json()).toMatchObject({ openapi: "3.1.0" });
});

test("other files are not served", async () => {
  for (const name of ["package.json", "..%2Fpackage.json", "__proto__", "toString"])
    expect((await fetch(`${server.url}/api/docs/${name}`)).status).toBe(404);
});

const hasRecentCurl = spawnSync("curl", ["--url-query", "a=b", "--version"]).status === 0;

test.runIf(hasRecentCurl)("the manual's REST examples for queries and writes succeed in order", async () => {
  await server.node.raiseVersion();
  const blocks = ["queries", "indexes", "conditional-writes", "diff-and-revert"]
    .flatMap((page) => fencedBlocks(`docs/develop/${page}.md`, "sh").map(({ code }) => code))
    .filter((code) => code.includes("$API"));
  // The test's server replaces the address of `npm start`.
  const commands = blocks.join("").replace(/^API=.*/m, "");
  const script = `curl() { command curl -q --silent --show-error --fail "$@"; }\n${commands}`;
  const env = { PATH: process.env["PATH"], API: `${server.url}/api/v1` };
  const stdout = await new Child("sh", ["-exc", script], { env }).output();
  for (const reported of ['"deleted":2', '"reverted":2', '{"add":{"sum":"1"}}']) expect(stdout).toContain(reported);
});
