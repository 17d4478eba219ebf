import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { inspect } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { NodeServer } from "../../node/server.ts";
import { freePort, freeUrl } from "../support/free-port.ts";
import { etcdClient, rawExchange } from "../support/test-server.ts";
import { SessionTester, utf8 } from "../support/session-tester.ts";
import { temporaryFolder } from "../support/folder.ts";
import { createMember } from "../support/member.ts";

// Sends unusual credentials and keys as raw bytes to a complete member that has auth on and audits everything.

const PASSWORD = "correct horse";
const directory = temporaryFolder();
const port = await freePort();
const url = `http://127.0.0.1:${port}`;
/** Collects the log, and the response to every rejected request. */
const reported: string[] = [];
let server: NodeServer;
let root: string;
/** This token may use the prefixes `app/` and `é/`, and the key `one`. */
let web: string;

const bearing = (token: string): string[] => [`Authorization: Bearer ${token}`];

async function send(
  line: string,
  headers: readonly string[],
  json?: object,
): Promise<{ status: number; body: string }> {
  const body = json === undefined ? "" : JSON.stringify(json);
  const usual = ["Host: localhost", "Content-Type: application/json", `Content-Length: ${Buffer.byteLength(body)}`];
  // With HTTP/1.0 the server closes the connection and does not use chunked encoding.
  const response = await rawExchange(port, [`${line} HTTP/1.0`, ...usual, ...headers, "", body].join("\r\n"));
  const status = Number(response.split(" ", 2)[1]);
  if (status >= 400) reported.push(response);
  return { status, body: response.slice(response.indexOf("\r\n\r\n") + 4) };
}

const statusOf = async (...request: Parameters<typeof send>): Promise<number> => (await send(...request)).status;

async function asRoot(line: string, json?: object): Promise<Record<string, string>> {
  const { status, body } = await send(line, bearing(root), json);
  expect(status, body).toBe(200);
  return JSON.parse(body) as Record<string, string>;
}

beforeAll(async () => {
  const flags = [
    `--data-dir=${directory}`,
    `--listen-client-urls=${url}`,
    `--listen-peer-urls=${await freeUrl()}`,
    "--auth=on",
    "--audit=all",
  ];
  const log = (...line: unknown[]): void => void reported.push(inspect(line, { depth: null }));
  const logger = { debug: log, info: log, warn: log, error: log };
  server = createMember(flags, logger);
  await server.start();
  await server.ready();
  root = readFileSync(join(directory, "root-token"), "utf8").trim();
  const keys = [{ keyText: "app/", prefix: true }, { keyText: "é/", prefix: true }, { keyText: "one" }];
  await asRoot("PUT /admin/v1/roles/web", { permissions: keys.map((each) => ({ ...each, verbs: ["read", "write"] })) });
  await asRoot("PUT /admin/v1/users/web", { roles: ["web"], password: PASSWORD });
  web = (await asRoot("POST /admin/v1/tokens", { user: "web" }))["token"]!;
  for (const key of ["app/1", "hidden/1", "hidden/2"]) await asRoot(`PUT /api/v1/kv/${key}`, {});
});

afterAll(() => server.stop());

