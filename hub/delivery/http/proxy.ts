import { unescape } from "node:querystring";
import { invalidConfiguration } from "../../../common/errors.ts";
import { matchesNoProxy } from "../../../common/text/no-proxy.ts";
import { isLoopback } from "./addresses.ts";

export interface ProxyOptions {
  /** The URL of an HTTP proxy for all calls. */
  readonly proxy?: string | undefined;
  /** The value of `NO_PROXY`. */
  readonly noProxy?: string | undefined;
}

export interface Proxy {
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly noProxy: string;
}

/** Validates the proxy's URL. The error omits it, because it may contain a password. */
export function proxyOf({ proxy = "", noProxy = "" }: ProxyOptions): Proxy | undefined {
  if (proxy === "") return undefined;
  const url = URL.parse(proxy.includes("://") ? proxy : `http://${proxy}`);
  if (url === null || !/^https?:$/.test(url.protocol) || url.pathname + url.search + url.hash !== "/")
    throw invalidConfiguration(
      "--proxy is not the URL of an HTTP proxy, expected one like http://proxy:3128. Percent-encode a password in it",
    );
  const credentials = basicCredentialsOf(url);
  return { url, headers: credentials === undefined ? {} : { "proxy-authorization": credentials }, noProxy };
}

/**
 * Returns whether a connection goes through the proxy. Loopback means the hub's machine, so it is never left to a proxy
 * on another one.
 *
 * @param host - the origin's name, or one of its addresses
 */
export const usesProxy = ({ url, noProxy }: Proxy, origin: URL, host: string): boolean =>
  !matchesNoProxy(origin, noProxy) && (!isLoopback(host) || isLoopback(url.hostname));

export function basicCredentialsOf({ username, password }: URL): string | undefined {
  if (username === "" && password === "") return undefined;
  return `Basic ${Buffer.from(unescape(`${username}:${password}`)).toString("base64")}`;
}
