import { once } from "node:events";
import { globSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";

/** A process, which gets another pid with each start. */
export interface Host {
  readonly pid: number | undefined;
}

interface Link {
  readonly client: Socket;
  readonly port: number;
  readonly host: () => Host;
  server?: Socket;
}

/**
 * Loopback proxies that can cut a process off from all others, in both directions. As in a real network, a cut closes
 * nothing: the bytes wait, and arrive late when it heals. It needs Linux, to find the process that opened a connection.
 */
export class Network implements Disposable {
  readonly #proxies: Server[] = [];
  readonly #links = new Set<Link>();
  readonly #held = new Set<Link>();
  #isolated: readonly Host[] = [];

  /** Returns the port at which other processes reach the `port` of `host`. */
  async expose(port: number, host: () => Host): Promise<number> {
    const proxy = createServer({ pauseOnConnect: true, noDelay: true, allowHalfOpen: true }, (client) => {
      const link = { client, port, host };
      this.#links.add(link);
      this.#watch(link, client);
      if (this.#crossingCut([link]).length > 0) this.#held.add(link);
      else this.#join(link);
    });
    this.#proxies.push(proxy);
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    return (proxy.address() as AddressInfo).port;
  }

  cut(hosts: readonly Host[]): void {
    this.#isolated = hosts;
    for (const link of this.#crossingCut([...this.#links])) {
      this.#held.add(link);
      link.client.unpipe().pause();
      link.server?.unpipe().pause();
    }
  }

  heal(): void {
    this.#isolated = [];
    const held = [...this.#held];
    this.#held.clear();
    for (const link of held) this.#join(link);
  }

  [Symbol.dispose](): void {
    for (const proxy of this.#proxies) proxy.close();
    for (const link of this.#links) this.#close(link);
  }

  #crossingCut(links: readonly Link[]): Link[] {
    if (this.#isolated.length === 0) return [];
    const ends = connectionsOf(this.#isolated);
    return links.filter(
      ({ client, host }) => this.#isolated.includes(host()) !== ends.has(`${client.remotePort} ${client.localPort}`),
    );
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
function connectionsOf(hosts: readonly Host[]): Set<string> {
  const descriptors = new Set<string>();
  for (const { pid } of hosts) {
    for (const name of pid === undefined ? [] : readdirSync(`/proc/${pid}/fd`)) {
      try {
        descriptors.add(readlinkSync(`/proc/${pid}/fd/${name}`));
      } catch {
        // The process has closed the descriptor in the meantime.
      }
    }
  }
  // Java uses IPv6 sockets for IPv4 addresses too.
  const tables = globSync("/proc/net/tcp{,6}").map((path) => readFileSync(path, "latin1"));
  const rows = tables.flatMap((table) => table.split("\n").map((line) => line.trim().split(/\s+/)));
  const portOf = (address = ""): number => Number.parseInt(address.slice(-4), 16);
  return new Set(
    rows.filter((row) => descriptors.has(`socket:[${row[9]}]`)).map((row) => `${portOf(row[1])} ${portOf(row[2])}`),
  );
}
