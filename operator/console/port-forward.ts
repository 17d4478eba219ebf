import { once } from "node:events";
import { Duplex } from "node:stream";
import { WebSocket } from "ws";
import { apiErrorFrom } from "../runtime/api-error.ts";
import type { Connection } from "../runtime/connection.ts";
import { readResponse } from "../runtime/http-exchange.ts";

/** Each message starts with its channel number. A port has two channels, and each starts with the port number. */
const PROTOCOL = "v4.channel.k8s.io";
const DATA = 0;
const ERRORS = 1;
const PORT_BYTES = 2;

export interface PodPort {
  readonly namespace: string;
  readonly pod: string;
  readonly port: number;
}

/**
 * Opens one connection to a pod's port through the API server, even if the pod is not ready. PortForward from
 * `@kubernetes/client-node` speaks the same protocol, but it has no backpressure, does not propagate the end of the
 * connection, and hides why a request was rejected.
 *
 * @throws ApiError if the API server rejects the request. If nothing listens in the pod, the stream fails later.
 */
export async function portForward(connection: Connection, target: PodPort, signal: AbortSignal): Promise<Duplex> {
  const { server, headers, agent } = await connection.credentials();
  const path = `/api/v1/namespaces/${target.namespace}/pods/${target.pod}/portforward?ports=${target.port}`;
  const socket = new WebSocket(server.href.replace(/\/$/, "") + path, PROTOCOL, {
    agent,
    headers,
    perMessageDeflate: false,
  });
  const rejected = new Promise<never>((_, reject) => {
    socket.once("unexpected-response", (_request, response) => {
      readResponse(response).then(({ status, body }) => reject(apiErrorFrom(status, body)), reject);
    });
  });
  // Create the stream before the socket opens, because the first messages may arrive with the handshake.
  const stream = streamOf(socket);
  try {
    await Promise.race([once(socket, "open", { signal }), rejected]);
    return stream;
  } catch (error) {
    stream.destroy();
    throw error;
  }
}

function streamOf(socket: WebSocket): Duplex {
  const stream = new Duplex({
    read: () => socket.resume(),
    write: (chunk: Buffer, _encoding, done) => socket.send(Buffer.concat([Buffer.of(DATA), chunk]), done),
    // The protocol has no half-close.
    final(done) {
      socket.close();
      done();
    },
    destroy(error, done) {
      socket.terminate();
      done(error);
    },
  });
  // `portForward` reports errors until the caller has the stream.
  stream.on("error", () => undefined);
  const begun = new Set<number | undefined>();
  socket.on("message", (message: Buffer) => {
    const [channel] = message;
    const bytes = message.subarray(begun.has(channel) ? 1 : 1 + PORT_BYTES);
    begun.add(channel);
    if (bytes.length === 0) return;
    if (channel === ERRORS) stream.destroy(new Error(bytes.toString()));
    else if (channel === DATA && !stream.push(bytes)) socket.pause();
  });
  socket.on("error", (error) => stream.destroy(error));
  socket.once("close", () => stream.push(null));
  return stream;
}
