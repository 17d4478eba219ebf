import { once } from "node:events";
import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { routeTo } from "../../../node/cli/console/route.ts";
import { ConsoleServer } from "../../../node/cli/console/server.ts";
import { runCommand } from "../../support/command.ts";
import { CONSOLE_BUILD, writeConsoleBuild } from "../../support/console-build.ts";
import { runningConsole } from "../../support/running-console.ts";
import { serverTls } from "../../support/server-tls.ts";
import { SessionTester } from "../../support/session-tester.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { until } from "../../support/wait.ts";
import { serverForTest } from "../fixtures.ts";

const GRACE_PERIOD_MS = 60_000;
const directory = temporaryFolder();

function file(name: string, text: string): string {
  writeFileSync(join(directory, name), text, { mode: 0o700 });
  return join(directory, name);
}

/** Starts a fake member that reports itself ready, and passes every other request to `handle`. */
async function oddMember(handle: RequestListener): Promise<string> {
  const server = createServer((request, response) =>
    request.url === "/readyz" ? response.end() : handle(request, response),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const start = (endpoints: string, ...flags: string[]) =>
  runningConsole((options) => runCommand(["console", "--no-open", ...flags], { ...options, endpoints }));
const statusOf = async (url: string, init?: RequestInit): Promise<number> => (await fetch(url, init)).status;
const bodyOf = async (url: string, init?: RequestInit): Promise<unknown> => (await fetch(url, init)).json();
const PUT = { method: "PUT", body: "1" };

test("serves the pages locally, and about.json from the member", async () => {
  const { url: endpoint } = await serverForTest({ enableConsole: false, consoleLabel: "production" });
  const server = new ConsoleServer({
    routes: () => Promise.resolve([routeTo(endpoint, {})]),
    timeoutMs: GRACE_PERIOD_MS,
    folder: writeConsoleBuild(join(directory, "build")),
  });
  onTestFinished(() => server.close());
  const url = await server.open();
  const page = await fetch(new URL("..", url));
  expect([page.url, await page.text()]).toEqual([url, CONSOLE_BUILD["index.html"]]);
  expect(page.headers.get("content-security-policy")).toContain("frame-ancestors 'none'");
  expect(await statusOf(url, { headers: { "if-none-match": page.headers.get("etag")! } })).toBe(304);
  expect(await (await fetch(`${url}app-3f2a9c1d.js`)).text()).toBe(CONSOLE_BUILD["app-3f2a9c1d.js"]);
  expect(await bodyOf(`${url}about.json`)).toMatchObject({ label: "production", version: "0.0.0-test" });
});

test("proxies writes, reads, watches and sessions from its own page until it is interrupted", async () => {
  const running = await start((await serverForTest()).url);
  const { base } = running;
  const headers = { origin: new URL(base).origin };
  const watch = await fetch(`${base}/api/v1/watch?prefix=a`, { headers });
  expect(await statusOf(`${base}/api/v1/kv/a%2F..%2Fb`, { ...PUT, headers })).toBe(200);
  const key = btoa("a/../b");
  expect(await bodyOf(`${base}/api/v1/kv/a%2F..%2Fb`)).toMatchObject({ key });
  for await (const chunk of watch.body!) if (Buffer.from(chunk as Uint8Array).includes(key)) break;
  const session = await SessionTester.connect(base, { headers });
  expect(await session.request({ type: "status" })).toMatchObject({ type: "answer" });
  expect((await running.stop()).status).toBe(0);
  await session.closed;
});

test("serves nothing without the secret, to other origins, or outside the API", async () => {
  const { base } = await start((await serverForTest()).url);
  const { origin } = new URL(base);
  for (const wrong of [origin, `${origin}/x`, base.slice(0, -1), `${base}x`]) {
    for (const path of ["/", "/console/", "/console/about.json", "/api/v1/status"])
      expect(await statusOf(wrong + path), wrong + path).toBe(404);
    await expect(SessionTester.connect(wrong)).rejects.toThrow("404");
  }
  const headers = { origin: "https://elsewhere.example.org" };
  expect(await statusOf(`${base}/api/v1/kv/a`, { ...PUT, headers })).toBe(403);
  await expect(SessionTester.connect(base, { headers })).rejects.toThrow("403");
  for (const path of ["/metrics", "/v3/kv/range"]) expect(await statusOf(base + path)).toBe(404);
});

test("does not give proxied clients the permissions of a local connection to the member", async () => {
  const { url } = await serverForTest();
  const own = await start(url);
  expect(await statusOf(`${own.base}/admin/v1/status`)).toBe(200);
  expect(await statusOf(`${own.base}/admin/v1/status`, { headers: { "x-forwarded-for": "192.0.2.1" } })).toBe(403);
  const shared = await start(url, "--console-origins=https://ops.example.org");
  expect(await statusOf(`${shared.base}/admin/v1/status`)).toBe(403);
  expect(await statusOf(`${shared.base}/api/v1/kv/a`, { ...PUT, headers: { origin: "https://ops.example.org" } })).toBe(
    200,
  );
});

test("sends no origin, referrer or cookie, and marks the request of a remote client as forwarded", async () => {
  const url = await oddMember(({ headers }, response) => response.end(JSON.stringify(headers)));
  const { base } = await start(url, "--console-origins=https://ops.example.org");
  const headers = { origin: "https://ops.example.org", referer: `${base}/console/`, cookie: "a=b" };
  const seen = (await bodyOf(`${base}/admin/v1/status`, { headers })) as object;
  expect(seen).toMatchObject({ forwarded: "for=unknown" });
  expect(Object.keys(seen).filter((name) => name in headers)).toEqual([]);
});

test("adds a client certificate, and reports a missing one at startup", async () => {
  const { tls, ca, client } = await serverTls();
  const endpoint = `https://localhost:${(await serverForTest({ tls })).port}`;
  const trust = `--cacert=${file("ca.crt", ca)}`;
  await expect(start(endpoint, trust)).rejects.toThrow("a client certificate is required");
  const displayed = [trust, `--cert=${file("tls.crt", client.cert)}`, `--key=${file("tls.key", client.key)}`];
  const { base } = await start(endpoint, ...displayed);
  expect(await statusOf(`${base}/api/v1/kv/a`, PUT)).toBe(200);
  await SessionTester.connect(base);
  await expect(start(endpoint, ...displayed, "--no-path-secret")).rejects.toThrow(
    "would give your permissions to everyone",
  );
});

describe("choosing a member", () => {
  test("prefers a ready member, then one that responds, and retries a write only if nothing was sent", async () => {
    const [leaving, ready] = [await serverForTest(), await serverForTest()];
    leaving.leave();
    const { base } = await start(`${leaving.url},${ready.url}`);
    expect(await statusOf(`${base}/api/v1/kv/first`, PUT)).toBe(200);
    expect(await statusOf(`${ready.url}/api/v1/kv/first`)).toBe(200);
    await ready.close();
    expect(await statusOf(`${base}/api/v1/kv/second`, PUT)).toBe(200);
    expect(await statusOf(`${leaving.url}/api/v1/kv/second`)).toBe(200);
    await leaving.close();
    expect(await bodyOf(`${base}/api/v1/status`)).toMatchObject({ code: "CONCORD_UNREACHABLE" });
    await expect(start(ready.url)).rejects.toThrow(`Status 69: Failed: ${ready.url} is not responding`);
  });

  test("without a majority, skips a member that hangs for one that responds", async () => {
    const silent = createServer(() => undefined);
    await once(silent.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => silent.close().closeAllConnections());
    const unready = await serverForTest();
    unready.leave();
    const endpoints = `http://127.0.0.1:${(silent.address() as AddressInfo).port},${unready.url}`;
    // The timeout is longer than any test may run.
    const { base } = await start(endpoints, "--timeout=3600000");
    expect(await statusOf(`${base}/api/v1/status`)).toBe(200);
  });

  test("retries a read whose response was lost, but not a write", async () => {
    const seen: string[] = [];
    const url = await oddMember(({ method = "", socket }, response) => {
      if (seen.includes(method)) response.end();
      else socket.destroy();
      seen.push(method);
    });
    const { base } = await start(url);
    expect(await statusOf(`${base}/api/v1/kv/a`)).toBe(200);
    expect(await bodyOf(`${base}/api/v1/kv/a`, PUT)).toMatchObject({ code: "CONCORD_OUTCOME_UNKNOWN" });
    expect(seen).toEqual(["GET", "GET", "PUT"]);
  });
});

describe("with auth on", () => {
  const PASSWORD = "correct horse battery";
  const run = async (endpoints: string, ...argv: string[]): Promise<void> =>
    expect(await runCommand(argv, { endpoints, stdin: Buffer.from(PASSWORD) })).toMatchObject({ status: 0 });
  const root = `--user=root:${PASSWORD}`;

  async function memberWithAuth(): Promise<string> {
    const { url, node } = await serverForTest();
    await node.raiseVersion();
    const json = (body: object): RequestInit => ({
      method: "PUT",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    });
    expect(await statusOf(`${url}/admin/v1/users/root`, json({ roles: ["root"], password: PASSWORD }))).toBe(200);
    expect(await statusOf(`${url}/admin/v1/auth`, json({ mode: "on" }))).toBe(200);
    return url;
  }

  test("adds the user's login to requests and sessions and renews it, but the page's own token takes precedence", async () => {
    const url = await memberWithAuth();
    const { base } = await start(url, root);
    await SessionTester.connect(base);
    expect(await statusOf(`${base}/admin/v1/users/root/logout`, { method: "POST" })).toBe(200);
    expect(await bodyOf(`${base}/api/v1/me`)).toMatchObject({ user: "root" });
    expect(await statusOf(`${base}/api/v1/me`, { headers: { authorization: "Bearer wrong" } })).toBe(401);
    await expect(start(url, "--user=root:wrong")).rejects.toThrow("CONCORD_LOGIN_FAILED");
  });

  test("--no-path-secret adds no credential, and serves only while auth is on", async () => {
    const url = await memberWithAuth();
    await expect(start(url, root, "--no-path-secret")).rejects.toThrow("would give your permissions to everyone");
    const { base } = await start(url, "--no-path-secret");
    expect(base).toBe(new URL(base).origin);
    expect(await statusOf(`${base}/api/v1/me`)).toBe(401);
    await run(url, "auth", "disable", root);
    expect(await statusOf(`${base}/api/v1/kv/a`, PUT)).toBe(403);
    await expect(SessionTester.connect(base)).rejects.toThrow("403");
    await expect(start(url, "--no-path-secret")).rejects.toThrow("Auth is not enabled");
  });
});

test("the browser opens a file that only this user can read, which is removed after the first visit", async () => {
  const { url: endpoints } = await serverForTest();
  const given = join(directory, "given");
  const env = { BROWSER: file("browser", `#!/bin/sh\nprintf %s "$*" >${given}.new && mv ${given}.new ${given}\n`) };
  const { url } = await runningConsole((options) => runCommand(["console"], { ...options, endpoints, env }));
  const page = await until(() => readFileSync(given, "utf8") || undefined);
  expect([statSync(page).mode & 0o777, readFileSync(page, "utf8")]).toEqual([0o600, expect.stringContaining(url)]);
  await fetch(`${url}about.json`);
  expect(existsSync(page)).toBe(false);
});
