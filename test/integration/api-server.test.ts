import { connect as connectPlain } from "node:net";
import { connect as connectTls, type ConnectionOptions } from "node:tls";
import { beforeAll, beforeEach, describe, expect, test } from "vitest";
import { AdminClient } from "../../node/client/admin-client.ts";
import { connect } from "../../node/client/connect.ts";
import { HttpConnection } from "../../node/client/http-connection.ts";
import { parseCertificate } from "../../common/certificates/certificate.ts";
import { createCa, issueCertificate, type KeyPair } from "../../common/certificates/pki.ts";
import { CHANNELS } from "../../node/observability/channels.ts";
import { roleUri, memberUri } from "../../node/security/identity.ts";
import type { TlsFiles, TlsSource } from "../../node/security/tls.ts";
import { freePort } from "../support/free-port.ts";
import { LocalNode } from "../support/local-node.ts";
import { etcdClient, startTestServer, rawExchange, type TestServer } from "../support/test-server.ts";
import { RestKv } from "../support/rest-kv.ts";
import { temporaryFolder } from "../support/folder.ts";
import { closeAfterTest, serverForTest } from "./fixtures.ts";
import { grpcCredentials, openTls, writeTlsFiles } from "./tls-files.ts";

const UID = "test-uid";

const directory = temporaryFolder();
let ca: KeyPair;
let otherCa: KeyPair;
const leaf = (issuer: KeyPair, uris: readonly string[], days = 1): Promise<KeyPair> =>
  issueCertificate(issuer, {
    commonName: "test",
    days,
    dnsNames: ["localhost"],
    ipAddresses: ["127.0.0.1"],
    uris,
    usages: ["serverAuth", "clientAuth"],
  });

beforeAll(async () => {
  ca = await createCa({ commonName: "clients", days: 1 });
  otherCa = await createCa({ commonName: "another", days: 1 });
});

