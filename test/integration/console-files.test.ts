import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { clientUrl, memberName } from "../../operator/resources/names.ts";
import { CONSOLE_BUILD, writeConsoleBuild } from "../support/console-build.ts";
import { serverForAll } from "../support/server-fixture.ts";
import { temporaryFolder } from "../support/folder.ts";
import { serverForTest } from "./fixtures.ts";

const directory = temporaryFolder();
const consoleFolder = writeConsoleBuild(join(directory, "console"));
const server = serverForAll({ consoleFolder });

async function another(options: Parameters<typeof serverForTest>[0]): Promise<string> {
  const other = await serverForTest({ consoleFolder, ...options });
  return other.url;
}

test("the page is served with its security policy for any origin, and is not resent if it is cached", async () => {
  const page = await fetch(`${server.url}/console/`, { headers: { origin: "https://elsewhere.example.org" } });
  expect(await page.text()).toBe(CONSOLE_BUILD["index.html"]);
  expect(Object.fromEntries(page.headers)).toMatchObject({
    "content-type": "text/html; charset=utf-8",
    "content-security-policy":
      "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
      "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
    "x-content-type-options": "nosniff",
    "referrer-policy": "no-referrer",
    "cross-origin-opener-policy": "same-origin",
    "cross-origin-resource-policy": "same-origin",
    "cache-control": "no-cache",
  });
  const again = await fetch(`${server.url}/console/`, { headers: { "if-none-match": page.headers.get("etag")! } });
  expect([again.status, await again.text()]).toEqual([304, ""]);
});

test.each([
  ["gzip, br", "gzip"],
  ["br, GZIP;q=0.5", "gzip"],
  ["gzip;q=0", null],
  ["identity", null],
])("a file with a hash is cached for a year, and accepting %s returns %s", async (accepted, encoding) => {
  const file = await fetch(`${server.url}/console/app-3f2a9c1d.js`, { headers: { "accept-encoding": accepted } });
  expect(file.headers.get("content-encoding")).toBe(encoding);
  expect(file.headers.get("cache-control")).toBe("public, max-age=31536000, immutable");
  expect(await file.text()).toBe(CONSOLE_BUILD["app-3f2a9c1d.js"]);
});

test("HEAD returns the length", async () => {
  const headers = { "accept-encoding": "identity" };
  const file = await fetch(`${server.url}/console/licences.txt`, { method: "HEAD", headers });
  expect([file.headers.get("content-length"), file.headers.get("cache-control")]).toEqual(["3", "no-cache"]);
});

test.each(["/", "/console"])("%s redirects to the page, under any prefix", async (path) => {
  const { status, headers } = await fetch(server.url + path, { redirect: "manual" });
  const target = new URL(headers.get("location")!, `https://ops.example.org/kv${path}`);
  expect([status, target.pathname]).toEqual([302, "/kv/console/"]);
});

test("only the files of the build are served", async () => {
  writeFileSync(join(directory, "beside.txt"), "");
  for (const name of ["..%2Fbeside.txt", "index.html.gz", "__proto__", "a/index.html", "%00"])
    expect((await fetch(`${server.url}/console/${name}`)).status, name).toBe(404);
});

test("a missing build is reported, and is served once it exists", async () => {
  const late = join(directory, "late");
  const url = await another({ consoleFolder: late });
  const missing = await fetch(`${url}/console/`);
  expect([missing.status, await missing.text()]).toEqual([404, expect.stringContaining("npm run build:console")]);
  writeConsoleBuild(late);
  expect((await fetch(`${url}/console/`)).status).toBe(200);
});

test("--enable-console=false leaves only about.json, for concord console", async () => {
  const url = await another({ enableConsole: false });
  for (const path of ["/", "/console", "/console/", "/console/licences.txt"])
    expect((await fetch(url + path, { redirect: "manual" })).status, path).toBe(404);
  expect((await fetch(`${url}/console/about.json`)).status).toBe(200);
});

test("about.json has the label and the links, no token, and no audit without a log", async () => {
  const consoleLinks = ["Grafana=https://grafana.example.org/d?a=b"];
  const url = await another({ consoleLabel: "production", consoleLinks, initialClusterToken: "s3cret" });
  expect(await (await fetch(`${url}/console/about.json`)).json()).toEqual({
    name: "concord",
    label: "production",
    version: "0.0.0-test",
    features: [],
    links: [{ name: "Grafana", url: "https://grafana.example.org/d?a=b" }],
  });
});

test("about.json names the ConcordCluster, derived from the address that the operator gives the member", async () => {
  const cluster = { name: "shop-m2", namespace: "team-a", uid: "test-uid" };
  const url = await another({ advertiseClientUrls: [clientUrl(cluster, memberName(cluster, 14))] });
  expect(await (await fetch(`${url}/console/about.json`)).json()).toMatchObject({
    name: "shop-m2",
    kubernetes: { name: "shop-m2", namespace: "team-a" },
  });
});
