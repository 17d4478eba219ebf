import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished } from "vitest";
import { Concord } from "../../../node/index.ts";
import { FakeBucket } from "../aws/fake-bucket.ts";
import { FaultProxy } from "../network/fault-proxy.ts";
import { SpanReceiver } from "../network/span-receiver.ts";

// The servers around a hub. Each runs until the test ends.

async function closing<Server extends { close(): Promise<void> }>(opening: Promise<Server>): Promise<Server> {
  const server = await opening;
  onTestFinished(() => server.close());
  return server;
}

export const newBucket = (): Promise<FakeBucket> => closing(FakeBucket.open());
export const newSpanReceiver = (): Promise<SpanReceiver> => closing(SpanReceiver.open());
export const proxyOf = ({ port }: { readonly port: number }): Promise<FaultProxy> =>
  closing(FaultProxy.open(() => port));

/** Starts a cluster of one member. Without `dataDir`, it is in memory. */
export function newCluster(dataDir?: string): Promise<Concord> {
  const storage = dataDir === undefined ? { memory: true as const } : { dataDir };
  return closing(Concord.open({ ...storage, listenClientUrls: ["http://127.0.0.1:0"] }));
}

/** Starts a server that is not a hub, and returns its URL. */
export async function serverWith(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Makes a call through the proxy. The hub handles it, but its first response never arrives. */
export async function losingResponse<Result>(proxy: FaultProxy, call: () => Promise<Result>): Promise<Result> {
  proxy.answersToPass = proxy.answersLost = 0;
  const result = call();
  result.catch(() => undefined);
  await expect.poll(() => proxy.answersLost).toBeGreaterThan(0);
  proxy.cut();
  proxy.answersToPass = Infinity;
  return result;
}
