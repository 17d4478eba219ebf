import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { connect, isIP, type Socket } from "node:net";
import type { buildConnector } from "undici";
import { ignore } from "../../../common/concurrency.ts";
import { type AddressGuard, addressesOf, hostOf, UnreachableError } from "./addresses.ts";
import { type Proxy, usesProxy } from "./proxy.ts";

/** The time for resolving a name and opening a connection or a tunnel. TLS has the same time again. */
const CONNECT_MS = 10_000;
/** The next address is tried after this time (RFC 8305, section 5). */
const NEXT_ADDRESS_MS = 250;
const SOCKET_OPTIONS = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 60_000 };
/** These say only that the machine lacks a route for one family of addresses. */
const NO_ROUTE = new Set(["ENETUNREACH", "EADDRNOTAVAIL", "EAFNOSUPPORT"]);

/** Opens connections to checked addresses, directly or through a proxy. */
export class Connections {
  readonly #guard: AddressGuard;
  readonly #proxy: Proxy | undefined;
  readonly #tls: buildConnector.connector;

  /** @param tls - starts TLS on a socket, and checks the certificate against the host name */
  constructor(guard: AddressGuard, proxy: Proxy | undefined, tls: buildConnector.connector) {
    this.#guard = guard;
    this.#proxy = proxy;
    this.#tls = tls;
  }

  async open(origin: URL): Promise<Socket> {
    const signal = AbortSignal.timeout(CONNECT_MS);
    const proxyFor = (host: string): Proxy | undefined =>
      this.#proxy !== undefined && usesProxy(this.#proxy, origin, host) ? this.#proxy : undefined;
    const socket = await firstToOpen(
      await this.#destinations(hostOf(origin.hostname), proxyFor(origin.hostname) !== undefined),
      (host, lost) => {
        const proxy = proxyFor(host);
        return proxy === undefined ? dial(host, portOf(origin), lost) : this.#tunnel(proxy, host, portOf(origin), lost);
      },
      signal,
    );
    return this.#secured(socket, origin);
  }

  /** A proxy gets a name only if that name is allowed, because it could resolve any other to a private address. */
  async #destinations(host: string, isProxied: boolean): Promise<string[]> {
    if (isProxied && this.#guard.allowsName(host)) return [host];
    return this.#guard.resolve(host).catch((error: unknown) => {
      if (!isProxied || error instanceof UnreachableError) throw error;
      throw new UnreachableError(
        `could not be resolved (${codeOf(error)}). To let the proxy resolve it, add it to --allow-addresses`,
      );
    });
  }

  async #tunnel({ url, headers }: Proxy, host: string, port: number, signal: AbortSignal): Promise<Socket> {
    const path = `${isIP(host) === 6 ? `[${host}]` : host}:${port}`;
    const failure = (problem: string): Error =>
      new UnreachableError(`was not called: the proxy ${url.host} ${problem}`);
    let socket: Socket | undefined;
    let status: number | undefined;
    try {
      const addresses = await addressesOf(hostOf(url.hostname));
      socket = await firstToOpen(addresses, (address, lost) => dial(address, portOf(url), lost), signal);
      socket = await this.#secured(socket, url);
      const options = { method: "CONNECT", path, headers: { ...headers, host: path }, createConnection: () => socket };
      const asked = request(options).on("error", ignore).end();
      [{ statusCode: status }] = (await once(asked, "connect", { signal })) as [IncomingMessage];
      if (status !== undefined && status >= 200 && status < 300) return socket;
    } catch (error) {
      socket?.destroy();
      throw failure(`opened no tunnel (${codeOf(signal.aborted ? signal.reason : error)}). Check --proxy`);
    }
    socket.destroy();
    if (status === 407) throw failure("responded with 407. Check the user and the password in --proxy");
    const byName = isIP(host) === 0 ? "" : ". If it permits only names, add the name to --allow-addresses";
    throw failure(`responded with ${status} to CONNECT ${path}. Check its rules, or add the host to NO_PROXY${byName}`);
  }

  #secured(httpSocket: Socket, { protocol, host, hostname, port }: URL): Promise<Socket> {
    if (protocol !== "https:") return Promise.resolve(httpSocket);
    return new Promise((resolve, reject) => {
      this.#tls({ protocol, host, hostname: hostOf(hostname), port, httpSocket }, (error, socket) =>
        error === null ? resolve(socket) : reject(error),
      );
    });
  }
}

const portOf = ({ port, protocol }: URL): number => (port === "" ? (protocol === "https:" ? 443 : 80) : Number(port));

/** Names a failure without its message, which can contain a path or a header. */
export function codeOf(error: unknown): string {
  const { code, name } = error as NodeJS.ErrnoException;
  return name === "TimeoutError" ? "ETIMEDOUT" : (code ?? name);
}

async function dial(host: string, port: number, signal: AbortSignal): Promise<Socket> {
  const socket = connect({ host, port, ...SOCKET_OPTIONS }).on("error", ignore);
  try {
    await once(socket, "connect", { signal });
    return socket;
  } catch (error) {
    socket.destroy();
    throw signal.aborted ? signal.reason : error;
  }
}

/**
 * Tries addresses one after another, and returns the first connection. Unlike in Node.js, an attempt continues when the
 * next one starts, so a slow link works even if the later addresses do not.
 *
 * @param open - must reject when its signal aborts
 */
export async function firstToOpen<Opened extends { destroy(): unknown }>(
  addresses: readonly string[],
  open: (address: string, signal: AbortSignal) => Promise<Opened>,
  deadline: AbortSignal,
): Promise<Opened> {
  deadline.throwIfAborted();
  const decided = new AbortController();
  const signal = AbortSignal.any([deadline, decided.signal]);
  const attempts: Promise<Opened>[] = [];
  for (const address of alternating(addresses)) {
    const attempt = open(address, signal).then((opened) => {
      if (decided.signal.aborted) opened.destroy();
      decided.signal.throwIfAborted();
      decided.abort();
      return opened;
    });
    attempts.push(attempt);
    const { promise: isNext, resolve: next } = Promise.withResolvers<unknown>();
    const timer = setTimeout(next, NEXT_ADDRESS_MS);
    attempt.catch(next);
    await Promise.race([isNext, Promise.any(attempts).catch(ignore)]);
    clearTimeout(timer);
    if (signal.aborted) break;
  }
  return Promise.any(attempts).catch((all: unknown) => {
    const errors = (all as AggregateError).errors as unknown[];
    throw errors.find((error) => !NO_ROUTE.has(codeOf(error))) ?? errors[0];
  });
}

/** Alternates between IPv6 and IPv4, so that a family without a route delays the other by one attempt at most. */
function alternating(addresses: readonly string[]): string[] {
  const families = [...Map.groupBy(addresses, isIP).values()];
  return addresses.flatMap((_, at) => families.flatMap((family) => family[at] ?? []));
}
