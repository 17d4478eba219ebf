import { BlockList, isIP } from "node:net";
import { invalidArgument } from "../../../common/errors.ts";
import { LOOKUPS, UnreachableError } from "./lookups.ts";

export interface AddressOptions {
  /** Private addresses, CIDR ranges and host names that the hub may call. `*.example.com` is any subdomain. */
  readonly allowAddresses?: readonly string[] | undefined;
  /** A hub that listens only on loopback may call loopback addresses. */
  readonly isOnLoopback: boolean;
}

export const PRIVATE_ADVICE = "has a private address. To allow it, add it to --allow-addresses";

const familyOf = (address: string): "ipv4" | "ipv6" => (isIP(address) === 4 ? "ipv4" : "ipv6");
export const hostOf = (text: string): string => text.toLowerCase().replace(/^\[(.*)\]$|\.$/, "$1");

export function listOf(ranges: readonly string[], flag = "--allow-addresses", or = ", or a host name"): BlockList {
  const list = new BlockList();
  for (const range of ranges) {
    const [, network = "", bits] = /^([^/]+)(?:\/(\d+))?$/.exec(range) ?? [];
    const maxBits = isIP(network) === 4 ? 32 : 128;
    if (isIP(network) === 0 || Number(bits) > maxBits)
      throw invalidArgument(`${flag} has "${range}", expected an address, a range like 10.0.0.0/8${or}`);
    list.addSubnet(network, Number(bits ?? maxBits), familyOf(network));
  }
  return list;
}

/** IANA's special-purpose ranges, and Azure's metadata service. */
const PRIVATE_IPV4 = [
  ...["0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "168.63.129.16/32", "169.254.0.0/16"],
  ...["172.16.0.0/12", "192.0.0.0/24", "192.168.0.0/16", "198.18.0.0/15", "224.0.0.0/3"],
];
const throughNat64 = (range: string): string => `64:ff9b::${range.replace(/\d+$/, (bits) => `${96 + Number(bits)}`)}`;
/** Teredo and 6to4 addresses are included because they can wrap any IPv4 address. */
const PRIVATE = listOf([...PRIVATE_IPV4, ...PRIVATE_IPV4.map(throughNat64), "2001::/32", "2002::/16"]);
const GLOBAL_IPV6 = listOf(["2000::/3", "64:ff9b::/96"]);
const LOOPBACK_RANGES = ["127.0.0.0/8", "::1"];
const LOOPBACK = listOf(LOOPBACK_RANGES);

export function isLoopback(hostname: string): boolean {
  const host = hostOf(hostname);
  return host === "localhost" || (isIP(host) !== 0 && LOOPBACK.check(host, familyOf(host)));
}

/** Keeps a URL in a setting or in a channel's response from reaching the hub's own network. */
export class AddressGuard {
  readonly #names: readonly string[];
  readonly #ranges: BlockList;

  constructor({ allowAddresses = [], isOnLoopback }: AddressOptions) {
    const entries = allowAddresses.map((entry) => hostOf(entry.trim())).filter((entry) => entry !== "");
    this.#names = entries.filter((entry) => /^(\*\.)?[\w.-]*[a-z][\w.-]*$/.test(entry));
    const ranges = entries.filter((entry) => !this.#names.includes(entry));
    this.#ranges = listOf(isOnLoopback ? [...ranges, ...LOOPBACK_RANGES] : ranges);
  }

  /** Checks a host as far as that is possible without DNS. `resolve` checks the addresses of a name. */
  allows(hostname: string): boolean {
    const host = hostOf(hostname);
    if (host === "localhost") return this.allowsName(host) || this.allows("127.0.0.1") || this.allows("::1");
    if (isIP(host) === 0) return true;
    const family = familyOf(host);
    if (this.#ranges.check(host, family)) return true;
    return !PRIVATE.check(host, family) && (family === "ipv4" || GLOBAL_IPV6.check(host, family));
  }

  /** Returns whether a host may be called whatever its addresses are. */
  allowsName(host: string): boolean {
    return this.#names.some((name) => (name.startsWith("*.") ? host.endsWith(name.slice(1)) : host === name));
  }

  /**
   * Returns the allowed addresses of a host. The hub connects to exactly the addresses that were checked, so a DNS
   * record that changes cannot bypass the check.
   */
  async resolve(host: string): Promise<string[]> {
    const found = await LOOKUPS.addressesOf(host);
    const allowed = this.allowsName(host) ? found : found.filter((address) => this.allows(address));
    if (allowed.length === 0) throw new UnreachableError(PRIVATE_ADVICE);
    return allowed;
  }
}
