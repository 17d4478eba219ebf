import { lookup, type LookupAddress, Resolver, SERVFAIL } from "node:dns";
import { readFile } from "node:fs";
import { isIP } from "node:net";

/**
 * Resolves peer names without caching. It uses c-ares, which waits on sockets, because `getaddrinfo` blocks a thread of
 * the pool that also syncs the log for as long as a name server is unresponsive. c-ares queries ignore /etc/hosts and
 * the search list, so both are applied here; names like `c-m1-0.c-peers.ns.svc` depend on the search list.
 */
export class NameResolver {
  readonly #files: { readonly hosts: string; readonly resolv: string };
  readonly #servers: readonly string[] | undefined;
  #lookupRuns = false;

  /**
   * @param options.files Alternative paths for /etc/hosts and /etc/resolv.conf.
   * @param options.servers Name servers to query instead of the system's.
   */
  constructor(
    options: {
      readonly files?: { readonly hosts: string; readonly resolv: string };
      readonly servers?: readonly string[];
    } = {},
  ) {
    this.#files = options.files ?? { hosts: "/etc/hosts", resolv: "/etc/resolv.conf" };
    this.#servers = options.servers;
  }

  /** Addresses of a host, at least one, in the order in which they should be tried. */
  resolve(host: string, done: (error: Error | undefined, addresses: readonly LookupAddress[]) => void): void {
    const family = isIP(host.split("%", 1)[0] ?? "");
    if (family !== 0) {
      done(undefined, [{ address: host, family }]);
      return;
    }
    if (/^(.+\.)?localhost\.?$/i.test(host)) {
      done(undefined, LOOPBACK);
      return;
    }
    readText(this.#files.hosts, (hosts) => {
      const listed = hostsAddresses(hosts, host);
      if (listed.length > 0) {
        done(undefined, listed);
        return;
      }
      readText(this.#files.resolv, (resolv) => {
        const candidates = candidateNames(host, parseResolvConf(resolv));
        const resolver = this.#resolver();
        const query: Query<LookupAddress> = (name, found) => queryBoth(resolver, name, found);
        search(candidates, query, (error, addresses) => {
          if (addresses.length > 0) done(undefined, addresses);
          else this.#lastResort(host, error, done);
        });
      });
    });
  }

  /** Resolves a name's SRV records (RFC 2782) to at least one target, sorted by host. */
  resolveService(name: string, done: (error: Error | undefined, targets: readonly ServiceTarget[]) => void): void {
    readText(this.#files.resolv, (resolv) => {
      const resolver = this.#resolver();
      const query: Query<ServiceTarget> = (candidate, found) =>
        resolver.resolveSrv(candidate, (failure, records) =>
          found(failure ?? new Error(`The service ${name} was not found`), failure === null ? targetsOf(records) : []),
        );
      search(candidateNames(name, parseResolvConf(resolv)), query, (error, targets) =>
        done(targets.length > 0 ? undefined : error, targets),
      );
    });
  }

  #resolver(): Resolver {
    const resolver = new Resolver({ timeout: QUERY_TIMEOUT_MS, tries: QUERY_TRIES });
    if (this.#servers !== undefined) resolver.setServers(this.#servers);
    return resolver;
  }

  /**
   * Falls back to `getaddrinfo` for names from other sources (mDNS, NIS). It blocks a pool thread, so it runs one
   * lookup at a time, and never when the name servers are unresponsive or were chosen by the caller.
   */
  #lastResort(
    host: string,
    error: DnsError,
    done: (error: Error | undefined, addresses: readonly LookupAddress[]) => void,
  ): void {
    if (this.#lookupRuns || this.#servers !== undefined || !isUnknownName(error)) {
      done(error, []);
      return;
    }
    this.#lookupRuns = true;
    lookup(host, { all: true }, (failure, addresses) => {
      this.#lookupRuns = false;
      if (failure === null && addresses.length > 0) done(undefined, addresses);
      else done(error, []);
    });
  }
}

const QUERY_TIMEOUT_MS = 1000;
const QUERY_TRIES = 2;
const LOOPBACK: readonly LookupAddress[] = [
  { address: "127.0.0.1", family: 4 },
  { address: "::1", family: 6 },
];
const NAME_UNKNOWN: ReadonlySet<string> = new Set(["ENOTFOUND", "ENODATA"]);

