import { once } from "node:events";
import { connect as connectPlain } from "node:net";
import { connect as connectTls } from "node:tls";
import { expect, it, onTestFinished } from "vitest";
import { certificateInfo } from "../../../common/certificates/certificate.ts";
import { type CertificateOptions, createCa, issueCertificate, type KeyPair } from "../../../common/certificates/pki.ts";
import { memberUri } from "../../../node/security/identity.ts";
import { HttpConnection } from "../../../node/client/http-connection.ts";
import type { PeerCredentials } from "../../../node/transport/credentials.ts";
import type { TransportLimits } from "../../../node/transport/tcp/limits.ts";
import { TcpTransport } from "../../../node/transport/tcp/transport.ts";
import {
  close,
  connected,
  identity,
  type Member,
  PATIENT,
  peerOf,
  probe,
  startMember,
  text,
} from "../../conformance/transport.suite.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { closeAfterTest } from "../fixtures.ts";
import { openTls, writeTlsFiles } from "../tls-files.ts";

const UID = "5f0c9d0e-0000-4000-8000-000000000001";
const directory = temporaryFolder();
const peers = await createCa({ commonName: "peers", days: 10 });
const clients = await createCa({ commonName: "clients", days: 10 });
const long = new Date(Date.now() - 20 * 86_400_000);
const expiredCa = await createCa({ commonName: "peers", days: 30, now: long });

const logger = { debug: () => undefined, info: () => undefined, warn: () => undefined };

/** Issues a peer certificate like the operator's, with the given fields overridden. */
function leaf(name: string, fields: Partial<CertificateOptions> = {}, ca: KeyPair = peers): Promise<KeyPair> {
  return issueCertificate(ca, {
    commonName: name,
    days: 1,
    uris: [memberUri(UID, name)],
    usages: ["serverAuth", "clientAuth"],
    ...fields,
  });
}

function source(pair: KeyPair, trusted = peers.certificate) {
  const at = temporaryFolder();
  return { tls: closeAfterTest(openTls(writeTlsFiles(pair, trusted, at))), at };
}

async function start(
  number: number,
  tls: PeerCredentials,
  limits: Partial<TransportLimits> = {},
  url = "https://127.0.0.1:0",
): Promise<Member> {
  const create = (given: ReturnType<typeof identity>) =>
    new TcpTransport({
      listenUrls: [url],
      identity: given,
      tls,
      logger,
      limits: { ...PATIENT, ...limits },
    });
  const member = await startMember({ create }, identity(number));
  onTestFinished(() => close(member.transport));
  return member;
}

it("members with certificates of the same cluster connect", async () => {
  const a = await start(1, source(await leaf("m1")).tls);
  const b = await start(2, source(await leaf("m2")).tls);
  a.transport.setPeers([peerOf(b)]);
  b.transport.setPeers([peerOf(a)]);
  await connected(a, b);
  await connected(b, a);
  expect(await probe(a.transport, b.urls)).toMatchObject({ state: "member", memberName: "m2" });
});

it("plain etcd-style certificates connect by host name", async () => {
  const plain = { uris: [], ipAddresses: ["127.0.0.1"] };
  const a = await start(1, source(await leaf("m1", plain)).tls);
  const b = await start(2, source(await leaf("m2", plain)).tls);
  a.transport.setPeers([peerOf(b)]);
  await connected(a, b);
});

it("members connect over unixs, where a plain certificate must be valid for localhost", async () => {
  const atSocket = async (number: number, host: string): Promise<Member> => {
    const { tls } = source(await leaf(`m${number}`, { uris: [], dnsNames: [host] }));
    return start(number, tls, {}, `unixs://${directory}/m${number}.sock`);
  };
  const [a, b, c] = [await atSocket(1, "localhost"), await atSocket(2, "localhost"), await atSocket(3, "elsewhere")];
  a.transport.setPeers([peerOf(b)]);
  await connected(a, b);
  expect(await probe(a.transport, c.urls)).toMatchObject({
    state: "refused",
    reason: 'the certificate is not valid for the host "localhost"',
  });
});

