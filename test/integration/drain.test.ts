import { expect, test } from "vitest";
import { connect } from "../../node/client/connect.ts";
import { SILENT_LOGGER } from "../support/silent-logger.ts";
import { ServerCluster } from "../support/server-cluster.ts";

test("a stopping leader transfers leadership, reports that it is not ready, and keeps serving during the shutdown delay", async () => {
  // The test does not wait out this delay, because it stops the member earlier.
  const cluster = await ServerCluster.start(SILENT_LOGGER, ["--shutdown-delay-duration=1h", "--shutdown-timeout=2h"]);
  try {
    const statuses = async (): Promise<readonly { readonly role: string }[]> =>
      Promise.all(
        cluster.urls.map(async (url) => (await fetch(`${url}/api/v1/status`)).json() as Promise<{ role: string }>),
      );
    const at = (await statuses()).findIndex(({ role }) => role === "leader");
    const [leader, url = ""] = [cluster.servers[at], cluster.urls[at]];
    void leader?.drain();
    expect((await fetch(`${url}/readyz`)).status).toBe(503);
    await expect.poll(async () => (await statuses()).findIndex(({ role }) => role === "leader")).not.toBe(at);
    await using client = await connect({ endpoints: [url] });
    await client.put("k", "v");
    expect((await client.read("k"))?.text()).toBe("v");
    await leader?.stop();
    await expect(fetch(`${url}/readyz`)).rejects.toThrow();
  } finally {
    await cluster.stop();
  }
});