describe("credentials", () => {
  const read = (...headers: string[]): Promise<number> => statusOf("GET /api/v1/kv/app/1", headers);

  test("a missing token, an empty one and one with the Basic scheme get 401 [C1] [C2] [C3]", async () => {
    expect(await read()).toBe(401);
    for (const value of ["", "Bearer", "Bearer  ", `Basic ${web}`, `Basic ${btoa(`web:${web}`)}`])
      expect(await read(`Authorization: ${value}`), value).toBe(401);
  });

  test("the scheme is case-insensitive, but the token is not [C4]", async () => {
    for (const scheme of ["bearer", "BEARER"]) expect(await read(`Authorization: ${scheme} ${web}`)).toBe(200);
    expect(await read(...bearing(web.toUpperCase()))).toBe(401);
  });

  test("only the first of two Authorization headers is used [C5]", async () => {
    expect(await read(...bearing("wrong"), ...bearing(web))).toBe(401);
    expect(await statusOf("GET /api/v1/kv/hidden/1", [...bearing(web), ...bearing(root)])).toBe(403);
  });

  test("a token in the URL does not authenticate [C6]", async () => {
    for (const query of [`token=${web}`, `access_token=${web}`]) {
      expect(await statusOf(`GET /api/v1/kv/app/1?${query}`, [])).toBe(400);
      expect((await send(`POST /v3/kv/range?${query}`, [], { key: btoa("app/1") })).body).toContain(
        "user name is empty",
      );
    }
  });

  test("a token of 17 kB or 100 kB gets 431 [C7]", async () => {
    for (const length of [17_000, 100_000]) expect(await read(...bearing("a".repeat(length)))).toBe(431);
  });

  test("a token with a control character gets 400, and one with other unusual characters gets 401 [C8]", async () => {
    for (const odd of ["\0", "\r", "\n", "\r\n ", "\x1b"]) expect(await read(...bearing(`${web}${odd}x`))).toBe(400);
    for (const odd of ["é", "\u010d\u010aInjected:1", "%0d%0aInjected:1"])
      expect(await read(...bearing(web + odd))).toBe(401);
    expect(reported.join()).not.toContain("Injected");
  });

  test("a flood of wrong tokens gets 401, and the correct token still works during it [C15] [C86]", async () => {
    const guesses = Array.from({ length: 150 }, (_, at) => web.slice(0, -64) + String(at).padStart(64, "0"));
    const statuses = await Promise.all([...guesses, web].map((token) => read(...bearing(token))));
    expect(statuses).toEqual([...guesses.map(() => 401), 200]);
  });

  test("no header can name a user, and a local connection grants no permissions [C53] [C55]", async () => {
    const forged = ["X-Forwarded-User", "X-Remote-User", "X-Concord-User", "Concord-User"].map(
      (each) => `${each}: root`,
    );
    for (const line of ["GET /api/v1/kv/hidden/1", "GET /admin/v1/users"])
      expect([await statusOf(line, forged), await statusOf(line, [...forged, ...bearing(web)])]).toEqual([401, 403]);
  });

  test("a forged client address does not allow more password guesses [C95]", async () => {
    const guess = (_: unknown, at: number): Promise<number> => {
      const forged = [`X-Forwarded-For: 192.0.2.${at}`, `Forwarded: for=192.0.2.${at}`, `X-Real-IP: 192.0.2.${at}`];
      return statusOf("POST /api/v1/login", forged, { name: "root", password: `guess ${at}` });
    };
    expect(new Set(await Promise.all(Array.from({ length: 20 }, guess)))).toEqual(new Set([401, 429]));
  });
});