// Each case creates the certificate of m2, which then dials m1 and is dialled by it.
it.each<[string, () => Promise<KeyPair>, RegExp, RegExp]>([
  ["from another CA", () => leaf("m2", {}, clients), /certificate/i, /certificate was not accepted/],
  [
    "that has expired",
    () => leaf("m2", { now: long, days: 1 }, expiredCa),
    /peer's certificate or one of its issuers has expired/,
    /CERT_HAS_EXPIRED/,
  ],
  ["that names another member", () => leaf("m3"), /certificate mismatch/, /certificate mismatch/],
  [
    "for another cluster",
    () => leaf("m2", { uris: [memberUri("other", "m2")] }),
    /certificate belongs to cluster "other"/,
    /certificate belongs to cluster "other"/,
  ],
  [
    "without a name",
    () => leaf("m2", { uris: [], ipAddresses: ["127.0.0.1"] }),
    /does not identify a member/,
    /does not identify a member/,
  ],
  [
    "for an administrator",
    () => leaf("m2", { uris: [`concord://${UID}/role/admin`] }),
    /does not identify a member/,
    /does not identify a member/,
  ],
  [
    "for clients only",
    () => leaf("m2", { usages: ["clientAuth"] }),
    /INVALID_PURPOSE/,
    /lacks the extended key usage serverAuth/,
  ],
  [
    "for servers only",
    () => leaf("m2", { usages: ["serverAuth"] }),
    /lacks the extended key usage clientAuth/,
    /INVALID_PURPOSE/,
  ],
])(
  "a member with a certificate %s is rejected as server and as client [C22] [C23] [C24] [C108] [C113]",
  async (_, make, asServer, asClient) => {
    const a = await start(1, source(await leaf("m1"), peers.certificate + expiredCa.certificate).tls);
    const { tls } = source(await make(), peers.certificate + clients.certificate);
    // The intruder accepts every peer, so the rejection has to come from the other side.
    const b = await start(2, {
      material: () => tls.material(),
      clientMaterial: () => tls.clientMaterial(),
      acceptsAnyone: false,
      checkPeer: () => ({ ok: true, memberName: undefined }),
    });
    a.transport.setPeers([peerOf(b)]);
    b.transport.setPeers([peerOf(a)]);
    expect(await probe(a.transport, b.urls)).toMatchObject({
      state: "refused",
      reason: expect.stringMatching(asServer),
    });
    expect(await probe(b.transport, a.urls)).toMatchObject({
      state: "refused",
      reason: expect.stringMatching(asClient),
    });
    expect(a.transport.send(b.id, text("secret"))).toBe(false);
    // The intruder may consider a connection open while the other side rejects it, but nothing it sends is delivered.
    b.transport.send(a.id, text("secret"));
    await probe(b.transport, a.urls);
    expect([a.recorder.frames, b.recorder.frames]).toEqual([[], []]);
  },
);

it("a peer without a certificate or with a client certificate is rejected with the reason [C23] [C107]", async () => {
  const a = await start(1, source(await leaf("m1")).tls);
  const port = Number(new URL(a.urls[0]!).port);
  const client = await leaf("app", { uris: [] }, clients);
  for (const [own, reason] of [
    [{}, "a client certificate is required"],
    [{ cert: client.certificate, key: client.privateKey }, "the certificate was not accepted"],
  ] as const) {
    const socket = connectTls({
      host: "127.0.0.1",
      port,
      ca: peers.certificate,
      checkServerIdentity: () => undefined,
      ...own,
    });
    await once(socket, "secureConnect");
    // A ping before the hello gets no response, but any other frame does.
    socket.write(Buffer.from("00000000" + "01030000" + "00000000" + "00000000", "hex"));
    socket.write(Buffer.from("00000000" + "01010000" + "00000000" + "00000000", "hex"));
    const [bytes] = (await once(socket, "data")) as [Buffer];
    expect(bytes.toString()).toContain(reason);
    await once(socket, "close");
  }
});