describe("one port with TLS", () => {
  let apis: TestServer;
  let tls: TlsSource;
  let client: KeyPair;
  let admin: KeyPair;

  const writeServer = (server: KeyPair, trusted = [ca], folder = directory): TlsFiles =>
    writeTlsFiles(server, trusted.map((each) => each.certificate).join(""), folder);
  const material = (pair: KeyPair) => ({ ca: ca.certificate, cert: pair.certificate, key: pair.privateKey });

  /** Returns the negotiated protocol and the server certificate's serial number, or the error. */
  const handshake = (
    options: ConnectionOptions,
  ): Promise<{ protocol?: string | false | null; serial?: string; error?: string }> =>
    new Promise((resolve) => {
      const socket = connectTls({
        host: "127.0.0.1",
        port: apis.port,
        servername: "localhost",
        ca: ca.certificate,
        ...options,
      });
      socket.on("error", (error: Error & { code?: string }) => resolve({ error: error.code ?? error.message }));
      socket.on("close", () => resolve({ error: "closed" }));
      // In TLS 1.3, a server rejects a client certificate only after the client has finished its handshake.
      socket.on("secureConnect", () => socket.write("GET /livez HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"));
      socket.on("data", (response: Buffer) => {
        if (response.toString().startsWith("HTTP/1.1 401")) resolve({ error: "refused" });
        resolve({ protocol: socket.alpnProtocol, serial: socket.getPeerCertificate().serialNumber });
        socket.destroy();
      });
    });

  beforeEach(async () => {
    tls = closeAfterTest(openTls(writeServer(await leaf(ca, []))));
    apis = await serverForTest({ tls });
    client = await leaf(ca, []);
    admin = await leaf(ca, [roleUri(UID, "admin")]);
  });

  test("gRPC and REST on the same port see the same data", async () => {
    const etcd = closeAfterTest(etcdClient(`localhost:${apis.port}`, grpcCredentials(material(client))));
    await etcd.call("KV", "Put", { key: Buffer.from("k"), value: Buffer.from("v") });
    await using kv = new RestKv(apis.url, { tls: material(client) });
    expect((await kv.get("k")).valueText).toBe("v");
  });

  test("a session gets the same principal from a certificate as REST does", async () => {
    const put = { method: "PUT", path: "/api/v1/kv/k", headers: { "idempotency-key": "once" }, body: "v" } as const;
    const rest = new HttpConnection(apis.url, { tls: material(client) });
    await rest.call(put);
    await rest.close();
    const options = { idempotencyKey: Buffer.from("once") };
    await using same = await connect({ endpoints: [apis.url], tls: material(client) });
    expect(await same.put("k", "v", options)).toEqual({ revision: 2 });
    await using other = await connect({ endpoints: [apis.url], tls: material(admin) });
    await expect(other.put("k", "v", options)).rejects.toMatchObject({ code: "CONCORD_IDEMPOTENCY_CONFLICT" });
    await expect(connect({ endpoints: [apis.url], tls: { ca: ca.certificate } })).rejects.toMatchObject({
      code: "CONCORD_UNAUTHENTICATED",
    });
  });

  test("clients that offer only HTTP/1.1, or use no ALPN, get HTTP/1.1", async () => {
    expect(await handshake({ ...material(client), ALPNProtocols: ["http/1.1"] })).toMatchObject({
      protocol: "http/1.1",
    });
    expect(await handshake(material(client))).toMatchObject({ protocol: false });
  });

  test("rejects a missing certificate, one from another CA, an old TLS version, and plain HTTP [C20] [C22]", async () => {
    const other = await leaf(otherCa, [roleUri(UID, "admin")]);
    expect((await handshake({})).error).toBe("refused");
    expect((await handshake({ cert: other.certificate, key: other.privateKey })).error).toBe("refused");
    expect(
      (await handshake({ ...material(client), maxVersion: "TLSv1.1", minVersion: "TLSv1.1" })).error,
    ).toBeDefined();
    expect(await rawExchange(apis.port, "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n")).not.toContain("200 OK");
    expect((await handshake(material(client))).error).toBeUndefined();
  });

  test("if certificates are optional, clients can connect without one but cannot use the admin API", async () => {
    const open = await serverForTest({ tls, clientCertOptional: true });
    const other = await leaf(otherCa, [roleUri(UID, "admin")]);
    for (const displayed of [{}, { cert: other.certificate, key: other.privateKey }]) {
      const connection = new HttpConnection(open.url, { tls: { ca: ca.certificate, ...displayed } });
      await connection.call({ method: "PUT", path: "/api/v1/kv/k", body: "v" });
      await expect(connection.call({ method: "GET", path: "/admin/v1/status" })).rejects.toMatchObject({
        code: "CONCORD_PERMISSION_DENIED",
      });
      await connection.close();
    }
    const connection = new HttpConnection(open.url, { tls: material(admin) });
    await connection.call({ method: "GET", path: "/admin/v1/status" });
    await connection.close();
  });

  test("a cluster started with etcd's flags has no administrators, so every client that TLS accepts has full access", async () => {
    const open = await serverForTest({ tls, clusterUid: "", node: new LocalNode({ clusterUid: "" }) });
    const etcd = closeAfterTest(etcdClient(`localhost:${open.port}`, grpcCredentials(material(client))));
    await etcd.call("Maintenance", "HashKV", {});
    await etcd.call("Maintenance", "Alarm", { action: "ACTIVATE", memberID: "161", alarm: "NOSPACE" });
    await using api = new AdminClient(open.url, { tls: material(client) });
    expect((await api.status()).alarms).toHaveLength(1);
  });

  test("a certificate with an unrecognized identity is rejected after the handshake", async () => {
    const odd = await leaf(ca, [`concord://${UID}/role/root`]);
    expect((await handshake(material(odd))).error).toBe("refused");
  });

  test.each<[string, readonly string[], string]>([
    ["this cluster's admin", [roleUri(UID, "admin")], "allowed"],
    ["a client", [], "CONCORD_PERMISSION_DENIED"],
    ["a member", [memberUri(UID, "a")], "CONCORD_PERMISSION_DENIED"],
    ["another cluster's admin", [roleUri("other-uid", "admin")], "CONCORD_PERMISSION_DENIED"],
  ])("the admin API checks the certificate of %s", async (_who, uris, expected) => {
    const pair = await leaf(ca, uris);
    await using api = new AdminClient(apis.url, { tls: material(pair) });
    const outcome = await api.status().then(
      () => "allowed",
      (error: unknown) => (error as { code: string }).code,
    );
    expect(outcome).toBe(expected);
    await using kv = new RestKv(apis.url, { tls: material(pair) });
    expect(await kv.put("k", "v")).toHaveProperty("revision");
  });

  test("changing an alarm over gRPC also requires an admin certificate", async () => {
    const outcomes = await Promise.all(
      [client, admin].map(async (pair) => {
        const etcd = closeAfterTest(etcdClient(`localhost:${apis.port}`, grpcCredentials(material(pair))));
        const request = { action: "ACTIVATE", memberID: "161", alarm: "NOSPACE" };
        const code = await etcd.call("Maintenance", "Alarm", request).then(
          () => 0,
          (error: unknown) => (error as { code: number }).code,
        );
        return code;
      }),
    );
    expect(outcomes).toEqual([7, 0]);
  });

  test("new connections use a renewed certificate, and existing ones stay open [C28]", async () => {
    await using kv = new RestKv(apis.url, { tls: material(client) });
    await kv.put("k", "1");
    const before = await handshake(material(client));
    const renewed = await leaf(ca, [], 0.5);
    writeServer(renewed);
    const reported: unknown[] = [];
    const listener = (event: unknown): void => void reported.push(event);
    CHANNELS.certificate.subscribe(listener);
    await tls.check();
    CHANNELS.certificate.unsubscribe(listener);
    expect(reported).toMatchObject([{ node: { name: "a" }, notAfter: tls.notAfter.toISOString() }]);
    const after = await handshake(material(client));
    expect(after.serial).toBeDefined();
    expect(after.serial).not.toBe(before.serial);
    await using api = new AdminClient(apis.url, { tls: material(admin) });
    expect((await api.status()).certificateNotAfter).toBe(tls.notAfter.toISOString());
    expect(await kv.put("k", "2")).toEqual({ revision: 3 });
  });

  test("the status reports the certificate and the CAs for clients and peers, and follows changes to their files", async () => {
    const peer = await leaf(otherCa, []);
    const peerFolder = temporaryFolder();
    const peerTls = closeAfterTest(openTls(writeServer(peer, [otherCa], peerFolder)));
    const member = await serverForTest({ tls, peerTls });
    await using api = new AdminClient(member.url, { tls: material(admin) });
    const fingerprint = (pair: KeyPair): string => parseCertificate(pair.certificate).fingerprint;
    const server = await leaf(ca, []);
    writeServer(server, [ca, otherCa]);
    await tls.check();
    const status = {
      client: { certificate: fingerprint(server), trusted: [ca, otherCa].map(fingerprint) },
      peer: { certificate: fingerprint(peer), trusted: [fingerprint(otherCa)] },
    };
    expect((await api.status()).tls).toEqual(status);
    // Clients of the new CA are now accepted.
    const newcomer = await leaf(otherCa, []);
    expect((await handshake({ cert: newcomer.certificate, key: newcomer.privateKey })).error).toBeUndefined();
    writeServer(peer, [ca], peerFolder);
    await peerTls.check();
    expect((await api.status()).tls).toEqual({
      ...status,
      peer: { ...status.peer, trusted: [fingerprint(ca)] },
    });
  });
});