describe("a user with permissions for some keys", () => {
  const asWeb = (line: string, json?: object): ReturnType<typeof send> => send(line, bearing(web), json);

  test("can neither list nor watch all keys, or a shorter prefix [C34] [C36]", async () => {
    for (const route of ["kv", "watch"])
      for (const prefix of ["", "app", "one"])
        expect((await asWeb(`GET /api/v1/${route}?prefix=${prefix}`)).status).toBe(403);
    expect((await asWeb("POST /v3/kv/range", { key: "AA==", range_end: "AA==", count_only: true })).status).toBe(403);
  });

  test("receives no events for other keys when it watches its single key [C35]", async () => {
    const session = await SessionTester.connect(url, { headers: { authorization: `Bearer ${web}` } });
    const id = await session.watch("one");
    const etcd = etcdClient(`127.0.0.1:${port}`);
    const stream = etcd.watch({ token: web });
    const key = Buffer.from("one");
    stream.send({ create_request: { key, range_end: Buffer.of(0) } });
    expect(await stream.next()).toMatchObject({ canceled: true });
    stream.send({ create_request: { key } });
    expect(await stream.next()).toMatchObject({ created: true, canceled: false });
    const items = ["on", "one", "one\0", "one/1", "two"].map((keyText) => ({ keyText, valueText: "" }));
    await asRoot("POST /api/v1/bulk/put", { items });
    expect(await stream.next()).toMatchObject({ events: [{ kv: { key } }] });
    expect(await session.take(id, "changes")).toMatchObject({ changes: [{ row: { key: utf8("one") } }] });
    stream.cancel();
    etcd.close();
    await session.close();
  });

  test("cannot read a key's history after losing the permission for it [C37]", async () => {
    await asRoot("PUT /admin/v1/users/former", { roles: ["web"] });
    const former = bearing((await asRoot("POST /admin/v1/tokens", { user: "former" }))["token"]!);
    const { revision } = await asRoot("PUT /api/v1/kv/app/1", {});
    const paths = [`kv/app/1?revision=${revision}`, "history/app/1"];
    for (const path of paths) expect(await statusOf(`GET /api/v1/${path}`, former)).toBe(200);
    await asRoot("PUT /admin/v1/users/former", { roles: [] });
    for (const path of [...paths, `watch?key=app/1&revision=${revision}`])
      expect(await statusOf(`GET /api/v1/${path}`, former)).toBe(403);
  });

  test("gets the same error whether or not a forbidden key exists [C44]", async () => {
    const key = "/api/v1/kv/hidden/3";
    const lines = [`GET ${key}`, `PUT ${key}`, `DELETE ${key}`, `PATCH ${key}?ttlSeconds=1`];
    const responses = () => Promise.all(lines.map((line) => asWeb(line)));
    const before = await responses();
    expect(before).toMatchObject(lines.map(() => ({ status: 403 })));
    await asRoot(`PUT ${key}`, {});
    expect(await responses()).toEqual(before);
  });

  test("cannot reach other keys through another spelling [C45] [C46]", async () => {
    const outside = ["apple", "app", "App/1", "/app/1", "x/../app/1", "app%252F1", "one%00", "one%20", "e%CC%81/1"];
    for (const key of outside) expect((await asWeb(`PUT /api/v1/kv/${key}`)).status, key).toBe(403);
    for (const key of ["app/../hidden/1", "app/%2e%2e/hidden/2", "app//1", "app/1%00", "%C3%A9/1"]) {
      expect((await asWeb(`GET /api/v1/kv/${key}`)).status, key).toBe(404);
      expect((await asWeb(`PUT /api/v1/kv/${key}`)).status, key).toBe(200);
      expect(await asRoot(`GET /api/v1/kv/${key}`)).toMatchObject({
        key: Buffer.from(decodeURIComponent(key)).toString("base64"),
      });
    }
  });

  test("gets nothing with a cursor from another user's list [C76]", async () => {
    const { cursor } = await asRoot("GET /api/v1/kv?prefix=hidden/&limit=1");
    expect((await asWeb(`GET /api/v1/kv?prefix=hidden/&cursor=${cursor}`)).status).toBe(403);
    expect((await asWeb(`GET /api/v1/kv?prefix=app/&cursor=${cursor}`)).status).toBe(400);
  });

  test("cannot make the member call an address [C102]", async () => {
    const urls = [await freeUrl()];
    expect((await asWeb("POST /admin/v1/members", { name: "b", peerUrls: urls })).status).toBe(403);
    for (const verb of ["add", "update"])
      expect((await asWeb(`POST /v3/cluster/member/${verb}`, { ID: "1", peerURLs: urls })).status).toBe(403);
  });
});

// This test runs last, so that it sees everything that the others have left behind.
test("no file, backup, metric, log line or error contains a token or a password [C6] [C16] [C50]", async () => {
  const login = (await asRoot("POST /api/v1/login", { name: "web", password: PASSWORD }))["token"]!;
  expect(await statusOf("GET /api/v1/kv/app/1", bearing(login))).toBe(200);
  const backup = await send("GET /admin/v1/snapshot", bearing(root));
  const metrics = await send("GET /metrics", []);
  expect(metrics.status).toBe(200);
  expect(metrics.body).not.toMatch(/hidden\/|"web"/);
  await server.stop();
  const files = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((each) => each.isFile() && each.name !== "root-token")
    .map(({ parentPath, name }) => readFileSync(join(parentPath, name), "latin1"))
    .join();
  // This confirms that the search finds text that is really there.
  expect([files, backup.body].map((text) => text.includes("hidden/1"))).toEqual([true, true]);
  const everything = [files, backup.body, metrics.body, ...reported].join();
  expect([PASSWORD, root, web, login].filter((secret) => everything.includes(secret.slice(-16)))).toEqual([]);
});
