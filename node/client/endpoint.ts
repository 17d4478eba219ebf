import { ConcordError } from "../contract/errors.ts";

/** Where members listen for clients unless they are told otherwise; as etcd. */
const PORT_DEFAULT = 2379;

/**
 * The URL of a member from what people write: `https://host:2379`, as etcdctl takes it, `host:2379`, or `unix:///path` for a
 * socket on this machine.
 *
 * @param secure - whether one without a scheme is https: there are certificates for it.
 * @throws ConcordError `CONCORD_INVALID_ARGUMENT`
 */
export function baseUrl(address: string | URL, secure = false): string {
  const text = typeof address === "string" ? address.trim() : address instanceof URL ? address.href : "";
  if (/^unix:\/\/\/[^?#]+$/.test(text)) return text;
  const url = URL.parse(text.includes("://") ? text : `${secure ? "https" : "http"}://${withPort(text)}`);
  if (url !== null && ["http:", "https:"].includes(url.protocol) && url.pathname === "/" && url.search === "")
    return url.origin;
  // Without its brackets, nobody can tell an address of IPv6 from its port.
  const hint = /^[\da-f]*:[\da-f:.]*:[\da-f:.]*$/i.test(text) ? ", or like [::1]:2379" : "";
  const displayed = typeof address === "string" ? `"${address}"` : String(address);
  throw new ConcordError("CONCORD_INVALID_ARGUMENT", `${displayed} is not an address like https://host:2379${hint}`);
}

/** Of a URL as `baseUrl` gives it: the socket in the file system, if it names one. */
export const socketPathOf = (url: string): string | undefined => /^unix:\/\/(.*)$/.exec(url)?.[1];

/** A URL has the port of its scheme; a host alone has that of a member. */
function withPort(text: string): string {
  const [, host, port = `:${PORT_DEFAULT}`] = /^(\[[^\]]+\]|[^:/]+)(:\d+)?\/?$/.exec(text) ?? [];
  return host === undefined ? text : `${host}${port}`;
}
