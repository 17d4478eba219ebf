import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";
import { connect as connectWithFetch } from "../../../hub/client/browser.ts";
import { connect as connectWithNode, type ConnectOptions, type Hub } from "../../../hub/client/index.ts";
import { FaultProxy } from "../../support/network/fault-proxy.ts";
import type { TestHub } from "../../support/hub/hub.ts";

export type Connect = (options: ConnectOptions) => Promise<Hub>;

const closing =
  (connect: Connect): Connect =>
  async (options) => {
    const client = await connect(options);
    onTestFinished(() => client.close());
    return client;
  };

/** The `connect` of each transport. Its clients are closed when the test ends. */
export const CONNECTS = { node: closing(connectWithNode), fetch: closing(connectWithFetch) } as const;
export const TRANSPORTS = Object.entries(CONNECTS);

/** Returns the requests that a hub has finished, such as `list 200`. */
export const requestsOf = ({ log }: TestHub, from = 0): string[] =>
  log.slice(from).flatMap((line) => ("route" in line ? `${String(line["operation"])} ${String(line["status"])}` : []));

export async function proxyOf(hub: TestHub): Promise<FaultProxy> {
  const proxy = await FaultProxy.open(() => hub.port);
  onTestFinished(() => proxy.close());
  return proxy;
}

/** Starts a server that is not a hub, and returns its URL. */
export async function serverWith(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
