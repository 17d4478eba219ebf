import { isIP, type Socket } from "node:net";
import { NO_CHALLENGE_HEADER } from "../../../common/rejections.ts";
import { ConcordError } from "../../../common/errors.ts";
import { CONSOLE_USER_AGENT } from "../../contract/user-agents.ts";
import type { Configuration } from "../../config/configuration.ts";
import { listenAddress, type Origin, originOf, originText } from "../../config/values.ts";
import type { ConnectionInfo } from "../../service/principal.ts";
import { connectionInfo } from "../connection.ts";
import type { HttpRequest } from "./messages.ts";

/** Request properties that identify the originating web page, if any. */
export interface PageInfo {
  /** The `Host` header; empty if it is missing or repeated. */
  readonly host: string;
  /** The `Origin` header. Browsers omit it for same-origin reads. */
  readonly origin: string | undefined;
  /** Whether the request came from this machine, without TLS. */
  readonly local: boolean;
}

export type OwnPagesConfiguration = Pick<Configuration, "advertiseClientUrls" | "consoleOrigins">;

/** Matches the Host header of a request that addresses this machine. */
const THIS_MACHINE = /^(?:localhost|127\.0\.0\.1|\[::1\])\.?(?::\d{1,5})?$/i;
/** Names under these suffixes are assigned by the network's administrator, never to outsiders. */
const PRIVATE_ENDINGS = [".localhost", ".local", ".internal", ".svc"];

/**
 * Decides which web pages may use this member. A browser connects to this machine, and presents its certificates, for
 * any page that its user opens, so a page could otherwise use DNS rebinding to read and write every key.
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
   * @param pages - `none` for an API that no page may use
   * @throws ConcordError `CONCORD_PERMISSION_DENIED`, with advice on how to allow the request.
   */
  check(request: HttpRequest, pages: "own" | "none" = "own"): void {
    const { origin } = request.headers;
    const { local } = infoOf(request.socket);
    // Most requests come from a program on another machine, which may use any host name.
    if (origin === undefined && !local) return;
    const rejection =
      origin !== undefined && pages === "none"
        ? "Web pages may not use etcd's JSON gateway. Use the REST API under /api/v1/"
        : this.rejection({ host: hostOf(request), origin, local });
    if (rejection !== undefined) throw new ConcordError("CONCORD_PERMISSION_DENIED", rejection);
  }

  /** Whether the operator has allowed this origin by name. */
  isListed(origin: string): boolean {
    const page = originOf(origin);
    return page !== undefined && this.#origins.has(originText(page));
  }

  /** Why a request is rejected; undefined if it is allowed. */
  rejection({ host, origin, local }: PageInfo): string | undefined {
    if (origin === undefined) {
      if (!local || THIS_MACHINE.test(host)) return undefined;
      const requested = originOf(`http://${host}`);
      if (requested !== undefined && this.#isKnown(requested.name)) return undefined;
      return requested === undefined
        ? "The request must have exactly one Host header that names this machine"
        : forbiddenOriginText(requested);
    }
    const page = originOf(origin);
    if (page === undefined)
      return "A web page with an opaque origin may not use this member; serve the page over HTTP or HTTPS";
    if (this.isListed(origin)) return undefined;
    // An omitted port defaults by the page's scheme, because a proxy in between may terminate TLS.
    const target = originOf(`${page.secure ? "https" : "http"}://${host}`);
    const isOwn = target !== undefined && originText(target) === originText(page);
    // For an HTTPS page, the browser has verified the name against a certificate.
    return isOwn && (page.secure || this.#isKnown(page.name)) ? undefined : forbiddenOriginText(page);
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
 * Describes the sender of an HTTP request. Local privileges are for programs on this machine that address it directly,
 * not for requests that a local proxy forwards.
 */
export function requestInfo(request: HttpRequest, door?: ConnectionInfo["door"]): ConnectionInfo {
  const { address, local, secure, certificate, state } = infoOf(request.socket);
  const { headers } = request;
  // A page cannot set its User-Agent, so the console is recognized by a header that only it sends.
  const userAgent = headers[NO_CHALLENGE_HEADER] === undefined ? headers["user-agent"] : CONSOLE_USER_AGENT;
  return { door, address, local: local && isForThisMachine(request), secure, certificate, state, userAgent };
}

const infoBySocket = new WeakMap<Socket, ConnectionInfo>();

/** Cached, because these do not change once a connection has sent a request. */
function infoOf(socket: Socket): ConnectionInfo {
  return infoBySocket.getOrInsertComputed(socket, connectionInfo);
}

function isForThisMachine(request: HttpRequest): boolean {
  const { forwarded, "x-forwarded-for": forwardedFor } = request.headers;
  return (forwarded ?? forwardedFor) === undefined && THIS_MACHINE.test(hostOf(request));
}

/** Ignores a repeated Host header: Node.js keeps the first, but a proxy may have used another. */
function hostOf({ headers, rawHeaders }: HttpRequest): string {
  let hosts = 0;
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = rawHeaders[at] as string;
    if (name.length === 4 && name.toLowerCase() === "host") hosts += 1;
  }
  return hosts === 1 ? (headers.host ?? "") : "";
}

function forbiddenOriginText(origin: Origin): string {
  return `${originText(origin)} may not use this member. To allow it, add it to --console-origins`;
}

const nameOf = (host: string): string => host.toLowerCase().replace(/\.$/, "");
