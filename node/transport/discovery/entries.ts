import { isIP, isIPv4, isIPv6 } from "node:net";
import { invalidConfiguration } from "../../../common/errors.ts";
import { DEFAULT_PEER_PORT } from "../tcp/address.ts";

/** One source of replicas in `join`. */
export interface JoinEntry {
  readonly type: "seed" | "dns" | "srv" | "multicast";
  /** A name, an unbracketed address, or a multicast group. */
  readonly host: string;
  /** The peer port, or the UDP port of a multicast group. SRV records have their own ports. */
  readonly port: number;
}

/** In the local scope of RFC 2365. */
const DEFAULT_GROUP = "239.255.23.80";

const TYPES: ReadonlyMap<string, JoinEntry["type"]> = new Map([
  ["https", "seed"],
  ["dns", "dns"],
  ["srv", "srv"],
  ["multicast", "multicast"],
]);
const FORMS = 'expected "host:port", "dns://name:port", "srv://name" or "multicast://"';

/** @throws ConcordError `CONCORD_CONFIGURATION_INVALID` */
export function parseJoinEntry(text: string): JoinEntry {
  const invalid = (why: string): Error => invalidConfiguration(`Cannot join ${JSON.stringify(text)}: ${why}`);
  const [, scheme = "https", rest = ""] = /^(?:([a-z+]+):\/\/)?(.*?)\/?$/s.exec(text.trim()) ?? [];
  const type = TYPES.get(scheme);
  if (scheme === "http") throw invalid('replicas meet over TLS, so remove "http://"');
  if (type === undefined) throw invalid(FORMS);
  if (rest.includes(",")) throw invalid("give each address as an entry of its own");
  if (isIPv6(rest)) throw invalid('put an IPv6 address in brackets, as in "[fd00::1]:2380"');
  const match = /^(?:\[([^\]]+)\]|([\w.-]*))(?::(\d+))?$/.exec(rest);
  const [, bracketed, name, digits] = match ?? [];
  const host = bracketed ?? (name === "" && type === "multicast" ? DEFAULT_GROUP : (name ?? ""));
  if (host === "" || (bracketed !== undefined && !isIPv6(bracketed))) throw invalid(FORMS);
  const port = digits === undefined ? DEFAULT_PEER_PORT : Number(digits);
  if (port < 1 || port > 65_535) throw invalid("the port must be between 1 and 65535");
  if (isWildcard(host)) throw invalid("this is an address to listen on, so give the address of a replica instead");
  if (/^[\d.]+$/.test(host) && isIP(host) === 0) throw invalid(FORMS);
  if (type === "srv" && digits !== undefined) throw invalid("SRV records contain the ports, so remove the port");
  if (type === "multicast" && !(isIPv4(host) && /^2(2[4-9]|3\d)\./.test(host)))
    throw invalid(`the group must be an IPv4 multicast address, such as ${DEFAULT_GROUP}`);
  return { type, host, port };
}

/**
 * Returns the URL to listen on if none is configured: the entries' port, on all interfaces. Multicast announces the
 * port, so any free one will do.
 *
 * @throws ConcordError `CONCORD_CONFIGURATION_INVALID` for an invalid entry, or entries with different ports.
 */
export function defaultListenUrl(join: readonly string[]): string {
  const entries = join.map(parseJoinEntry);
  const ports = [...new Set(entries.filter(({ type }) => type === "seed" || type === "dns").map(({ port }) => port))];
  if (ports.length > 1)
    throw invalidConfiguration(
      `The entries of join have different ports (${ports.join(", ")}), so this replica cannot tell which is its own. ` +
        `Set listenPeerUrls or --listen-peer-urls, such as "https://0.0.0.0:${ports[0]}"`,
    );
  return `https://[::]:${ports[0] ?? (entries.some(({ type }) => type === "srv") ? DEFAULT_PEER_PORT : 0)}`;
}

/** Whether a host stands for all interfaces. */
export function isWildcard(host: string): boolean {
  return host === "0.0.0.0" || host === "::";
}
