import type { Page } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ConsoleCluster, PASSWORD } from "../support/cluster.ts";
import { sees, useBrowser } from "../support/journey.ts";
import { putOrders } from "../support/orders.ts";
import { goTo, signIn, WAIT_MS } from "../support/tabs.ts";

const openProfile = useBrowser();
let cluster: ConsoleCluster;

beforeAll(async () => {
  cluster = await ConsoleCluster.start({ auth: true });
  await putOrders(cluster.client, "orders/");
});
afterAll(() => cluster[Symbol.asyncDispose]());

async function open(view: string, user = "root"): Promise<Page> {
  const page = await (await openProfile()).tab(cluster.url, view);
  await signIn(page, user, PASSWORD);
  return page;
}
const press = (page: Page, name: string): Promise<void> => page.getByRole("button", { name, exact: true }).click();
const fill = (page: Page, label: string, text: string): Promise<void> =>
  page.getByLabel(label, { exact: true }).fill(text);
const refunded = `#/queries?prefix=orders/&where=${encodeURIComponent('{"/status": "refunded"}')}`;

test("runs a query from a link, continues page by page, and reports its progress", async () => {
  await cluster.client.put("large/1", JSON.stringify({ id: Array<number>(10_001).fill(1) }));
  await cluster.addUser("reader", {
    permissions: [
      { verbs: ["read"], keyText: "orders/", prefix: true },
      { verbs: ["read"], keyText: "large/", prefix: true },
    ],
  });
  const page = await open("#/queries?prefix=orders/", "reader");
  const rows = page.getByRole("region", { name: "Results" });
  const run = async (where: string): Promise<void> => {
    await fill(page, "Where", where);
    await press(page, "Run");
  };
  await sees(rows, "100 keys match so far. Examined 100 of 1,200 keys.");
  await press(page, "Continue");
  await sees(rows, /200 keys match so far[^]*orders\/10000[^]*orders\/10199/);
  expect(await rows.innerText()).not.toContain("paid");

  await run('{"/total": {"above": 1}}');
  await sees(page.getByRole("alert"), 'where["/total"].above is not an operator');
  await run('{"/status": "lost"}');
  await sees(rows, /Searched all 1,200 keys[^]*No keys match/);

  await fill(page, "Sort by", "/total");
  await page.getByLabel("Descending").check();
  await run('{"/status": "paid"}');
  await sees(rows, /1,188 keys match.*The first 100 are shown[^]*orders\/11199[^]*orders\/11198/);
  await page.getByLabel("Show values").click();
  await sees(rows, '"total":1219');
  await sees(page.getByRole("main"), `get orders/ --prefix --where '{"/status": "paid"}' --sort /total --descending`);

  await goTo(page, `#/queries?prefix=large/&where=${encodeURIComponent('{"/id": {"gt": 0}}')}`);
  await sees(rows, "1 key was skipped");
  expect(await rows.innerText()).not.toContain("No keys match");
  for (const view of ["#/queries?prefix=config/", "#/indexes", "#/watches"]) {
    await goTo(page, view);
    await sees(page.getByRole("main"), view.includes("?") ? "begin with config/" : `.concord/${view.slice(2, 7)}/`);
  }
});

test("creates an index for a query, and neither overwrites nor deletes a concurrent change to it", async () => {
  const { client } = cluster;
  const name = "orders-by-status";
  const page = await open(refunded);
  const dialog = page.getByRole("dialog");
  await sees(page.getByRole("region", { name: "Plan" }), "No index covers /status under orders/");
  await press(page, "Create an index for this query");
  await client.put(`.concord/index/${name}`, "nonsense");
  await press(page, "Create index");
  await sees(dialog, "Not created. An index with this name already exists");
  await sees(page.getByRole("table", { includeHidden: true }), /Invalid[^]*The definition is not JSON/);
  await client.deleteIndex(name);
  await press(page, "Create index");
  await expect
    .poll(() => client.indexes(), { timeout: WAIT_MS })
    .toMatchObject([{ name, prefix: "orders/", path: "/status", state: "ready" }]);
  await goTo(page, refunded);
  await sees(page.getByRole("region", { name: "Plan" }), /used the index orders-by-status[^]*Keys examined\s+12\s/);

  await goTo(page, "#/indexes");
  await sees(page.getByRole("table"), /orders\/\s+\/status\s+Ready\s+1,200/);
  const remove = async (meanwhile?: () => Promise<unknown>): Promise<void> => {
    await press(page, `Delete ${name}`);
    await meanwhile?.();
    await dialog.getByLabel("to confirm").fill(name);
    await press(page, "Delete index");
  };
  await remove(() => client.createIndex(name, { prefix: "orders/", path: "/total" }));
  await sees(dialog, "Not deleted. Someone else has changed");
  await press(page, "Cancel");
  await sees(page.getByRole("table"), "/total");
  await remove();
  await sees(page.getByRole("main"), "No indexes");
  expect(await client.list({ prefix: ".concord/index/" })).toEqual([]);
});

