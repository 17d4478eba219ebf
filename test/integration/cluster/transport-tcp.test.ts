import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { describe, expect, it, onTestFinished } from "vitest";
import { LOGGER_OFF } from "../../../node/api/embed/options.ts";
import { encodeHello, encodeHelloResponse } from "../../../node/codec/handshake.ts";
import { sessionHello } from "../../../node/transport/admission.ts";
import { FRAME_HEADER_BYTES, frameHeader, type FrameKind } from "../../../node/transport/tcp/frame.ts";
import type { TransportLimits } from "../../../node/transport/tcp/limits.ts";
import { TcpTransport } from "../../../node/transport/tcp/transport.ts";
import {
  close,
  connected,
  identity,
  idOf,
  type Member,
  PATIENT,
  peerOf,
  probe,
  startMember,
  text,
} from "../../conformance/transport.suite.ts";
import { freePort } from "../../support/free-port.ts";
import { Prng } from "../../support/prng.ts";
import { until } from "../../support/wait.ts";

async function start(
  number: number,
  limits: Partial<TransportLimits> = {},
  address = "127.0.0.1:0",
): Promise<Member & Pick<TcpTransport, "statistics" | "sendAside" | "refusals"> & { log: string[] }> {
  const log: string[] = [];
  const note = (message: string, fields?: Readonly<Record<string, unknown>>) => {
    log.push(`${message} ${JSON.stringify(fields ?? {})}`);
  };
  const logger = { debug: note, info: note, warn: note };
  const transport = new TcpTransport({
    listenUrls: [`http://${address}`],
    identity: identity(number),
    logger,
    limits: { ...PATIENT, ...limits },
  });
  const member = await startMember({ create: () => transport }, identity(number));
  onTestFinished(() => close(member.transport));
  return {
    ...member,
    log,
    refusals: () => transport.refusals(),
    statistics: () => transport.statistics(),
    sendAside: (to, payload) => transport.sendAside(to, payload),
  };
}

const portOf = (member: Member): number => Number(new URL(member.urls[0]!).port);

/** A proxy between two members that can stop forwarding or close its connections. */
class Proxy {
  target: number;
  readonly #pairs: [Socket, Socket][] = [];
  readonly server: Server;
  silent = false;

  constructor(target: number) {
    this.target = target;
    this.server = createServer((near) => {
      const far = connect(this.target, "127.0.0.1");
      this.#pairs.push([near, far]);
      for (const [from, to] of [
        [near, far],
        [far, near],
      ] as const) {
        from.on("error", () => undefined);
        from.on("data", (bytes: Buffer) => {
          if (!this.silent) to.write(bytes);
        });
        // A silent proxy also hides the close, so each side has to detect it by itself.
        from.on("close", () => {
          if (!this.silent) to.destroy();
        });
      }
    });
  }

  async listen(): Promise<string[]> {
    this.server.listen(0, "127.0.0.1");
    await once(this.server, "listening");
    onTestFinished(async () => {
      this.cut();
      await new Promise((resolve) => this.server.close(resolve));
    });
    return [`http://127.0.0.1:${(this.server.address() as AddressInfo).port}`];
  }

