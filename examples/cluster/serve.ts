import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import type { Concord } from "concord-kv";

const { PORT = "3000", DRAIN_MS = "5000" } = process.env;
const stopped = Promise.race([once(process, "SIGTERM"), once(process, "SIGINT")]);

/** Serves `GET` and `PUT` for each path until the process is told to stop, and then closes the store. */
export async function serve(store: Concord): Promise<void> {
  void store.failed.then((error) => {
    console.error(error);
    process.exit(1);
  });

  async function respond(request: IncomingMessage): Promise<[status: number, body?: string]> {
    const key = request.url ?? "/";
    if (key === "/status") return [200, JSON.stringify(store.status())];
    if (request.method === "PUT") {
      await store.put(key, await buffer(request));
      return [204];
    }
    const value = await store.readText(key);
    return value === undefined ? [404] : [200, value];
  }

  let isDraining = false;
  const server = createServer((request, response) => {
    if (isDraining) response.setHeader("Connection", "close");
    respond(request).then(
      ([status, body]) => response.writeHead(status).end(body),
      (error: unknown) => response.writeHead(503).end(String(error)),
    );
  });
  await once(server.listen(Number(PORT)), "listening");
  await stopped;

  // Keep serving until the load balancer and open connections have moved on, then finish the last requests.
  isDraining = true;
  await sleep(Number(DRAIN_MS));
  await once(server.close(), "close");
  // This hands the replica's vote to a spare.
  await store.close();
}