test("creates a durable watch, resets it while its consumer is running, and deletes it", async () => {
  const { client } = cluster;
  const consume = (): ReturnType<typeof client.consume> =>
    client.consume("billing", { prefix: "bills/" }, { where: { "/due": true } });
  const put = async (key: string): Promise<number> => (await client.put(key, '{"due": true}')).revision;
  const page = await open("#/watches");
  const dialog = page.getByRole("dialog");
  const table = page.getByRole("table");
  const confirm = async (action: string): Promise<void> => {
    await dialog.getByLabel("to confirm").fill("billing");
    await press(page, action);
  };
  /** Reopens the page, which is faster than waiting for its next poll. */
  const looksAgain = async (text: string | RegExp): Promise<void> => {
    await goTo(page, "#/more");
    await table.waitFor({ state: "detached" });
    await goTo(page, "#/watches");
    await sees(table, text);
  };
  await press(page, "New durable watch");
  await fill(page, "Name", "billing");
  await fill(page, "Prefix", "bills/");
  await fill(page, "Where", '{ "/due" : true }');
  await press(page, "Create watch");
  await sees(table, /billing\s+None/);

  const revision = await put("bills/1");
  const first = consume();
  const batch = (await first.next()).value!;
  expect(batch).toMatchObject({ resync: false, changes: [{ key: "bills/1" }] });
  await batch.done();
  const second = consume();
  const takenOver = second.next();
  await looksAgain(new RegExp(`root[^]*1 waiting\\s+${revision}\\s`));
  await press(page, "Reset billing");
  await press(page, "After a revision");
  await fill(page, "Revision", "99999");
  await sees(dialog, "Enter a revision from 1 to");
  await fill(page, "Revision", String(revision - 1));
  await sees(dialog, new RegExp(`revision ${revision} are delivered again[^]*A consumer is running`));
  await confirm("Reset watch");
  expect((await takenOver).value).toMatchObject({ resync: false, changes: [{ key: "bills/1" }] });
  await expect(batch.done()).rejects.toMatchObject({ code: "CONCORD_CONDITION_FAILED" });
  await Promise.all([first.return(), second.return()]);

  await put("bills/2");
  await looksAgain(/billing\s+None/);
  await press(page, "Reset billing");
  const key = ".concord/watch/billing";
  const moved = await client.merge(key, { revision });
  await confirm("Reset watch");
  await sees(dialog, new RegExp(`from ${revision + 1} to ${moved.revision} are skipped[^]*Not reset`));
  await press(page, "Reset watch");
  await dialog.waitFor({ state: "detached" });
  await put("bills/3");
  const third = consume();
  expect((await third.next()).value).toMatchObject({ resync: false, changes: [{ key: "bills/3" }] });

  await looksAgain("root");
  await press(page, "Delete billing");
  await confirm("Delete watch");
  await sees(page.getByRole("main"), "No durable watches");
  expect(await client.list({ prefix: ".concord/watch" })).toEqual([]);
  await third.return();

  await page.evaluate(() => void Object.defineProperty(window, "isSecureContext", { value: false }));
  await press(page, "New durable watch");
  await sees(dialog, /only on pages served over HTTPS[^]*store\.consume/);
});
