import type { Scene } from "./scene.ts";

const LONG = { ttlSeconds: 3600 };

export const scene: Scene = {
  name: "locks",
  async fill(cluster, signal) {
    const { client } = cluster;
    await cluster.addUser("report-job", {
      permissions: [{ verbs: ["read", "write", "delete"], keyText: "jobs/", prefix: true }],
    });
    const report = await cluster.clientOf("report-job");
    const { lease } = await report.lock("jobs/nightly-report", LONG);
    await report.put("jobs/progress/nightly-report", "orders", { lease: lease.id });
    for (const each of [report, client])
      each.lock("jobs/nightly-report", { ...LONG, waitMs: Infinity, signal }).catch(() => undefined);
    await client.campaign("scheduler", "scheduler-2", LONG);
    await client.lock("migrate/orders", LONG);
  },
  views: [
    {
      name: "locks",
      address: "#/locks?name=jobs/nightly-report",
      reach: (page) => page.getByText("has held it since").waitFor(),
    },
    {
      name: "leases",
      address: "#/locks/leases",
      reach: (page) => page.getByRole("table", { name: "Leases" }).waitFor(),
    },
    {
      name: "revoke-lease",
      address: "#/locks?name=jobs/nightly-report",
      async reach(page) {
        await page.getByRole("list", { name: "Queue" }).getByRole("button", { name: "Revoke lease" }).first().click();
        await page.getByText("This deletes 2 keys").waitFor();
      },
    },
  ],
};
