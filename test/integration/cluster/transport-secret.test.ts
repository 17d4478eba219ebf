import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { networkInterfaces } from "node:os";
import { connect as connectTls, type ConnectionOptions, createServer as createTlsServer } from "node:tls";
import { expect, it, onTestFinished } from "vitest";
import { createSelfSigned } from "../../../common/certificates/pki.ts";
import type { Card } from "../../../node/codec/card.ts";
import { encodeHelloResponse } from "../../../node/codec/handshake.ts";
import { deriveClusterSecret, secretWarning } from "../../../node/security/cluster-secret.ts";
import { meetingHello } from "../../../node/transport/admission.ts";
import type { PeerCredentials, PeerTrust } from "../../../node/transport/credentials.ts";
import { dial } from "../../../node/transport/tcp/dial.ts";
import { frameHeader } from "../../../node/transport/tcp/frame.ts";
import { transportLimits } from "../../../node/transport/tcp/limits.ts";
import { clientOptions, serverOptions } from "../../../node/transport/tcp/pre-shared-key.ts";
import { NameResolver } from "../../../node/transport/tcp/resolver.ts";
import { TcpTransport } from "../../../node/transport/tcp/transport.ts";
import type { Meeting, TransportIdentity } from "../../../node/transport/transport.ts";
import { freePort } from "../../support/free-port.ts";
import {
  close,
  connected,
  identity,
  idOf,
  type Member,
  PATIENT,
  peerOf,
  startMember,
} from "../../conformance/transport.suite.ts";

const [OLD, NEW, OTHER] = await Promise.all([
  deriveClusterSecret("old"),
  deriveClusterSecret("new"),
  deriveClusterSecret("other"),
]);
const BOTH = { keys: [...NEW.keys, ...OLD.keys] };
const pair = await createSelfSigned({ commonName: "m", days: 1, usages: ["serverAuth", "clientAuth"] });
const material = { cert: pair.certificate, key: pair.privateKey, ca: pair.certificate };

function certificates(memberName: string | undefined, acceptsAnyone = false): PeerCredentials {
  return {
    material: () => material,
    clientMaterial: () => material,
    acceptsAnyone,
    checkPeer: () => ({ ok: true, memberName }),
  };
}

function cardOf(number: number): Card {
  return {
    id: idOf(number),
    name: `m${number}`,
    urls: [],
    run: "run",
    sequence: 1,
    sizes: [3],
    versionMax: 2,
    clusterId: "",
    isFounding: false,
    seen: "",
    mayFound: true,
    founder: "",
    wants: "",
    intent: "staying",
    leaderUrls: [],
    others: [],
  };
}

interface Replica extends Member {
  readonly number: number;
  readonly url: string;
  readonly cards: Card[];
  /** The reasons of the log lines above the debug level about rejected peers. */
  readonly rejections: unknown[];
}

async function start(number: number, tls: PeerTrust, listenUrl = "https://127.0.0.1:0"): Promise<Replica> {
  const [cards, rejections]: [Card[], unknown[]] = [[], []];
  const log = (_message: string, fields: Readonly<Record<string, unknown>> = {}): void => {
    if (fields["event"] === "peer.rejected") rejections.push(fields["reason"]);
  };
  const logger = { debug: () => undefined, info: log, warn: log };
  const create = (given: TransportIdentity): TcpTransport =>
    new TcpTransport({ listenUrls: [listenUrl], identity: given, tls, logger, limits: PATIENT });
  const member = await startMember({ create }, identity(number));
  onTestFinished(() => close(member.transport));
  const onCard = (card: Card): Card => {
    cards.push(card);
    return cardOf(number);
  };
  Object.assign(member.recorder, { onCard });
  return { ...member, number, url: member.urls[0]!, cards, rejections };
}

const meet = (from: Replica, url: string): Promise<Meeting> =>
  new Promise((resolve) => from.transport.meet(url, cardOf(from.number), resolve));