it("a client that connects to the peer address gets an error that says so, with and without TLS", async () => {
  const { tls } = source(await leaf("m1", { ipAddresses: ["127.0.0.1"] }));
  const create = (given: ReturnType<typeof identity>) =>
    new TcpTransport({ listenUrls: ["http://127.0.0.1:0"], identity: given, logger });
  const plain = await startMember({ create }, identity(3));
  onTestFinished(() => close(plain.transport));
  const secure = await start(1, tls);
  for (const url of [secure.urls[0]!, plain.urls[0]!]) {
    const client = new HttpConnection(url, { tls: { ca: peers.certificate } });
    await expect(client.call({ method: "GET", path: "/health" })).rejects.toThrow(/is for members only; clients use/);
    await client.close();
  }
  // curl and browsers connect with these ALPN protocols.
  const socket = connectTls({
    host: "127.0.0.1",
    port: Number(new URL(secure.urls[0]!).port),
    ca: peers.certificate,
    ALPNProtocols: ["h2", "http/1.1"],
  });
  await once(socket, "secureConnect");
  socket.write("GET / HTTP/1.1\r\n\r\n");
  expect(String(await once(socket, "data"))).toContain("421 Misdirected Request");
});

it("plain text on a TLS port, and TLS on a plain port, are rejected safely [C20]", async () => {
  const { tls } = source(await leaf("m1"));
  const a = await start(1, tls);
  const b = await start(2, source(await leaf("m2")).tls);
  const socket = connectPlain(Number(new URL(a.urls[0]!).port), "127.0.0.1");
  socket.on("error", () => undefined);
  const ended = new Promise((resolve) => socket.once("close", resolve));
  socket.write("GET /metrics HTTP/1.1\r\n\r\n");
  await ended;
  const create = (given: ReturnType<typeof identity>) =>
    new TcpTransport({ listenUrls: ["http://127.0.0.1:0"], identity: given, logger });
  const plain = await startMember({ create }, identity(3));
  onTestFinished(() => close(plain.transport));
  await expect(probe(a.transport, [plain.urls[0]!.replace("http:", "https:")])).rejects.toThrow(Error);
  await expect(probe(plain.transport, [a.urls[0]!.replace("https:", "http:")])).rejects.toThrow(Error);
  expect(await probe(plain.transport, a.urls)).toMatchObject({
    state: "refused",
    reason: expect.stringContaining("no peer certificate is configured"),
  });
  expect(await probe(b.transport, a.urls)).toMatchObject({ state: "member" });
});

it("a stalled TLS handshake is closed [C26]", async () => {
  const a = await start(1, source(await leaf("m1")).tls, { handshakeTimeoutMs: 100 });
  const socket = connectPlain(Number(new URL(a.urls[0]!).port), "127.0.0.1");
  socket.on("error", () => undefined);
  await new Promise((resolve) => socket.once("close", resolve));
  expect(a.recorder.lost).toEqual([]);
});

it("renewed files are used for new connections, and existing ones stay open [C28]", async () => {
  const one = source(await leaf("m1"));
  const a = await start(1, one.tls);
  const b = await start(2, source(await leaf("m2")).tls);
  a.transport.setPeers([peerOf(b)]);
  await connected(a, b);
  const before = one.tls.status.certificate;
  writeTlsFiles(await leaf("m1"), peers.certificate, one.at);
  await expect.poll(() => one.tls.status.certificate).not.toBe(before);
  const port = Number(new URL(a.urls[0]!).port);
  const socket = connectTls({ host: "127.0.0.1", port, ca: peers.certificate, checkServerIdentity: () => undefined });
  await once(socket, "secureConnect");
  expect(certificateInfo(socket.getPeerX509Certificate()!).fingerprint).toBe(one.tls.status.certificate);
  socket.destroy();
  expect(await probe(b.transport, a.urls)).toMatchObject({ state: "member" });
  expect(await probe(a.transport, b.urls)).toMatchObject({ state: "member" });
  expect(a.transport.send(b.id, text("still there"))).toBe(true);
  expect(a.recorder.lost).toEqual([]);
  expect(b.recorder.lost).toEqual([]);
});

it("an https listener without a certificate is a configuration error", () => {
  const options = { listenUrls: ["https://127.0.0.1:0"], identity: identity(1), logger };
  expect(() => new TcpTransport(options)).toThrow("TLS requires a peer certificate, but none is configured");
});
