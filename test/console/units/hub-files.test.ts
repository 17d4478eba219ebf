import { Type } from "typebox";
import { expect, test } from "vitest";
import { BUILT_IN } from "../../../hub/connectors/index.ts";
import { sandbox } from "../../../hub/connectors/sandbox.ts";
import { CONSOLE_HEADERS } from "../../../common/console-files.ts";
import { startTestHub } from "../../support/hub/hub.ts";

test("the hub serves its console without a token, and reveals no default of a connector", async () => {
  const settings = Type.Object({ key: Type.String({ default: "private" }), state: Type.String({ readOnly: true }) });
  await using hub = await startTestHub({
    delivery: { connectors: [...BUILT_IN, { ...sandbox, name: "own", settings }] },
  });
  const get = (path: string, headers = {}) => fetch(hub.url + path, { headers, redirect: "manual" });
  for (const path of ["/", "/console"]) expect((await get(path)).headers.get("location")).toBe("console/");
  const page = await get("/console/");
  expect(await page.text()).toContain("<title>Concord hub</title>");
  const { "content-security-policy": policy, ...others } = CONSOLE_HEADERS;
  expect(Object.fromEntries(page.headers)).toMatchObject(others);
  const media = "blob: https://*.fbsbx.com https://*.fbcdn.net https://*.cdninstagram.com";
  const added = `media-src ${media}; img-src ${media} `;
  expect(page.headers.get("content-security-policy")?.replace(added, "img-src ")).toBe(policy);
  expect((await get("/console/", { "if-none-match": page.headers.get("etag") })).status).toBe(304);
  expect((await get("/console/..%2F..%2Fpackage.json")).status).toBe(404);
  const about = await (await get("/console/about.json")).text();
  expect(about).toContain('"own":[{"name":"key"');
  expect(about).not.toMatch(/"private"|"name":"state"/);
});

test("any site can load and cache the widget, which is below 60 KB compressed", async () => {
  await using hub = await startTestHub({ auth: "off" });
  const { headers } = await fetch(`${hub.url}/widget.js`);
  expect(Object.fromEntries(headers)).toMatchObject({
    "content-type": "text/javascript; charset=utf-8",
    "content-encoding": "gzip",
    "cross-origin-resource-policy": "cross-origin",
    "cache-control": expect.stringContaining("public, max-age=600"),
  });
  expect(Number(headers.get("content-length"))).toBeLessThan(60_000);
  expect((await fetch(`${hub.url}/widget.js`, { headers: { "if-none-match": headers.get("etag")! } })).status).toBe(
    304,
  );
});