async function listen(server: Server): Promise<string> {
  const sockets: Socket[] = [];
  server.on("connection", (socket: Socket) => sockets.push(socket.on("error", () => undefined)));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const connectTo = ({ url }: Replica, options: ConnectionOptions) =>
  connectTls({ host: "127.0.0.1", port: Number(new URL(url).port), ...options });

it("a secret has fixed keys, ignores surrounding white space, and must not be empty", async () => {
  expect(OLD.keys[0]!.id).toMatchInlineSnapshot(`"0f347c0ac01a2fb0"`);
  expect(await deriveClusterSecret(["new\n", " old"])).toEqual(BOTH);
  for (const empty of ["", " \n", [], ["new", ""]])
    await expect(deriveClusterSecret(empty)).rejects.toThrow("is empty");
  await expect(deriveClusterSecret(["a", "b", "c"])).rejects.toThrow("There are 3 cluster secrets");
  expect(secretWarning(["0123456789abcdef", "short"])).toContain("fewer than 16 characters");
  expect(secretWarning("0123456789abcdef")).toBeUndefined();
});

it.each([
  ["one secret", OLD, OLD],
  ["the old one of two", BOTH, OLD],
  ["the new one of two", BOTH, NEW],
  ["only their second secrets", BOTH, { keys: [...OTHER.keys, ...OLD.keys] }],
  ["a CA", certificates(undefined), certificates(undefined)],
])("replicas that share %s meet and connect in both directions, and log no rejection", async (_name, left, right) => {
  const [a, b] = [await start(1, left), await start(2, right)];
  expect(await meet(a, b.url)).toEqual({ type: "met", card: cardOf(2) });
  expect(await meet(b, a.url)).toEqual({ type: "met", card: cardOf(1) });
  expect([a.cards, b.cards]).toEqual([[cardOf(2)], [cardOf(1)]]);
  a.transport.setPeers([peerOf(b)]);
  await connected(a, b);
  await connected(b, a);
  expect([...a.rejections, ...b.rejections]).toEqual([]);
});

it.runIf(networkInterfaces()["lo"]?.some(({ address }) => address === "::1"))(
  "the secret also applies to the second address of a name",
  async () => {
    // `localhost` tries 127.0.0.1 first, where another server could have the port that the system picks on ::1.
    const [a, b] = [await start(1, BOTH), await start(2, OLD, `https://[::1]:${await freePort()}`)];
    expect(await meet(a, b.url.replace("[::1]", "localhost"))).toMatchObject({ type: "met" });
  },
);

it("a wrong secret is named on both sides, and logged once", async () => {
  const [a, b] = [await start(1, BOTH), await start(2, OTHER)];
  const untrusted = { type: "untrusted", reason: "is not trusted: it has a different cluster secret" };
  for (let round = 0; round < 3; round += 1)
    expect([await meet(a, b.url), await meet(b, a.url)]).toEqual([untrusted, untrusted]);
  for (const each of [a, b])
    expect(each).toMatchObject({ cards: [], rejections: ["it has a different cluster secret"] });
});

it("the ID of a secret, which is sent in the clear, is useless without its key", async () => {
  const forged = { keys: [{ ...OTHER.keys[0]!, id: OLD.keys[0]!.id }] };
  const [a, b] = [await start(1, OLD), await start(2, forged)];
  for (const meeting of [await meet(a, b.url), await meet(b, a.url)])
    expect(meeting).toEqual({ type: "untrusted", reason: "is not trusted: it has a different cluster secret" });
  expect([...a.cards, ...b.cards]).toEqual([]);
});

it("a replica with a secret and one with a certificate do not trust each other", async () => {
  const [a, b] = [await start(1, OLD), await start(2, certificates(undefined))];
  expect(await meet(a, b.url)).toMatchObject({ type: "untrusted", reason: expect.stringContaining("a certificate") });
  expect(await meet(b, a.url)).toMatchObject({ type: "untrusted" });
  expect(a.rejections).toEqual([expect.stringContaining("it did not present a cluster secret")]);
  expect([...a.cards, ...b.cards]).toEqual([]);
});

it("a client completes no handshake without the key: with a certificate, TLS 1.2 or an earlier session", async () => {
  const a = await start(1, OLD);
  const trusted = connectTo(a, clientOptions(OLD, 0));
  const [session] = (await once(trusted, "session")) as [Buffer];
  trusted.destroy();
  const anonymous = { maxVersion: "TLSv1.2", ciphers: "ALL:aNULL:@SECLEVEL=0" } as const;
  for (const options of [{}, material, anonymous, { session }])
    await expect(once(connectTo(a, { ...options, rejectUnauthorized: false }), "secureConnect")).rejects.toThrow(
      "alert",
    );
});

it("a flood of rejections from many addresses logs a bounded number of lines", async () => {
  const a = await start(1, OLD);
  for (let host = 1; host <= (process.platform === "linux" ? 50 : 1); host += 1) {
    const options = { ...clientOptions(OTHER, 0), localAddress: `127.0.0.${host}` };
    await once(connectTo(a, options), "error");
  }
  expect(await meet(await start(2, OLD), a.url)).toMatchObject({ type: "met" });
  expect(a.rejections).toHaveLength(process.platform === "linux" ? 30 : 1);
});

it("a certificate must be that of the replica on the card", async () => {
  const [a, b] = [await start(1, certificates("m3")), await start(2, certificates("m1"))];
  expect(await meet(a, b.url)).toEqual({
    type: "untrusted",
    reason: 'calls itself "m2", but has the certificate of "m3"',
  });
});

it("a plain-text listener is untrusted, and a closed port or a plain URL is unreachable", async () => {
  const [a, plain, gone] = [await start(1, OLD), await start(2, OLD, "http://127.0.0.1:0"), await start(3, OLD)];
  await close(gone.transport);
  expect(await meet(a, plain.url.replace("http", "https"))).toEqual({
    type: "untrusted",
    reason: "broke off the TLS handshake: it may be listening without TLS",
  });
  const http = await listen(createServer((socket) => socket.resume().end("HTTP/1.1 400 Bad Request\r\n\r\n")));
  expect(await meet(a, http)).toMatchObject({ type: "untrusted" });
  expect(await meet(a, plain.url)).toEqual({
    type: "unreachable",
    reason: "replicas meet only over TLS",
    isSilent: false,
  });
  expect(await meet(a, gone.url)).toMatchObject({
    type: "unreachable",
    reason: expect.stringContaining("ECONNREFUSED"),
    isSilent: false,
  });
  expect(await meet(a, "https://")).toMatchObject({ type: "unreachable" });
  expect(plain.cards).toEqual([]);
});

it("cards are neither sent nor taken without authentication", async () => {
  const anyone = certificates(undefined, true);
  const [plain, lax] = [await start(1, OLD, "http://127.0.0.1:0"), await start(2, anyone)];
  expect(await meet(lax, lax.url)).toMatchObject({ type: "unreachable" });
  const context = { limits: transportLimits(PATIENT), credentials: anyone, resolver: new NameResolver() };
  for (const { url, cards } of [plain, lax]) {
    const response = await new Promise((resolve) => {
      dial(context, url, meetingHello(identity(3), cardOf(3)), (_error, handshake) => {
        handshake?.connection.destroy("done");
        resolve(handshake?.response);
      });
    });
    expect(response).toEqual({ type: "refused", reason: "it does not authenticate its peers, so it takes no card" });
    expect(cards).toEqual([]);
  }
});

it("a member with a fixed list and a member of an older release decline", async () => {
  const [a, listed] = [await start(1, OLD), await start(2, OLD)];
  Object.assign(listed.recorder, { onCard: undefined });
  expect(await meet(a, listed.url)).toMatchObject({ type: "declined", reason: expect.stringContaining("a list") });
  const answer = encodeHelloResponse({ type: "refused", reason: "Unknown hello kind: 2" });
  const older = createTlsServer(serverOptions(OLD).options, (socket) =>
    socket.once("data", () => socket.end(Buffer.concat([frameHeader("answer", 0, [answer]), answer]))),
  );
  expect(await meet(a, await listen(older))).toEqual({
    type: "declined",
    reason:
      "runs a release that does not support join. Upgrade every member to 0.7.0 first, or stop all members and then start them with the new version",
  });
});

it("closing ends a meeting in progress", async () => {
  const a = await start(1, OLD);
  const meeting = meet(a, await listen(createServer()));
  await close(a.transport);
  expect([await meeting, await meet(a, a.url)]).toMatchObject([{ type: "unreachable" }, { type: "unreachable" }]);
});

it("a member with a new ID closes its connections, and dials again under that ID", async () => {
  const [a, b] = [await start(1, OLD), await start(2, OLD)];
  a.transport.setPeers([peerOf(b)]);
  b.transport.setPeers([peerOf(a)]);
  await expect.poll(() => (b.transport as TcpTransport).statistics()).toMatchObject([{ connections: 2 }]);
  a.transport.setIdentity(identity(1, { memberId: idOf(9) }));
  await connected({ ...a, id: idOf(9) }, b);
  await expect.poll(() => b.recorder.lost).toEqual([a.id]);
});

// The handshake timeout of these transports is as long as the wait, so the tests fail if a dial waits it out.
it("a dial that hangs is abandoned when the peer's URLs change", async () => {
  const [a, b, hole] = [await start(1, OLD), await start(2, OLD), createServer()];
  a.transport.setPeers([{ ...peerOf(b), urls: [await listen(hole)] }]);
  await once(hole, "connection");
  a.transport.setPeers([peerOf(b)]);
  await connected(a, b);
});

it("black holes and stale addresses among a peer's URLs do not hold up its connection", async () => {
  const [a, b, other] = [await start(1, OLD), await start(2, OLD), await start(3, OLD)];
  const urls = [await listen(createServer()), other.url, await listen(createServer()), b.url];
  a.transport.setPeers([{ ...peerOf(b), urls }]);
  await connected(a, b);
});
