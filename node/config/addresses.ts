import { invalidConfiguration } from "../../common/errors.ts";
import type { Settings } from "./schema.ts";
import { BadValue, isOfThisMachine, listenAddress, parseSetting } from "./values.ts";

export interface InitialMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** `a=http://h1:2380,b=http://h2:2380`; a name with several URLs is repeated. */
export function parseInitialCluster(text: string): readonly InitialMember[] {
  const byName = new Map<string, string[]>();
  const seen = new Set<string>();
  for (const pair of text.split(",").filter((each) => each.trim() !== "")) {
    const separator = pair.indexOf("=");
    const name = pair.slice(0, Math.max(separator, 0)).trim();
    const peerUrl = peerUrlOf(pair.slice(separator + 1));
    if (name === "" || peerUrl === "") {
      throw invalidConfiguration(`--initial-cluster contains "${pair}", expected name=url like a=https://host:2380`);
    }
    if (seen.has(peerUrl)) throw invalidConfiguration(`--initial-cluster contains ${peerUrl} twice`);
    seen.add(peerUrl);
    byName.getOrInsert(name, []).push(peerUrl);
  }
  return [...byName].map(([name, peerUrls]) => ({ name, peerUrls }));
}

/** Returns the URL in the form that `--initial-advertise-peer-urls` gives it, or "" if it is invalid. */
function peerUrlOf(text: string): string {
  try {
    const [peerUrl = ""] = parseSetting("initialAdvertisePeerUrls", [text]) as readonly string[];
    return peerUrl;
  } catch (error) {
    if (error instanceof BadValue) return "";
    throw error;
  }
}

/** Normalizes a list of URLs to a string for comparison. */
export function sameAddresses(urls: readonly string[]): string {
  const resolved = urls.map((each) => each.replace("://localhost:", "://127.0.0.1:"));
  return resolved.sort().join(",");
}

export const isEveryAddress = (each: string): boolean => ["0.0.0.0", "::"].includes(listenAddress(each).host);

/** A member that listens on all addresses advertises its host name. */
export function advertisedToClients({ advertiseClientUrls, listenClientUrls }: Settings, hostname: string): string[] {
  if (advertiseClientUrls.length > 0) return [...advertiseClientUrls];
  const forOthers = listenClientUrls.filter((each) => !isOfThisMachine(listenAddress(each)));
  if (forOthers.length === 0) return [...listenClientUrls];
  return [...new Set(forOthers.map((each) => (isEveryAddress(each) ? withHost(each, hostname) : each)))];
}

/** Returns the endpoint for local use. With TLS that is the advertised name, which the certificate is issued for. */
export function localEndpoint(settings: Pick<Settings, "listenClientUrls" | "advertiseClientUrls">): string {
  const plain = settings.listenClientUrls.find((each) => each.startsWith("http:"));
  if (plain === undefined) return settings.advertiseClientUrls[0] ?? "";
  return isEveryAddress(plain) ? withHost(plain, "127.0.0.1") : plain;
}

/** Returns the console's URL, or undefined if it is disabled or reachable only through Unix sockets. */
export function consoleUrl(
  settings: Pick<Settings, "enableConsole" | "listenClientUrls" | "advertiseClientUrls">,
): string | undefined {
  const endpoint = localEndpoint(settings);
  return settings.enableConsole && endpoint.startsWith("http") ? `${endpoint}/console/` : undefined;
}

function withHost(listenUrl: string, host: string): string {
  const { secure, port } = listenAddress(listenUrl);
  return `${secure ? "https" : "http"}://${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/**
 * A member that listens on all addresses advertises its URL from `--initial-cluster` or, as in etcd, an address of its
 * machine.
 */
export function advertisedToPeers(
  settings: Settings,
  ownAddress: () => string | undefined,
  warnings: string[],
): string[] {
  const { name, initialAdvertisePeerUrls, initialCluster, listenPeerUrls } = settings;
  if (initialAdvertisePeerUrls.length > 0) return [...initialAdvertisePeerUrls];
  const every = listenPeerUrls.find(isEveryAddress);
  if (every === undefined) return [...listenPeerUrls];
  const listed =
    initialCluster === "" ? undefined : parseInitialCluster(initialCluster).find((each) => each.name === name);
  if (listed !== undefined) return [...listed.peerUrls];
  const host = ownAddress();
  if (host === undefined) {
    throw invalidConfiguration(
      `--initial-advertise-peer-urls is required because the member listens on ${every}. Set it to an address that other members can reach`,
    );
  }
  const own = withHost(every, host);
  warnings.push(`--initial-advertise-peer-urls is not set, so this member advertises ${own}`);
  return [own];
}

/** Warns about non-local plaintext addresses that are configured alongside TLS addresses. */
export function plainAddresses(settings: Settings, side: "client" | "peer"): string[] {
  const flag = side === "client" ? "listen-client-urls" : "listen-peer-urls";
  const urls = side === "client" ? settings.listenClientUrls : settings.listenPeerUrls;
  const addresses = urls.map((each) => ({ each, ...listenAddress(each) }));
  if (!addresses.some(({ secure }) => secure)) return [];
  return addresses
    .filter((address) => !address.secure && !isOfThisMachine(address))
    .map(({ each }) => `--${flag} contains ${each}, which is not encrypted and requires no certificate`);
}
