import { isIP, type Socket } from "node:net";
import { NO_CHALLENGE_HEADER } from "../../contract/console.ts";
import { ConcordError } from "../../contract/errors.ts";
import { CONSOLE_USER_AGENT } from "../../contract/user-agents.ts";
import type { Configuration } from "../../config/configuration.ts";
import { listenAddress, type Origin, originOf, originText } from "../../config/values.ts";
import type { ConnectionFacts } from "../../service/principal.ts";
import { connectionFacts } from "../connection.ts";
import type { HttpRequest } from "./messages.ts";

/** What a request says of the page behind it, if there is one. */
export interface PageFacts {
  /** The header `Host`; empty when there is none, or more than one. */
  readonly host: string;
  /** The header `Origin`. Browsers leave it out when a page reads from the host that it came from. */
  readonly origin: string | undefined;
  /** It came from this machine, without TLS. */
  readonly local: boolean;
}

export type OwnPagesConfiguration = Pick<Configuration, "advertiseClientUrls" | "consoleOrigins">;

/** Matches the Host header of a request that addresses this machine. */
const THIS_MACHINE = /^(?:localhost|127\.0\.0\.1|\[::1\])\.?(?::\d{1,5})?$/i;
/** Names under these suffixes are assigned by the network's administrator, never to outsiders. */
const PRIVATE_ENDINGS = [".localhost", ".local", ".internal", ".svc"];

/**
 * Tells the pages that may use this member from all others. A browser connects to this machine, and shows its certificates,
 * for any page that its user opens: one whose name was made to point here would read and write every key.
 */
export class OwnPages {
  readonly #origins: ReadonlySet<string>;
  readonly #names: ReadonlySet<string>;

  constructor({ advertiseClientUrls, consoleOrigins }: OwnPagesConfiguration) {
    const advertised = advertiseClientUrls.map((url) => nameOf(listenAddress(url).host));
    const origins = consoleOrigins.map((each) => originOf(each)).filter((each) => each !== undefined);
    this.#origins = new Set(origins.map(originText));
    this.#names = new Set([...advertised, ...origins.map(({ name }) => name)]);
  }

  /**
   * @param pages - `none`: for a door that no page may use.
   * @throws ConcordError `CONCORD_PERMISSION_DENIED`, with what would allow it.
   */
  check(request: HttpRequest, pages: "own" | "none" = "own"): void {
    const { origin } = request.headers;
    const { local } = factsOf(request.socket);
    // Most requests: a program on another machine, which may call this one what it likes.
    if (origin === undefined && !local) return;
    const refusal =
      origin !== undefined && pages === "none"
        ? "Web pages may not use etcd's JSON gateway. The REST API under /api/v1/ is open to them"
        : this.refusal({ host: hostOf(request), origin, local });
    if (refusal !== undefined) throw new ConcordError("CONCORD_PERMISSION_DENIED", refusal);
  }

  /** Whether the operator has allowed this origin by name. */
  isListed(origin: string): boolean {
    const page = originOf(origin);
    return page !== undefined && this.#origins.has(originText(page));
  }

  /** Why a request is rejected; undefined if it is allowed. */
  refusal({ host, origin, local }: PageFacts): string | undefined {
    if (origin === undefined) {
      if (!local || THIS_MACHINE.test(host)) return undefined;
      const asked = originOf(`http://${host}`);
      if (asked !== undefined && this.#isKnown(asked.name)) return undefined;
      return asked === undefined ? "Expected one header Host with the name of this machine" : stranger(asked);
    }
    const page = originOf(origin);
    if (page === undefined) return "A web page without an address of its own may not use this member";
    if (this.isListed(origin)) return undefined;
    // A port that is left out is that of the page: between it and this member may be a proxy that ends TLS.
    const asked = originOf(`${page.secure ? "https" : "http"}://${host}`);
    const isOwn = asked !== undefined && originText(asked) === originText(page);
    // The browser has compared the name of a secure page with a certificate.
    return isOwn && (page.secure || this.#isKnown(page.name)) ? undefined : stranger(page);
  }

  /** Whether a name is one that nobody on the internet can claim. */
  #isKnown(name: string): boolean {
    return (
      !name.includes(".") ||
      isIP(name.replace(/^\[|\]$/g, "")) > 0 ||
      PRIVATE_ENDINGS.some((ending) => name.endsWith(ending)) ||
      this.#names.has(name)
    );
  }
}

/**
 * Who sends an HTTP request. The rights of this machine are for programs on it that mean it: not for what a proxy
 * next to this member passes on.
 */
export function requestFacts(request: HttpRequest, door?: ConnectionFacts["door"]): ConnectionFacts {
  const { address, local, secure, certificate, place } = factsOf(request.socket);
  const { headers } = request;
  // A page cannot set its User-Agent, so the console is recognized by a header that only it sends.
  const userAgent = headers[NO_CHALLENGE_HEADER] === undefined ? headers["user-agent"] : CONSOLE_USER_AGENT;
  return { door, address, local: local && isForThisMachine(request), secure, certificate, place, userAgent };
}

const factsBySocket = new WeakMap<Socket, ConnectionFacts>();

/** They do not change once a connection has sent a request. */
function factsOf(socket: Socket): ConnectionFacts {
  let facts = factsBySocket.get(socket);
  if (facts === undefined) factsBySocket.set(socket, (facts = connectionFacts(socket)));
  return facts;
}

function isForThisMachine(request: HttpRequest): boolean {
  const { forwarded, "x-forwarded-for": forwardedFor } = request.headers;
  return (forwarded ?? forwardedFor) === undefined && THIS_MACHINE.test(hostOf(request));
}

/** Node keeps the first of several, and a proxy may have looked at another. */
function hostOf({ headers, rawHeaders }: HttpRequest): string {
  let hosts = 0;
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = rawHeaders[at] as string;
    if (name.length === 4 && name.toLowerCase() === "host") hosts += 1;
  }
  return hosts === 1 ? (headers.host ?? "") : "";
}

function stranger(origin: Origin): string {
  return `${originText(origin)} may not use this member. To allow it, add it to --console-origins`;
}

const nameOf = (host: string): string => host.toLowerCase().replace(/\.$/, "");
