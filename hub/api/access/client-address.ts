import type { IncomingMessage } from "node:http";
import { type BlockList, isIP, isIPv6 } from "node:net";

/**
 * Returns the address of a request's client. Each proxy appends its peer to `X-Forwarded-For`, and a client can send
 * anything in it, so the header is read from its end, and only as far as trusted proxies have written it.
 */
export function clientAddress({ socket, headers }: IncomingMessage, proxies?: BlockList): string | undefined {
  let address = socket.remoteAddress;
  if (proxies === undefined || address === undefined) return address;
  for (const entry of String(headers["x-forwarded-for"]).split(",").reverse()) {
    // Some proxies add the port.
    const peer = entry.trim().replace(/^\[(.+)\](?::\d+)?$|^([\d.]+):\d+$/, "$1$2");
    if (isIP(peer) === 0 || !proxies.check(address, isIPv6(address) ? "ipv6" : "ipv4")) break;
    address = peer;
  }
  return address;
}

/** Returns an IPv4 address as it is, and the /64 network of an IPv6 address, all of which one client can use. */
export function networkOf(address: string): string {
  if (!isIPv6(address) || address.includes(".")) return address.replace(/^.*:/, "");
  const [head = [], tail = []] = address.split("::").map((part) => part.split(":").filter(Boolean));
  return [...head, ...Array<string>(8 - head.length - tail.length).fill("0"), ...tail].slice(0, 4).join(":");
}
