import type { Cluster } from "@kubernetes/client-node";
import { variable } from "../../common/text/file-text.ts";
import { matchesNoProxy } from "../../common/text/no-proxy.ts";

/** kubectl never sends these to a proxy from the environment. */
const LOOPBACK = "localhost,127.0.0.0/8,::1";

/**
 * The proxy that kubectl uses for a cluster: its `proxy-url`, or else the one in the environment.
 *
 * @throws TypeError for a proxy that cannot be used
 */
export function proxyFor({ server, proxyUrl = "" }: Cluster, env: NodeJS.ProcessEnv): string | undefined {
  if (proxyUrl !== "") return validProxy(proxyUrl, "proxy-url");
  const url = new URL(server);
  if (matchesNoProxy(url, `${LOOPBACK},${variable(env, "NO_PROXY", "no_proxy") ?? ""}`)) return undefined;
  const name = url.protocol === "https:" ? "HTTPS_PROXY" : "HTTP_PROXY";
  const proxy = variable(env, name, name.toLowerCase());
  return proxy === undefined ? undefined : validProxy(proxy, name);
}

/** Validates and normalizes the URL of a proxy. The error omits the value, which may contain a password. */
function validProxy(text: string, setting: string): string {
  const url = URL.parse(text.includes("://") ? text : `http://${text}`);
  if (url === null || !/^(https?|socks5h?):$/.test(url.protocol))
    throw new TypeError(`${setting} is not an HTTP or SOCKS5 proxy. Set it to a URL like http://proxy:3128`);
  // In kubectl the proxy always resolves the server's name, which may be private to the network behind it.
  return url.href.replace(/^socks5:/, "socks5h:");
}