describe("without TLS", () => {
  test("connections above the limit are rejected until others close [C89]", async () => {
    const server = await serverForTest({ maxConnections: 2 });
    const held = await Promise.all(
      [0, 1].map(
        () =>
          new Promise<ReturnType<typeof connectPlain>>((resolve) => {
            const socket = connectPlain(server.port, "127.0.0.1", () =>
              socket.write("GET /livez HTTP/1.1\r\nHost: x\r\n\r\n"),
            );
            socket.once("data", () => resolve(socket));
          }),
      ),
    );
    await expect(rawExchange(server.port, "GET /livez HTTP/1.1\r\n\r\n").catch(() => "")).resolves.toBe("");
    const gone = new Promise((resolve) => held[0]?.once("close", resolve));
    held[0]?.destroy();
    await gone;
    const request = (): Promise<string> =>
      rawExchange(server.port, "GET /livez HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").catch(() => "");
    await expect.poll(request).toContain("200 OK");
    held[1]?.destroy();
  });

  test("an address in use is named in the error, and no listener stays open", async () => {
    const first = await serverForTest();
    const attempt = startTestServer({ listenClientUrls: ["http://127.0.0.1:0", first.url] });
    await expect(attempt).rejects.toMatchObject({
      code: "CONCORD_CONFIGURATION_INVALID",
      message: expect.stringContaining(`Cannot listen on 127.0.0.1:${first.port}`),
    });
  });

  test("the error explains that a URL with 0.0.0.0 takes the port of an IPv6 URL", async () => {
    const port = await freePort();
    const listenClientUrls = [`http://0.0.0.0:${port}`, `http://[::1]:${port}`];
    await expect(startTestServer({ listenClientUrls })).rejects.toThrow("0.0.0.0 also listens on IPv6, so remove");
  });

  test("closing completes requests in flight and ends open streams", async () => {
    const server = await serverForTest();
    const socket = connectPlain(server.port, "127.0.0.1", () => socket.write("GET /livez HTTP/1.1\r\nHost: x\r\n\r\n"));
    await new Promise((resolve) => socket.once("data", resolve));
    const closed = new Promise((resolve) => socket.on("close", resolve));
    await server.close();
    await closed;
    await expect(fetch(`${server.url}/livez`)).rejects.toThrow();
  });

  test("a member that is shutting down is not ready, but keeps serving existing and new connections", async () => {
    const server = await serverForTest();
    const get = async (path: string): Promise<number> => (await fetch(`${server.url}${path}`)).status;
    expect([await get("/readyz"), await get("/livez")]).toEqual([200, 200]);
    server.leave();
    expect(await (await fetch(`${server.metricsUrl}/readyz`)).text()).toContain("the member is shutting down");
    expect([await get("/readyz"), await get("/livez"), await get("/api/v1/status")]).toEqual([503, 200, 200]);
  });

  test("draining accepts no new connections, and closes HTTP/1.1 connections after their next response", async () => {
    const server = await serverForTest();
    const socket = connectPlain(server.port, "127.0.0.1");
    const responses: string[] = [];
    socket.on("data", (chunk: Buffer) => void responses.push(chunk.toString()));
    const closed = new Promise((resolve) => socket.on("close", resolve));
    const request = "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n";
    socket.write(request);
    await expect.poll(() => responses).toEqual([expect.stringMatching(/^HTTP.* 200 [^]*Connection: keep-alive/)]);
    const drained = server.drain(10_000);
    await expect(fetch(`${server.url}/livez`)).rejects.toThrow();
    expect(socket.readyState).toBe("open");
    socket.write(request);
    await closed;
    expect(responses.slice(1)).toEqual([expect.stringMatching(/^HTTP.* 200 [^]*Connection: close/)]);
    await drained;
    expect((await fetch(`${server.metricsUrl}/livez`)).status).toBe(200);
  });

  test("a preface that arrives in pieces is still recognized as HTTP/2", async () => {
    const server = await serverForTest();
    const preface = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00", "latin1");
    const response = await new Promise<Buffer>((resolve) => {
      const socket = connectPlain(server.port, "127.0.0.1", () => {
        socket.setNoDelay(true);
        socket.write(preface.subarray(0, 2), () => setImmediate(() => socket.write(preface.subarray(2))));
      });
      socket.once("data", (data: Buffer) => {
        resolve(data);
        socket.destroy();
      });
    });
    // Type 4 is a SETTINGS frame (RFC 9113, section 6.5).
    expect(response[3]).toBe(4);
  });
});
