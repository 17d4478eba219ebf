import { putOrders } from "../support/orders.ts";
import type { Scene } from "./scene.ts";

const WHERE = encodeURIComponent('{"/status": "refunded", "/total": {"gte": 900}}');

export const scene: Scene = {
  name: "queries",
  async fill({ client }, signal) {
    const orders = { prefix: "orders/" };
    for await (const batch of client.consume("nightly-export", orders)) {
      await batch.done();
      break;
    }
    await putOrders(client, orders.prefix);
    await client.createIndex("orders-by-customer", { ...orders, path: "/customer" });
    await client.put(".concord/index/carts-by-age", '{"prefix": "carts/", "path": "age"}');
    const billing = client.consume("billing", orders, { signal });
    await (await billing.next()).value?.done();
  },
  views: [
    {
      name: "queries",
      address: `#/queries?prefix=orders/&where=${WHERE}&values=on`,
      reach: (page) => page.getByRole("button", { name: "Create an index for this query" }).waitFor(),
    },
    { name: "indexes", address: "#/indexes", reach: (page) => page.getByText("Ready", { exact: true }).waitFor() },
    {
      name: "watches",
      address: "#/watches",
      reach: (page) => page.getByRole("button", { name: "Reset billing" }).waitFor(),
    },
    {
      name: "watches-reset",
      address: "#/watches",
      async reach(page) {
        await page.getByRole("button", { name: "Reset billing" }).click();
        await page.getByRole("button", { name: "After a revision" }).click();
        await page.getByLabel("Revision", { exact: true }).fill("5");
      },
    },
  ],
};
