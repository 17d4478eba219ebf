import { isIPv6 } from "node:net";
import { ConcordError } from "../../../common/errors.ts";

/** Used when a peer URL has no port. */
export const DEFAULT_PEER_PORT = 2380;

/** The listen address of a peer or of this member. */
export interface PeerAddress {
  /** True for `https` and `unixs`, which use TLS. */
  readonly secure: boolean;
  /** A name, an IPv4 address, or an unbracketed IPv6 address. For a Unix socket, the name in the peer's certificate. */
  readonly host: string;
  readonly port: number;
  /** The file of a Unix socket. */
  readonly path?: string;
}

/**
 * Reads a peer URL as etcd writes them: `http://host:2380` or `https://[::1]:2380` with nothing after the port, or
 * `unix:///run/peers.sock` and `unixs://…` for a Unix socket.
 *
 * @throws ConcordError `CONCORD_CONFIGURATION_INVALID` for anything else.
 */
export function parsePeerUrl(text: string): PeerAddress {
  const [, unixScheme, path] = /^(unixs?):(?:\/\/)?(?!\/\/$)([^\0?#]+)$/.exec(text) ?? [];
  if (path !== undefined) {
    // As in etcd, `unixs://name:2380` is a file in the working directory, and its certificate is for that name.
    const host = /^([\w.-]+):\d+$/.exec(path)?.[1] ?? "localhost";
    return { secure: unixScheme === "unixs", host, port: 0, path };
  }
  // The WHATWG parser drops a port that is its scheme's default one; here 80 and 443 are ports like any other.
  const match = /^(https?):\/\/(\[[0-9A-Fa-f:.]+(?:%[^\]/]+)?\]|[^\s:/?#@[\]]+)(?::(\d{1,5}))?\/?$/.exec(text);
  const [, scheme, host = "", digits] = match ?? [];
  const port = digits === undefined ? DEFAULT_PEER_PORT : Number(digits);
  if (match === null || port > 65_535)
    throw new ConcordError(
      "CONCORD_CONFIGURATION_INVALID",
      `"${text}" is not a peer URL, expected "http://host:port", "https://host:port" or "unix:///path"`,
    );
  return { secure: scheme === "https", host: host.replace(/^\[|\]$/g, ""), port };
}

export function formatPeerUrl(address: PeerAddress): string {
  if (address.path !== undefined) return `${address.secure ? "unixs" : "unix"}://${address.path}`;
  const host = address.host.includes(":") ? `[${address.host}]` : address.host;
  return `${address.secure ? "https" : "http"}://${host}:${address.port}`;
}

/**
 * Returns the address to bind for a listen host. As in etcd, `localhost` is 127.0.0.1. Where it also resolves to ::1,
 * as in every pod, the server would otherwise listen only there and be unreachable at 127.0.0.1.
 *
 * Also as in etcd, either wildcard means every address of both families. Without a host, Node.js binds `::` for both,
 * or 0.0.0.0 where IPv6 is disabled.
 */
export function bindHost(host: string): string | undefined {
  if (host === "0.0.0.0" || host === "::") return undefined;
  return host === "localhost" ? "127.0.0.1" : host;
}

/** Describes why an address could not be bound. A conflict in IPv6 may be with another URL of the same member. */
export function bindFailure({ message, code, address }: Error & { code?: string; address?: string }): string {
  if (code !== "EADDRINUSE" || !isIPv6(address ?? "")) return message;
  return `${message}. A URL with 0.0.0.0 also listens on IPv6, so remove any other URL with its port, or choose a free port`;
}