/** Whether a lookup failed because the name has no records, and not because the name servers failed. */
export function isUnknownName(error: DnsError): boolean {
  return NAME_UNKNOWN.has(error.code ?? "");
}

/** Where one member of a service listens. */
export interface ServiceTarget {
  readonly host: string;
  readonly port: number;
}

function targetsOf(records: readonly { readonly name: string; readonly port: number }[]): readonly ServiceTarget[] {
  const targets = records.map(({ name, port }) => ({ host: name.replace(/\.$/, ""), port }));
  return targets.sort((left, right) => (left.host < right.host ? -1 : 1));
}

type DnsError = Error & { readonly code?: string | undefined };

/** The settings of /etc/resolv.conf that decide which names are queried (resolv.conf(5)). */
export interface ResolvConf {
  readonly search: readonly string[];
  /** `ndots`: a name with at least this many dots is tried as given before the search list. */
  readonly dots: number;
}

export function parseResolvConf(text: string): ResolvConf {
  let search: readonly string[] = [];
  let dots = 1;
  for (const line of text.split("\n")) {
    const [keyword, ...values] = line
      .replace(/[#;].*$/, "")
      .trim()
      .split(/\s+/);
    // The last such line wins.
    if (keyword === "search" || keyword === "domain") search = values;
    if (keyword === "options")
      for (const value of values) {
        const match = /^ndots:(\d+)$/.exec(value);
        if (match !== null) dots = Math.min(Number(match[1]), 15);
      }
  }
  return { search, dots };
}

/** The absolute names that `host` may stand for, in order. */
export function candidateNames(host: string, configuration: ResolvConf): readonly string[] {
  if (host.endsWith(".")) return [host.slice(0, -1)];
  const searched = configuration.search.map((domain) => `${host}.${domain.replace(/\.$/, "")}`.replace(/\.$/, ""));
  const isLong = host.split(".").length - 1 >= configuration.dots;
  return [...new Set(isLong ? [host, ...searched] : [...searched, host])];
}

/** Addresses that a hosts file gives a name, in the order of its lines. */
export function hostsAddresses(text: string, host: string): readonly LookupAddress[] {
  const requested = host.toLowerCase().replace(/\.$/, "");
  const found: LookupAddress[] = [];
  for (const line of text.split("\n")) {
    const [address = "", ...names] = line.replace(/#.*$/, "").trim().split(/\s+/);
    if (isIP(address) !== 0 && names.some((name) => name.toLowerCase() === requested))
      found.push({ address, family: isIP(address) });
  }
  return found;
}

/** Receives the records of a name. The error says why there are none, and has no meaning otherwise. */
type Found<T> = (error: DnsError, records: readonly T[]) => void;
type Query<T> = (name: string, found: Found<T>) => void;

/**
 * Queries the names in order until one has records. As in glibc, the search continues after SERVFAIL, which concerns
 * one domain, and stops when the name servers do not respond. If nothing is found, SERVFAIL is the error.
 */
function search<T>(names: readonly string[], query: Query<T>, done: Found<T>): void {
  const next = (at: number, error: DnsError): void => {
    const name = names[at];
    if (name === undefined) done(error, []);
    else
      query(name, (failure, records) => {
        const mayContinue = failure.code === undefined || failure.code === SERVFAIL || isUnknownName(failure);
        if (records.length > 0 || !mayContinue) done(failure, records);
        else next(at + 1, error.code === SERVFAIL ? error : failure);
      });
  };
  next(0, new Error("No candidate names"));
}

function queryBoth(resolver: Resolver, name: string, done: Found<LookupAddress>): void {
  const addresses: LookupAddress[][] = [[], []];
  let waiting = 2;
  let failure: DnsError = new Error("No address");
  const take =
    (family: 4 | 6) =>
    (error: DnsError | null, found: readonly string[] | undefined): void => {
      // Prefer any error over "no such name", which is less informative.
      if (error !== null && (failure.code === undefined || NAME_UNKNOWN.has(failure.code))) failure = error;
      addresses[family === 4 ? 0 : 1] = (found ?? []).map((address) => ({ address, family }));
      waiting -= 1;
      if (waiting === 0) done(failure, addresses.flat());
    };
  resolver.resolve4(name, take(4));
  resolver.resolve6(name, take(6));
}

/** Reads a file, treating an unreadable one as empty: a system without the file has no such names. */
function readText(path: string, done: (text: string) => void): void {
  readFile(path, "utf8", (error, text) => done(error === null ? text : ""));
}
