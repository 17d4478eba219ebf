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

/**
 * Makes a broker look like an older or compatible one, which closes the connection at a newer request.
 *
 * @param newest - the highest version, by the key of the request
 */
export async function limitVersions(
  port: number,
  newest: Readonly<Record<number, number>>,
): Promise<Disposable & { port: number }> {
  const server = createServer((client) => {
    const broker = connect(port, "127.0.0.1");
    const versionRequests = new Set<number>();
    forward(client, broker, (request) => {
      const [key, version] = [request.readInt16BE(0), request.readInt16BE(2)];
      if (version > (newest[key] ?? Infinity)) broker.destroy();
      if (key === API_VERSIONS && version === 0) versionRequests.add(request.readInt32BE(4));
    });
    forward(broker, client, (response) => {
      if (!versionRequests.has(response.readInt32BE(0))) return;
      // After the correlation id, the error code and the count, each entry has a key and its two bounds.
      for (let at = 10; at < response.length; at += 6)
        response.writeInt16BE(newest[response.readInt16BE(at)] ?? response.readInt16BE(at + 4), at + 4);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { port: (server.address() as AddressInfo).port, [Symbol.dispose]: () => void server.close() };
}
