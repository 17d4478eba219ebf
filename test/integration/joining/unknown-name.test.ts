import { expect, onTestFinished, test, vi } from "vitest";
import { NameResolver } from "../../../node/transport/tcp/resolver.ts";
import { NameServer } from "../../support/network/name-server.ts";
import { failureOf, Replicas, withTimeouts } from "./replicas.ts";

test("a name that does not resolve is in the error and the log, and is looked up again", async () => {
  const addresses: Record<string, string> = {};
  const server = await NameServer.start({ addresses });
  onTestFinished(() => server.close());
  // `open` has no option for name servers, and a test must not query those of the machine.
  const resolver = new NameResolver({ servers: [server.address] });
  const resolve = resolver.resolve.bind(resolver);
  using _redirected = vi.spyOn(NameResolver.prototype, "resolve").mockImplementation(resolve);
  const replicas = await Replicas.at(1);
  const cluster = { size: 1, join: [`dns://app.test:${replicas.ports[0]}`] };
  await withTimeouts(async (options) => {
    for (const text of [await failureOf(replicas.open(0, { ...cluster, options })), replicas.logged("join.waiting")])
      expect(text).toMatch(/DNS has no address for "app.test".*publishNotReadyAddresses/);
  });
  const opening = replicas.open(0, cluster);
  const asked = server.queries.length;
  await expect.poll(() => server.queries.length).toBeGreaterThan(asked);
  addresses["app.test"] = "127.0.0.1";
  expect((await opening).status().role).toBe("leader");
});

test("a name whose lookup hangs is in the error", async () => {
  using _silent = vi.spyOn(NameResolver.prototype, "resolve").mockReturnValue(undefined);
  const replicas = await Replicas.at(1);
  const opening = replicas.open(0, { join: ["dns://app.test:2380"], options: { readyTimeoutMs: 0 } });
  expect(await failureOf(opening)).toContain("The lookup of dns://app.test:2380 has not finished");
});