  /** Stops reading on both sides, so that sent data accumulates. */
  block(): void {
    for (const sockets of this.#pairs) for (const socket of sockets) socket.pause();
  }

  cut(): void {
    for (const [near] of this.#pairs.splice(0)) near.destroy();
  }
}

/** Opens a raw TCP connection to the member's peer port. */
async function client(member: Member): Promise<{ socket: Socket; closed: Promise<unknown>; received: () => string }> {
  const socket = connect(portOf(member), "127.0.0.1");
  const pieces: Buffer[] = [];
  socket.on("error", () => undefined);
  socket.on("data", (bytes: Buffer) => pieces.push(bytes));
  const closed = new Promise((resolve) => socket.once("close", resolve));
  await once(socket, "connect");
  onTestFinished(() => void socket.destroy());
  return { socket, closed, received: () => Buffer.concat(pieces).toString("latin1") };
}

/** Makes the member dial a raw TCP server as member 9, and returns the connection once the hello has arrived. */
async function dialedBy(member: Member): Promise<Socket> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const urls = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`];
  member.transport.setPeers([{ id: idOf(9), name: identity(9).memberName, urls }]);
  const [socket] = (await once(server, "connection")) as [Socket];
  server.close();
  onTestFinished(() => void socket.destroy());
  socket.on("error", () => undefined);
  await once(socket, "data");
  return socket;
}

const frame = (kind: FrameKind, payload: Uint8Array): Buffer =>
  Buffer.concat([frameHeader(kind, 0, [payload]), payload]);

const helloTo = (member: Member): Uint8Array =>
  encodeHello(sessionHello(identity(9), { id: member.id, name: member.name }));

describe("a peer of 0.6.0", () => {
  const refusal = `Member "${identity(9).memberName}" runs Concord 0.6.0 or older, but a rolling upgrade must start from 0.7.0. Upgrade every member to 0.7.0 first, or stop all members and then start them with the new version`;

  it("that dials gets no message through, learns why, and is logged once", async () => {
    const a = await start(1);
    const hello = encodeHello({ ...sessionHello(identity(9), a), protocolVersion: 5, minimumVersion: 1 });
    for (let attempt = 0; attempt < 2; attempt += 1) {
      const { socket, received, closed } = await client(a);
      socket.write(Buffer.concat([frame("hello", hello), frame("message", Buffer.from("early"))]));
      await closed;
      expect(received()).toContain(refusal);
    }
    expect([a.refusals(), a.recorder.frames]).toEqual([[refusal], []]);
    expect(a.log.filter((line) => line.includes("peer.too_old"))).toHaveLength(1);
  });

  it("that is dialed is reported until it is gone", async () => {
    const a = await start(1, { pingIntervalMs: 20 });
    const socket = await dialedBy(a);
    const reason = "Peer speaks protocol versions 6 to 7, expected 1 to 5";
    socket.write(frame("answer", encodeHelloResponse({ type: "refused", reason })));
    await until(() => a.log.some((line) => line.includes("peer.too_old")));
    expect(a.log.join()).toContain(JSON.stringify({ event: "peer.too_old", reason: refusal }));
    await expect.poll(() => a.refusals()).toEqual([]);
  });
});

describe("unknown clients on the peer port", () => {
  it("that send random bytes are disconnected without affecting the members [C109]", async () => {
    const [a, b] = [await start(1), await start(2)];
    b.transport.setPeers([peerOf(a)]);
    await connected(b, a);
    const prng = new Prng(20_260_101);
    for (let round = 0; round < 20; round += 1) {
      const { socket, closed } = await client(a);
      socket.write(Buffer.from(Array.from({ length: 64 }, () => prng.below(256))));
      await closed;
    }
    expect(b.transport.send(a.id, text("still"))).toBe(true);
    await expect.poll(() => a.recorder.frames).toContain(`${b.id}:still`);
    expect(a.recorder.lost).toEqual([]);
  });

  it("that announce a huge frame are disconnected at its header [C109]", async () => {
    const a = await start(1);
    const { socket, closed } = await client(a);
    const header = frameHeader("hello", 0, [new Uint8Array(8)]);
    header.writeUInt32LE(0xffff_ffff, 0);
    socket.write(header);
    await closed;
  });

  it.each([
    ["a frame before the hello", frame("message", Buffer.from("x")), "received a message instead of a hello"],
    [
      "a hello with a newer protocol",
      frame("hello", Buffer.from("0900090000000000", "hex")),
      "Peer speaks protocol versions 9 to 9, expected 6 to 7",
    ],
    ["a truncated hello", frame("hello", Buffer.from("01000100000000", "hex")), "Ends at byte 7"],
  ])("that send %s get the reason for the rejection", async (_, bytes, reason) => {
    const a = await start(1);
    const { socket, closed, received } = await client(a);
    socket.write(bytes);
    await closed;
    expect(received()).toContain(reason);
    expect(a.recorder.frames).toEqual([]);
  });

  it("that stay silent are disconnected after the timeout", async () => {
    const a = await start(1, { handshakeTimeoutMs: 50 });
    const { closed } = await client(a);
    await closed;
  });

  it("that stay silent are evicted, oldest first, when there are too many [C107]", async () => {
    const [a, b] = [await start(1, { pendingHandshakesMax: 3 }), await start(2)];
    const crowd = [];
    for (let count = 0; count < 4; count += 1) crowd.push(await client(a));
    await crowd[0]!.closed;
    b.transport.setPeers([peerOf(a)]);
    await connected(b, a);
    await crowd[1]!.closed;
    expect(crowd[3]!.socket.closed).toBe(false);
  });
});

describe("misbehaving members", () => {
  it.each([
    ["a wrong checksum", () => Buffer.concat([frame("message", Buffer.from("abc")).subarray(0, -1), Buffer.from("x")])],
    ["a frame over the limit", () => frame("message", Buffer.alloc(70_000))],
    ["another group", () => Buffer.concat([frameHeader("message", 7, [])])],
    ["a second hello", () => frame("hello", new Uint8Array())],
  ])("that send %s are disconnected, and the frame is not delivered [C109]", async (_, bytes) => {
    const a = await start(1, { frameBytesMax: 65_536 });
    const { socket, closed } = await client(a);
    socket.write(Buffer.concat([frame("hello", helloTo(a)), frame("message", Buffer.from("good"))]));
    await expect.poll(() => a.recorder.frames).toEqual([`${idOf(9)}:good`]);
    socket.write(bytes());
    await closed;
    await expect.poll(() => a.recorder.lost).toEqual([idOf(9)]);
    expect(a.recorder.frames).toHaveLength(1);
  });

  it("frames that arrive byte by byte are reassembled", async () => {
    const a = await start(1);
    const { socket } = await client(a);
    socket.setNoDelay(true);
    for (const byte of Buffer.concat([frame("hello", helloTo(a)), frame("message", Buffer.from("slow"))])) {
      socket.write(Buffer.of(byte));
      await new Promise(setImmediate);
    }
    await expect.poll(() => a.recorder.frames).toEqual([`${idOf(9)}:slow`]);
  });

  it("a member's second connection replaces the first, without reporting a loss", async () => {
    const a = await start(1);
    const first = await client(a);
    first.socket.write(frame("hello", helloTo(a)));
    await expect.poll(() => first.received()).not.toBe("");
    const second = await client(a);
    second.socket.write(Buffer.concat([frame("hello", helloTo(a)), frame("message", Buffer.from("new"))]));
    await first.closed;
    await expect.poll(() => a.recorder.frames).toEqual([`${idOf(9)}:new`]);
    expect(a.recorder.lost).toEqual([]);
    second.socket.destroy();
    await expect.poll(() => a.recorder.lost).toEqual([idOf(9)]);
  });
});

describe("broken connections", () => {
  it("are detected on both sides and reestablished", async () => {
    const [a, b] = [await start(1), await start(2)];
    const [toA, toB] = [new Proxy(portOf(a)), new Proxy(portOf(b))];
    a.transport.setPeers([{ ...peerOf(b), urls: await toB.listen() }]);
    b.transport.setPeers([{ ...peerOf(a), urls: await toA.listen() }]);
    await connected(a, b);
    await connected(b, a);
    // Losing one of the two connections is not reported, because the peer is still connected.
    toA.cut();
    await connected(b, a);
    expect([a.recorder.lost, b.recorder.lost]).toEqual([[], []]);
    toA.cut();
    toB.cut();
    await expect.poll(() => [a.recorder.lost, b.recorder.lost]).toEqual([[b.id], [a.id]]);
    await connected(a, b);
    await connected(b, a);
  });

  it("that only go silent are closed on both sides after the idle timeout", async () => {
    const limits = { pingIntervalMs: 20, idleTimeoutMs: 100 };
    const [a, b] = [await start(1, limits), await start(2, limits)];
    const proxy = new Proxy(portOf(b));
    a.transport.setPeers([{ ...peerOf(b), urls: await proxy.listen() }]);
    await connected(a, b);
    proxy.silent = true;
    await expect.poll(() => [a.recorder.lost, b.recorder.lost]).toEqual([[b.id], [a.id]]);
    expect(a.log.join("\n")).toContain("the peer was idle for too long");
    proxy.silent = false;
    await connected(a, b);
  });

  it("to a member that restarted elsewhere are dropped when it connects, without waiting for the idle timeout", async () => {
    const limits = { idleTimeoutMs: 600_000 };
    const [a, before, after] = [await start(1, limits), await start(2), await start(2)];
    const [toA, toB] = [new Proxy(portOf(a)), new Proxy(portOf(before))];
    a.transport.setPeers([{ ...peerOf(before), urls: await toB.listen() }]);
    before.transport.setPeers([{ ...peerOf(a), urls: await toA.listen() }]);
    await connected(a, before);
    await connected(before, a);
    // The machine of m2 disappears silently, and m2 starts on another one.
    toA.block();
    toB.block();
    toB.target = portOf(after);
    after.transport.setPeers([peerOf(a)]);
    await until(() => {
      a.transport.send(after.id, text("welcome"));
      return after.recorder.frames.includes(`${a.id}:welcome`);
    });
    expect(a.recorder.lost).toEqual([]);
  });

  it("are distinguished from idle ones, which stay open", async () => {
    const limits = { pingIntervalMs: 10, idleTimeoutMs: 40 };
    const [a, b] = [await start(1, limits), await start(2, limits)];
    let connections = 0;
    const proxy = new Proxy(portOf(b));
    a.transport.setPeers([{ ...peerOf(b), urls: await proxy.listen() }]);
    await connected(a, b);
    proxy.server.on("connection", () => (connections += 1));
    const end = performance.now() + 10 * limits.idleTimeoutMs;
    await expect.poll(() => performance.now()).toBeGreaterThan(end);
    expect(connections).toBe(0);
    expect([a.recorder.lost, b.recorder.lost]).toEqual([[], []]);
  });

  it("that accept no data fill a bounded buffer, and the excess is dropped and reported", async () => {
    const [a, b] = [await start(1, { bufferBytesMax: 1 << 20 }), await start(2)];
    const proxy = new Proxy(portOf(b));
    a.transport.setPeers([{ ...peerOf(b), urls: await proxy.listen() }]);
    await connected(a, b);
    a.recorder.unreachable.length = 0;
    proxy.block();
    const piece = [Buffer.alloc(256 << 10, "x")];
    let taken = 0;
    // The operating system's buffers, a few megabytes, fill before the transport's own.
    await until(() => {
      while (a.transport.send(b.id, piece)) taken += 1;
      return a.recorder.unreachable.includes(b.id);
    });
    expect(taken).toBeGreaterThanOrEqual(3);
    expect(taken).toBeLessThan(400);
    expect(a.recorder.lost).toEqual([]);
    // The blocked connection does not delay closing.
    await close(a.transport);
  });
});

it("a frame that takes several reads is reported while it arrives, on either connection", async () => {
  const [a, b] = [await start(1), await start(2)];
  a.transport.setPeers([peerOf(b)]);
  await connected(a, b);
  await connected(b, a);
  a.transport.send(b.id, [Buffer.alloc(1 << 20)]);
  b.transport.send(a.id, [Buffer.alloc(1 << 20)]);
  await expect.poll(() => [...a.recorder.receiving, ...b.recorder.receiving]).toEqual([b.id, a.id]);
});

describe("dialling", () => {
  it("tries the URLs in order, and new ones as soon as they are known", async () => {
    const [a, b, gone] = [await start(1), await start(2), await start(3)];
    await close(gone.transport);
    a.transport.setPeers([{ ...peerOf(b), urls: [gone.urls[0]!, "http://nowhere.invalid:1", b.urls[0]!] }]);
    await connected(a, b);
    const c = await start(4);
    a.transport.setPeers([{ ...peerOf(c), urls: gone.urls }]);
    expect(a.transport.send(c.id, text("x"))).toBe(false);
    a.transport.setPeers([peerOf(c)]);
    await connected(a, c);
  });

  it("reaches IPv6 addresses and localhost", async () => {
    // `localhost` tries 127.0.0.1 first, where another server could have the port that the system picks on ::1.
    const [a, b] = [await start(1), await start(2, {}, `[::1]:${await freePort()}`)];
    expect(b.urls[0]).toMatch(/^http:\/\/\[::1\]:\d+$/);
    expect(await probe(a.transport, b.urls)).toMatchObject({ memberId: b.id });
    expect(await probe(a.transport, [`http://localhost:${portOf(b)}`])).toMatchObject({ memberId: b.id });
  });

  it("gives up on a peer that accepts the connection but stays silent", async () => {
    const a = await start(1, { handshakeTimeoutMs: 50 });
    const server = createServer((socket) => socket.on("error", () => undefined)).listen(0, "127.0.0.1");
    await once(server, "listening");
    onTestFinished(() => void server.close());
    await expect(probe(a.transport, [`http://127.0.0.1:${(server.address() as AddressInfo).port}`])).rejects.toThrow(
      "did not finish the handshake within 50 ms",
    );
  });

  it("logs why a peer is not connected once, not on every attempt", async () => {
    const [a, b] = [await start(1, { reconnectMinMs: 1, reconnectMaxMs: 2 }), await start(2)];
    a.transport.setPeers([{ ...peerOf(b), id: idOf(5) }]);
    await expect.poll(() => b.log.filter((line) => line.startsWith("Rejected a peer")).length).toBeGreaterThan(3);
    expect(a.log.filter((line) => line.startsWith("Peer is not connected"))).toHaveLength(1);
    expect(a.log[0]).toContain(`member ID mismatch: found ${b.id}, expected ${idOf(5)}`);
  });
});

