import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { request as requestPlain, type RequestOptions } from "node:http";
import { request as requestSecure } from "node:https";
import { createServer } from "node:net";
import { join } from "node:path";
import { credentials } from "@grpc/grpc-js";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { createCa, issueCertificate, type KeyPair } from "../../common/certificates/pki.ts";
import { connect } from "../../node/client/connect.ts";
import { roleUri } from "../../node/security/identity.ts";
import type { NodeServer } from "../../node/server.ts";
import { freePort, freeUrl } from "../support/free-port.ts";
import { etcdClient } from "../support/test-server.ts";
import { temporaryFolder } from "../support/folder.ts";
import { createMember } from "../support/member.ts";
import { grpcCredentials } from "./tls-files.ts";

const UID = "uid-of-listeners";
/** A path that only administrators may request, and one that every client may. */
const [ADMINISTER, READ] = ["/admin/v1/snapshot", "/api/v1/kv/none"];

const directory = temporaryFolder();
let server: NodeServer;
let clientCa: KeyPair;
let client: KeyPair;
let admin: KeyPair;
let ports: { readonly secure: number; readonly plain: number; readonly both: number; readonly http: number };
let socketPath: string;

/** Returns the status of the response, or the reason why there was none. */
function query(
  where: RequestOptions,
  path: string,
  { pair, host = "localhost", secure = false }: { pair?: KeyPair; host?: string; secure?: boolean } = {},
): Promise<number | string> {
  const tls = { ca: clientCa.certificate, cert: pair?.certificate, key: pair?.privateKey, servername: "localhost" };
  return new Promise((resolve) => {
    const options = { agent: false, path, headers: { host }, ...where };
    const request = secure ? requestSecure({ ...options, ...tls }) : requestPlain(options);
    request.on("response", (response) => {
      response.resume();
      resolve(response.statusCode ?? 0);
    });
    request.on("error", () => resolve("no response"));
    request.end();
  });
}

beforeAll(async () => {
  clientCa = await createCa({ commonName: "clients", days: 1 });
  const leaf = (uris: readonly string[]): Promise<KeyPair> =>
    issueCertificate(clientCa, {
      commonName: "test",
      days: 1,
      dnsNames: ["localhost"],
      ipAddresses: ["127.0.0.1"],
      uris,
      usages: ["serverAuth", "clientAuth"],
    });
  [client, admin] = [await leaf([]), await leaf([roleUri(UID, "admin")])];
  const files = { cert: client.certificate, key: client.privateKey, ca: clientCa.certificate };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text, { mode: 0o600 });
  socketPath = join(directory, "clients.sock");
  ports = { secure: await freePort(), plain: await freePort(), both: await freePort(), http: await freePort() };
  const urls = [
    `https://127.0.0.1:${ports.secure}`,
    `http://127.0.0.1:${ports.plain}`,
    `http://127.0.0.1:${ports.both}`,
    `https://127.0.0.1:${ports.both}`,
    `unix://${socketPath}`,
  ];
  const flags = [
    `--data-dir=${join(directory, "data")}`,
    `--cluster-uid=${UID}`,
    `--listen-client-urls=${urls.join(",")}`,
    `--listen-client-http-urls=http://127.0.0.1:${ports.http}`,
    `--listen-peer-urls=${await freeUrl()}`,
    ...["cert-file=cert", "key-file=key", "trusted-ca-file=ca"].map(
      (each) => `--${each.replace("=", `=${directory}/`)}`,
    ),
  ];
  server = createMember(flags);
  await server.start();
  await server.ready();
});

afterAll(() => server.stop());

describe("each listener enforces its own rules, whatever the others allow", () => {
  test("with TLS, a certificate is required, and only administrators can use the admin API", async () => {
    for (const port of [ports.secure, ports.both]) {
      const over = (path: string, pair?: KeyPair) =>
        query({ host: "127.0.0.1", port }, path, { ...(pair && { pair }), secure: true });
      expect([await over(READ), await over(READ, client), await over(ADMINISTER, client)]).toEqual([401, 404, 403]);
      expect(await over(ADMINISTER, admin)).toBe(200);
    }
  });

  test("without TLS, only local requests to a local host name can use the admin API, and foreign pages cannot read", async () => {
    for (const port of [ports.plain, ports.both, ports.http]) {
      const over = (path: string, host: string) => query({ host: "127.0.0.1", port }, path, { host });
      expect([await over(ADMINISTER, "localhost"), await over(ADMINISTER, "10.0.0.1")]).toEqual([200, 403]);
      expect([await over(READ, "localhost"), await over(READ, "evil.example")]).toEqual([404, 403]);
    }
  });

  test.each(["session", "rest"] as const)("a client reaches the socket by its URL, with %s", async (transport) => {
    await using store = await connect({ endpoints: [`unix://${socketPath}`], transport });
    const { revision } = await store.put(`by/${transport}`, "v");
    expect(await store.read(`by/${transport}`)).toMatchObject({ modRevision: revision });
  });

  test("a Unix socket counts as a local connection, and serves HTTP and gRPC", async () => {
    expect([await query({ socketPath }, READ), await query({ socketPath }, ADMINISTER)]).toEqual([404, 200]);
    const etcd = etcdClient(`unix://${socketPath}`);
    await etcd.call("KV", "Put", { key: Buffer.from("a"), value: Buffer.from("1") });
    expect((await etcd.call("KV", "Range", { key: Buffer.from("a") })).count).toBe("1");
    etcd.close();
  });

  test("a shared port serves gRPC with and without TLS", async () => {
    const secure = grpcCredentials({ ca: clientCa.certificate, key: client.privateKey, cert: client.certificate });
    for (const channel of [credentials.createInsecure(), secure]) {
      const etcd = etcdClient(`localhost:${ports.both}`, channel);
      expect((await etcd.call("Maintenance", "Status", {})).isLearner).toBe(false);
      etcd.close();
    }
  });
});

test("a socket file is not taken from a running process, but a stale one is replaced", async () => {
  const path = join(directory, "taken.sock");
  const start = async (): Promise<string> => {
    const flags = [`--data-dir=${join(directory, "second")}`, `--listen-client-urls=unix:${path}`];
    const second = createMember([...flags, `--listen-peer-urls=http://127.0.0.1:0`]);
    const reported = await second.start().then(
      () => "listens",
      (error: unknown) => String(error),
    );
    await second.stop();
    return reported;
  };
  const other = createServer().listen(path);
  await once(other, "listening");
  expect(await start()).toContain(`Cannot listen on ${path}: listen EADDRINUSE`);
  other.close();
  await once(other, "close");
  // A killed process leaves its socket file behind.
  const killed = spawnSync(process.execPath, [
    "-e",
    `require("node:net").createServer().listen(${JSON.stringify(path)}, () => process.kill(process.pid, "SIGKILL"))`,
  ]);
  expect([killed.signal, existsSync(path)]).toEqual(["SIGKILL", true]);
  expect(await start()).toBe("listens");
});
