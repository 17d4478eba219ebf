import { expect, test } from "vitest";
import { op } from "../../../node/client/store/operations.ts";
import { ConsoleCluster } from "../support/cluster.ts";
import { sees, useBrowser } from "../support/journey.ts";

const openProfile = useBrowser();
const PER_TXN = 500;

test("counts 100,000 changes while rendering only a few rows, and supports pause and search", async () => {
  await using cluster = await ConsoleCluster.start();
  const { client } = cluster;
  const page = await (await openProfile()).tab(cluster.url, "#/changes?prefix=load/");
  const seen = page.getByLabel("Changes received");
  const list = page.getByRole("list", { name: "Changes", exact: true });
  const rows = list.getByRole("listitem");
  await page.getByText("Watching", { exact: true }).waitFor();

  await client.put("elsewhere", "");
  const putFrom = (first: number): Promise<unknown> =>
    client.txn({ then: Array.from({ length: PER_TXN }, (_, at) => op.put(`load/${first + at}`, "secret")) });
  for (let first = 0; first < 100_000; first += 4 * PER_TXN)
    await Promise.all([0, 1, 2, 3].map((at) => putFrom(first + at * PER_TXN)));
  await sees(seen, /^100,000 changes$/);
  expect(await rows.count()).toBeLessThanOrEqual(40);
  await sees(rows.first(), /put\s+load\/99999\s+6 bytes/);

  await page.keyboard.press("Space");
  await page.getByRole("button", { name: "Resume" }).waitFor();
  await client.delete({ prefix: "load/" });
  await sees(seen, /^200,000 changes$/);
  await page.getByText("Paused, 100,000 new").waitFor();
  await list.press("End");
  await sees(rows.last(), /put\s+load\/98000\s/);
  await page.getByLabel("Search these changes").fill("/9912");
  await page.getByText("Found in 10 of the last 2,000 changes").waitFor();
  expect(await rows.first().getByRole("link").getAttribute("href")).toBe("#/keys/load/99129");

  await page.getByLabel("Search these changes").fill("");
  await page.getByRole("button", { name: "Resume" }).click();
  await sees(rows.first(), /delete\s+load\/99999/);
  expect(await page.getByText("Changes may be missing").count()).toBe(0);

  await page.getByLabel("Values").check();
  await page.getByRole("button", { name: "Puts" }).click();
  await sees(seen, /^0 changes$/);
  await page.getByText("Watching", { exact: true }).waitFor();
  await client.put("load/long", `<b>${"x".repeat(300)}`);
  await sees(rows, /load\/long\s+<b>x{253} …$/);
});
