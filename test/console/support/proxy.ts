import { once } from "node:events";
import { createServer, request as httpRequest, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { pipeline } from "node:stream";
import { onTestFinished } from "vitest";

export async function listening(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

/** A reverse proxy that serves a member or a hub under a path prefix and returns 404 for other paths. */
export function proxyBelow(prefix: string, { url: member }: { url: string }, authorization?: string): Server {
  const server = createServer((request, response) => {
    const { method, headers, url = "" } = request;
    if (!url.startsWith(`${prefix}/`)) return void response.writeHead(404).end();
    if (authorization !== undefined && headers.authorization !== authorization)
      return void response.writeHead(401, { "www-authenticate": 'Basic realm="proxy"' }).end();
    const options = { method, path: url.slice(prefix.length), headers: { ...headers, "x-forwarded-for": "192.0.2.7" } };
    const passed = httpRequest(member, options, (reply) => {
      reply.pipe(response.writeHead(reply.statusCode!, reply.headers));
    });
    request.pipe(passed.on("error", () => response.destroy()));
  });
  return server.on("upgrade", ({ url = "", headers }, browser) => {
    const passed = httpRequest(member, { path: url.slice(prefix.length), headers }).end();
    passed.on("error", () => browser.destroy());
    passed.on("upgrade", (response, socket, early) => {
      // The first frames can arrive in the same packet as the response.
      socket.unshift(early);
      const lines = Object.entries(response.headers).map(([name, value]) => `${name}: ${String(value)}\r\n`);
      browser.write(`HTTP/1.1 101 Switching Protocols\r\n${lines.join("")}\r\n`);
      pipeline(browser, socket, browser, () => undefined);
    });
  });
}
