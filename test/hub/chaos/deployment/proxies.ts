import { once } from "node:events";
import { readdirSync } from "node:fs";
import { readFile, readlink } from "node:fs/promises";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { type MessagePort, parentPort } from "node:worker_threads";

// The thread of `Network`.

/** The processes that are cut off, and the ports on which they listen. */
interface Side {
  readonly pids: readonly number[];
  readonly ports: readonly number[];
}

export type Command = { readonly expose: number } | { readonly cut: Side | undefined };

const BATCH_MS = 100;

interface Link {
  readonly client: Socket;
  readonly port: number;
  server?: Socket;
}

class Proxies {
  readonly #held = new Set<Link>();
  readonly #links = new Set<Link>();
  /** The connections that were opened during a cut, and whose process is not known yet. */
  readonly #arrived: Link[] = [];
  #isolated: Side | undefined;
  #sorting: Promise<void> | undefined;

  async expose(port: number): Promise<number> {
    const proxy = createServer({ pauseOnConnect: true, noDelay: true, allowHalfOpen: true }, (client) => {
      const link = { client, port };
      this.#links.add(link);
      this.#watch(link, client);
      if (this.#isolated === undefined) this.#join(link);
      else this.#arrived.push(link);
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    return (proxy.address() as AddressInfo).port;
  }

  /** Replaces the present cut. */
  async cut(side: Side | undefined): Promise<void> {
    this.#isolated = undefined;
    await this.#sorting;
    const waiting = [...this.#held, ...this.#arrived.splice(0)];
    this.#held.clear();
    for (const link of waiting) this.#join(link);
    this.#isolated = side;
    if (side === undefined) return;
    await this.#holdCrossing([...this.#links], side);
    this.#sorting = this.#sortArrivals(side);
  }

  /** Reading the table of connections is expensive, so new ones are sorted in batches. */
  async #sortArrivals(side: Side): Promise<void> {
    while (this.#isolated === side) {
      const links = this.#arrived.splice(0);
      if (links.length > 0) await this.#holdCrossing(links, side);
      for (const link of links) if (!this.#held.has(link)) this.#join(link);
      await delay(BATCH_MS);
    }
  }

  async #holdCrossing(links: readonly Link[], { pids, ports }: Side): Promise<void> {
    const ends = await connectionsOf(pids);
    for (const link of links) {
      const { client, server, port } = link;
      if (ports.includes(port) === ends.has(`${client.remotePort} ${client.localPort}`)) continue;
      this.#held.add(link);
      client.unpipe().pause();
      server?.unpipe().pause();
    }
  }

  #join(link: Link): void {
    link.server ??= this.#watch(
      link,
      connect({ host: "127.0.0.1", port: link.port, noDelay: true, allowHalfOpen: true }),
    );
    const { client, server } = link;
    if (client.destroyed || server.destroyed) this.#close(link);
    else client.pipe(server).pipe(client);
  }

  #watch(link: Link, socket: Socket): Socket {
    const close = (): void => {
      if (!this.#held.has(link)) this.#close(link);
    };
    return socket.on("error", () => undefined).on("close", close);
  }

  #close(link: Link): void {
    this.#links.delete(link);
    // A response that was read before the other side closed must still arrive.
    for (const socket of [link.client, link.server]) socket?.destroySoon();
  }
}

/** Returns "<local port> <remote port>" for each TCP connection of the processes. */
async function connectionsOf(pids: readonly number[]): Promise<Set<string>> {
  const paths = pids.flatMap((pid) => readdirSync(`/proc/${pid}/fd`).map((name) => `/proc/${pid}/fd/${name}`));
  // A process can close a descriptor at any time.
  const descriptors = new Set(await Promise.all(paths.map((path) => readlink(path).catch(() => ""))));
  // Java uses IPv6 sockets for IPv4 addresses too.
  const tables = await Promise.all(
    ["tcp", "tcp6"].map((name) => readFile(`/proc/net/${name}`, "latin1").catch(() => "")),
  );
  const rows = tables.flatMap((table) => table.split("\n").map((line) => line.trim().split(/\s+/)));
  const portOf = (address = ""): number => Number.parseInt(address.slice(-4), 16);
  return new Set(
    rows.filter((row) => descriptors.has(`socket:[${row[9]}]`)).map((row) => `${portOf(row[1])} ${portOf(row[2])}`),
  );
}

const proxies = new Proxies();
parentPort?.on("message", ({ command, reply }: { command: Command; reply: MessagePort }) => {
  const done = "expose" in command ? proxies.expose(command.expose) : proxies.cut(command.cut);
  void done.then((result) => reply.postMessage(result));
});
