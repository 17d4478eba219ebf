/** Outbound HTTPS that follows `HTTPS_PROXY` and `NO_PROXY`, as curl does. */
import { Agent, type AgentOptions } from "node:https";
import { ConcordError } from "../contract/errors.ts";
import { variable } from "../text/file-text.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Returns the configured proxy. Show only its `host`, because the URL may contain a password.
 *
 * @throws ConcordError `CONCORD_USAGE`
 */
export function proxyOf(env: Environment): URL | undefined {
  const text = variable(env, "https_proxy", "HTTPS_PROXY");
  if (text === undefined) return undefined;
  // Node.js would silently ignore a proxy without a scheme.
  const url = URL.parse(text.includes("://") ? text : `http://${text}`);
  if (url?.protocol === "http:" || url?.protocol === "https:") return url;
  throw new ConcordError("CONCORD_USAGE", "HTTPS_PROXY is not an HTTP proxy. Set it to a URL like http://proxy:3128");
}

/** @throws ConcordError `CONCORD_USAGE` */
export function proxyAgent(env: Environment, options: AgentOptions = {}): Agent {
  const proxyEnv = { HTTPS_PROXY: proxyOf(env)?.href, NO_PROXY: variable(env, "no_proxy", "NO_PROXY") };
  return new Agent({ ...options, proxyEnv });
}
