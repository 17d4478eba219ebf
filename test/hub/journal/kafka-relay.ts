import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

const API_VERSIONS = 18;

/** Passes each size-prefixed frame of Kafka's protocol from one socket to another, after `inspect` has seen it. */
function forward(from: Socket, to: Socket, inspect: (frame: Buffer) => void): void {
  let pending = Buffer.alloc(0);
  from.on("error", () => undefined).on("close", () => to.destroy());
  from.on("data", (chunk: Buffer) => {
    pending = Buffer.concat([pending, chunk]);
    while (pending.length >= 4 && pending.length >= 4 + pending.readInt32BE()) {
      const frame = pending.subarray(0, 4 + pending.readInt32BE());
      pending = pending.subarray(frame.length);
      inspect(frame.subarray(4));
      to.write(frame);
    }
  });
}

export type Relay = Disposable & { readonly port: number };

interface Request {
  readonly key: number;
  readonly version: number;
}

/** @param inspect - may change a response, which begins with its correlation id, or return false to disconnect */
export async function relay(port: number, inspect: (request: Request, response: Buffer) => unknown): Promise<Relay> {
  const server = createServer((client) => {
    const broker = connect(port, "127.0.0.1");
    const requests = new Map<number, Request>();
    forward(client, broker, (request) => {
      requests.set(request.readInt32BE(4), { key: request.readInt16BE(0), version: request.readInt16BE(2) });
    });
    forward(broker, client, (response) => {
      if (inspect(requests.get(response.readInt32BE(0))!, response) === false) client.destroy();
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { port: (server.address() as AddressInfo).port, [Symbol.dispose]: () => void server.close() };
}

/**
 * Makes a broker look like an older or compatible one, which closes the connection at a newer request.
 *
 * @param newest - the highest version, by the key of the request
 */
export function limitVersions(port: number, newest: Readonly<Record<number, number>>): Promise<Relay> {
  return relay(port, ({ key, version }, response) => {
    // After the correlation id, the error code and the count, each entry has a key and its two bounds.
    for (let at = 10; key === API_VERSIONS && version === 0 && at < response.length; at += 6)
      response.writeInt16BE(newest[response.readInt16BE(at)] ?? response.readInt16BE(at + 4), at + 4);
    return version <= (newest[key] ?? Infinity);
  });
}
