import { expect, test } from "vitest";
import { connect } from "../../../node/client/connect.ts";
import { leaseText } from "../../../node/contract/text.ts";
import { ConsoleCluster, PASSWORD } from "../support/cluster.ts";
import { sees, useBrowser } from "../support/journey.ts";
import { goTo, signIn, WAIT_MS } from "../support/tabs.ts";

const openProfile = useBrowser();

test("shows a lock's holder, queue and lease, and passes the lock on when the lease is revoked", async () => {
  await using cluster = await ConsoleCluster.start({ auth: true });
  const jobs = { verbs: ["read" as const, "write" as const, "delete" as const], keyText: "jobs/", prefix: true };
  await cluster.addUser("report", { permissions: [jobs] });
  await cluster.addUser("mara", { permissions: [jobs, { verbs: ["read"], keyText: "search/leader/", prefix: true }] });
  const credentials = { user: "report", password: PASSWORD };
  const timeouts = { timeoutMs: WAIT_MS, connectTimeoutMs: WAIT_MS };
  await using report = await connect({ endpoints: [cluster.members.urls[1]!], credentials, ...timeouts });
  const lease = await report.lease(3600);
  await report.lock("jobs/nightly", { lease, holder: "nightly run" });
  await report.put("jobs/progress", "half", { lease: lease.id });
  await cluster.client.lock("secret", { ttlSeconds: 3600 });
  await cluster.client.campaign("search/leader", "search-4", { ttlSeconds: 3600 });

  const page = await (await openProfile()).tab(cluster.url, "#/locks");
  await signIn(page, "mara", PASSWORD);
  const table = page.getByRole("table", { name: "Locks and elections" });
  await sees(table.getByRole("link"), /^jobs\/nightly\nsearch\/leader$/);
  const queue = page.getByRole("list", { name: "Queue" }).getByRole("listitem");

  await table.getByRole("link", { name: "search/leader" }).click();
  await sees(queue, /root has held it since/);
  expect(await table.getByRole("button").count()).toBe(0);
  expect(await table.innerText()).not.toContain("search-4");
  await page.getByLabel("Show candidate values").check();
  await sees(queue, /search-4/);

  await table.getByRole("link", { name: "jobs/nightly" }).click();
  const next = cluster.client.lock("jobs/nightly", { waitMs: Infinity, ttlSeconds: 3600 });
  await sees(queue, /report \(nightly run\) has held it since[^]*root \(.*, pid \d+ on .*\) has waited since/);
  await sees(table, /Why is it still held\?.* the next in line gets the lock in \d+ /);
  await sees(table, /granted or renewed .* by report through member b\./);

  await queue.first().getByRole("button", { name: "Revoke lease" }).click();
  const dialog = page.getByRole("dialog");
  await sees(dialog, /This deletes 2 keys:\s+jobs\/nightly\/\w+\s+jobs\/progress/);
  expect(await dialog.getByRole("button", { name: "Revoke lease" }).isDisabled()).toBe(true);
  await dialog.getByLabel("to confirm").fill("jobs/nightly");
  await dialog.getByRole("button", { name: "Revoke lease" }).click();
  const { lease: nextLease } = await next;
  await sees(queue, /^1\s+root \(.*\) has held it since/);
  expect(await cluster.client.read("jobs/progress")).toBeUndefined();

  await queue.getByRole("link", { name: leaseText(nextLease.id) }).click();
  await sees(page.getByRole("table", { name: "Leases" }), /by root through member a\s+jobs\/nightly\//);
  await goTo(page, `#/locks/leases?id=${leaseText(lease.id)}`);
  await page.getByRole("heading", { name: /^Lease \w+ not found$/ }).waitFor();
});
