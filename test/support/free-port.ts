import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { createServer } from "node:net";

/** The range lies below the ephemeral ports, which start at 32,768 on Linux and at 49,152 elsewhere. */
const FIRST = 13_000;
const LAST = 32_000;
/** The recorded data of a released hub calls this port, so its test must be able to listen there. */
const RECORDED = 21_480;
/** The members of etcd's own tests listen on these ports, without reserving them. */
const isUsedByEtcdSuite = (port: number): boolean => port >= 20_000 && port < 20_100;

/** Returns a loopback port for a server whose address must be known before it starts. No other test gets it. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = randomInt(FIRST, LAST);
    if (port !== RECORDED && !isUsedByEtcdSuite(port) && (await reservePort(port))) return port;
  }
}

/**
 * Reserves a TCP port until this process exits, even while no server listens on it: before a member starts, and while
 * it is down. The reservation is a UDP socket with the same number, which every test process sees.
 *
 * @returns false if the port is reserved or in use
 */
export async function reservePort(port: number): Promise<boolean> {
  const socket = createSocket("udp4").unref();
  const isReserved = await new Promise<boolean>((resolve) => {
    socket.once("error", () => resolve(false));
    socket.bind(port, "127.0.0.1", () => resolve(true));
  });
  if (isReserved && (await isFree(port))) return true;
  socket.close();
  return false;
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}

/** Returns an `http` URL on loopback with a free port. */
export const freeUrl = async (): Promise<string> => `http://127.0.0.1:${await freePort()}`;
