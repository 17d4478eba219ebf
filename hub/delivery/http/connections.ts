import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { connect, isIP, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { LRUCache } from "lru-cache";
import { ignore } from "../../../common/concurrency.ts";
import { type AddressGuard, hostOf } from "./addresses.ts";
import { LOOKUPS, UnreachableError } from "./lookups.ts";
import { type Proxy, usesProxy } from "./proxy.ts";

/** The time for opening a connection or a tunnel. TLS has the same time again. */
const CONNECT_MS = 10_000;
/** The next address is tried after this time (RFC 8305, section 5). */
const NEXT_ADDRESS_MS = 250;
const CACHED_SESSIONS = 100;
const SOCKET_OPTIONS = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 60_000 };
/** These say only that the machine lacks a route for one family of addresses. */
const NO_ROUTE = new Set(["ENETUNREACH", "EADDRNOTAVAIL", "EAFNOSUPPORT"]);

/** Opens connections to checked addresses, directly or through a proxy. */
export class Connections {
  readonly #guard: AddressGuard;
  readonly #proxy: Proxy | undefined;
  readonly #ca: string | undefined;
  /** The last TLS session with each host and port, which shortens the next handshake. */
  readonly #sessions = new LRUCache<string, Buffer>({ max: CACHED_SESSIONS });

  /** @param ca - replaces the certificate authorities that Node.js trusts */
  constructor(guard: AddressGuard, proxy: Proxy | undefined, ca?: string) {
    this.#guard = guard;
    this.#proxy = proxy;
    this.#ca = ca;
  }

  async open(origin: URL): Promise<Socket> {
    const proxyFor = (host: string): Proxy | undefined =>
      this.#proxy !== undefined && usesProxy(this.#proxy, origin, host) ? this.#proxy : undefined;
    const socket = await firstToOpen(
      await this.#destinations(hostOf(origin.hostname), proxyFor(origin.hostname) !== undefined),
      (host, lost) => {
        const proxy = proxyFor(host);
        return proxy === undefined ? dial(host, portOf(origin), lost) : this.#tunnel(proxy, host, portOf(origin), lost);
      },
      AbortSignal.timeout(CONNECT_MS),
    );
    return this.#secured(socket, origin);
  }

  /**
   * Returns the addresses to connect to. A proxy gets the host name only if that name is explicitly allowed, because it
   * could resolve any other name to a private address.
   */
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
      const addresses = await LOOKUPS.addressesOf(hostOf(url.hostname));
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

  /** Starts TLS if the URL asks for it. Node.js checks the certificate against the URL's host. */
  async #secured(socket: Socket, url: URL): Promise<Socket> {
    if (url.protocol !== "https:") return socket;
    const host = hostOf(url.hostname);
    const secured = connectTls({
      socket,
      host,
      // An address is not a valid server name (RFC 6066, section 3).
      servername: isIP(host) === 0 ? host : undefined,
      ca: this.#ca,
      session: this.#sessions.get(url.host),
      ALPNProtocols: ["http/1.1"],
    });
    secured.on("session", (session: Buffer) => this.#sessions.set(url.host, session));
    secured.on("error", () => this.#sessions.delete(url.host));
    return established(secured, "secureConnect", AbortSignal.timeout(CONNECT_MS));
  }
}

const portOf = ({ port, protocol }: URL): number => (port === "" ? (protocol === "https:" ? 443 : 80) : Number(port));

/** Names a failure without its message, which can contain a path or a header. */
export function codeOf(error: unknown): string {
  const { code, name } = error as NodeJS.ErrnoException;
  return name === "TimeoutError" ? "ETIMEDOUT" : (code ?? name);
}

const dial = (host: string, port: number, signal: AbortSignal): Promise<Socket> =>
  established(connect({ host, port, ...SOCKET_OPTIONS }).on("error", ignore), "connect", signal);

async function established(socket: Socket, event: string, signal: AbortSignal): Promise<Socket> {
  try {
    await once(socket, event, { signal });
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
