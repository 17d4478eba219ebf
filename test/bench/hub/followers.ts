import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { startScript } from "../child.ts";
import { inFlight } from "./timing.ts";

// Opens followers. Each has a connection and a person of its own.

export type Protocol = "SSE" | "WebSocket";

export interface Crowd {
  readonly port: number;
  readonly authorization: string;
  readonly protocol: Protocol;
  /** The people are `p<first>` and the next ones. */
  readonly first: number;
  readonly count: number;
}

/** The hub and this process also need some descriptors for their files. */
const SPARE_DESCRIPTORS = 500;

export function possibleFollowers(expected: number): number {
  const descriptors = Number(/^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "latin1"))?.[1]);
  return Math.min(expected, descriptors - SPARE_DESCRIPTORS);
}

export async function follow({ port, authorization, protocol, first, count }: Crowd): Promise<Socket[]> {
  const key = randomBytes(16).toString("base64");
  const headers =
    protocol === "SSE"
      ? ["Accept: text/event-stream"]
      : ["Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13", `Sec-WebSocket-Key: ${key}`];
  const sockets: Socket[] = [];
  const open = async (index: number): Promise<void> => {
    // One source address has too few ports for 50,000 connections.
    const socket = connect({ host: "127.0.0.1", port, localAddress: `127.0.0.${1 + (index % 16)}` });
    sockets[index] = socket;
    const lines = [
      `GET /v1/people/p${first + index}/events HTTP/1.1`,
      "Host: localhost",
      `Authorization: ${authorization}`,
    ];
    socket.write([...lines, ...headers, "", ""].join("\r\n"));
    assert.match(String(await once(socket, "data")), /^HTTP\/1.1 (200|101)/);
  };
  await inFlight(64, (index) => index < count, open);
  return sockets;
}

/** Follows from a new process, which has its own limit of open files. */
export async function followFromProcess(crowd: Crowd): Promise<Disposable> {
  const child = startScript(import.meta.filename, JSON.stringify(crowd));
  await child.message();
  return child.process;
}

if (import.meta.main) {
  process.once("disconnect", () => process.exit());
  await follow(JSON.parse(process.argv[2] ?? "") as Crowd);
  process.send?.("following");
}