it("counts sent, received and dropped data, and connections, per peer", async () => {
  const [a, b] = [await start(1), await start(2)];
  const absent = { id: idOf(3), name: "m3", urls: ["http://127.0.0.1:1"] };
  a.transport.setPeers([peerOf(b), absent]);
  b.transport.setPeers([peerOf(a)]);
  await connected(a, b);
  await connected(b, a);
  // Each member dials the other.
  await expect.poll(() => a.statistics()[0]?.connections).toBe(2);
  const [before] = a.statistics();
  expect(a.transport.send(b.id, [Buffer.alloc(70), Buffer.alloc(30)])).toBe(true);
  expect(b.transport.send(a.id, [Buffer.alloc(7)])).toBe(true);
  expect(a.transport.send(absent.id, text("x"))).toBe(false);
  await expect.poll(() => a.statistics()[0]?.receivedFrames).toBe(before!.receivedFrames + 1);
  const [after, dropped] = a.statistics();
  expect(after).toMatchObject({
    sentFrames: before!.sentFrames + 1,
    sentBytes: before!.sentBytes + 100,
    receivedBytes: before!.receivedBytes + 7,
    droppedFrames: before!.droppedFrames,
  });
  expect(dropped).toMatchObject({
    connected: false,
    connections: 0,
    sentFrames: 0,
    droppedFrames: { disconnected: 1 },
  });
  await close(b.transport);
  const create = () => new TcpTransport({ listenUrls: b.urls, identity: identity(2), logger: LOGGER_OFF });
  const again = await startMember({ create }, identity(2));
  onTestFinished(() => close(again.transport));
  await expect.poll(() => a.statistics()[0]?.connections).toBe(3);
  a.transport.setPeers([]);
  expect(a.statistics()).toEqual([]);
});

it("a frame over the limit is dropped before it is sent", async () => {
  const [a, b] = [await start(1, { frameBytesMax: 65_536 }), await start(2)];
  a.transport.setPeers([peerOf(b)]);
  await connected(a, b);
  a.recorder.unreachable.length = 0;
  expect(a.transport.send(b.id, [Buffer.alloc(65_536 - FRAME_HEADER_BYTES)])).toBe(true);
  const before = a.statistics();
  expect(a.transport.send(b.id, [Buffer.alloc(65_537)])).toBe(false);
  const [row] = before;
  expect(row).toMatchObject({ memberId: b.id, connected: true, droppedFrames: { full: 0, tooLarge: 0 } });
  expect(a.statistics()).toEqual([
    { ...row, bufferedBytes: expect.any(Number), droppedFrames: { ...row!.droppedFrames, tooLarge: 1 } },
  ]);
  await expect.poll(() => a.recorder.unreachable).toEqual([b.id]);
  expect(a.recorder.lost).toEqual([]);
});
