import type { IncomingMessage } from "node:http";
import { connect } from "node:net";
import type { Duplex } from "node:stream";
import { WebSocketServer } from "ws";

const PROTOCOL = "v4.channel.k8s.io";
const DATA = 0;
const ERRORS = 1;

/**
 * Serves `pods/portforward` over WebSocket, as a kubelet does.
 *
 * @param target - the address on which the pod really listens
 */
export function forwardPort(request: IncomingMessage, socket: Duplex, target: { host: string; port: number }): void {
  const server = new WebSocketServer({
    noServer: true,
    handleProtocols: (offered) => offered.has(PROTOCOL) && PROTOCOL,
  });
  server.handleUpgrade(request, socket, Buffer.alloc(0), (client) => {
    const send = (channel: number, bytes: Buffer): void => client.send(Buffer.concat([Buffer.of(channel), bytes]));
    const port = Buffer.alloc(2);
    port.writeUInt16LE(Number(new URL(request.url ?? "", "http://fake").searchParams.get("ports")));
    for (const channel of [DATA, ERRORS]) send(channel, port);
    const pod = connect(target);
    pod.on("data", (bytes: Buffer) => send(DATA, bytes));
    pod.on("error", ({ message }) => send(ERRORS, Buffer.from(`error forwarding port: ${message}`)));
    pod.on("close", () => client.close());
    client.on("message", (message: Buffer) => message[0] === DATA && pod.write(message.subarray(1)));
    client.on("error", () => undefined).on("close", () => pod.destroy());
  });
}
