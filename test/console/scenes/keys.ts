import type { Page } from "playwright-core";
import { op } from "../../../node/client/store/operations.ts";
import type { Scene } from "./scene.ts";

const FOLDER = "config/checkout/";
const LIMITS = `${FOLDER}limits.json`;

const limits = (holdStockSeconds: number, guestCheckout: boolean, indent = 0): string => {
  const note = "Raise these limits only after the payment provider has confirmed the new totals";
  return JSON.stringify(
    { maxItems: 50, note, guestCheckout, holdStockSeconds, notify: ["checkout-team"] },
    null,
    indent,
  );
};
const click = (page: Page, name: string | RegExp): Promise<void> => page.getByRole("button", { name }).first().click();

export const scene: Scene = {
  name: "keys",
  async fill(cluster) {
    const { client } = cluster;
    await cluster.addUser("release-bot", { permissions: [{ keyText: FOLDER, prefix: true, verbs: ["write"] }] });
    const bot = await cluster.clientOf("release-bot");
    const json = { contentType: "application/json" };
    await client.put(LIMITS, limits(600, false), json);
    await client.delete(LIMITS);
    await client.put(LIMITS, limits(600, false), json);
    await client.put(LIMITS, limits(600, true), json);
    await bot.put(LIMITS, limits(900, true), json);
    await bot.put(`${FOLDER}payment-methods.json`, '["card","invoice","voucher"]', json);
    await client.put(`${FOLDER}session-key`, new Uint8Array(32).fill(0xa7), { ttlMs: 7_200_000 });
    await client.put(`${FOLDER}primary`, "10.2.14.8", { lease: (await client.lease(7200)).id });
    const others = [`${FOLDER}tax/de`, `${FOLDER}tax/fr`, "config/catalog/limits.json", "config/mail/rate-limits"];
    const carts = Array.from({ length: 400 }, (_, n) => `carts/${10_000 + n}`);
    await client.txn({ then: [...others, ...carts].map((key) => op.put(key, "{}")) });
  },
  views: [
    {
      name: "keys-folder",
      address: `#/keys/${FOLDER}?values=yes`,
      reach: (page) => page.getByRole("cell", { name: "release-bot" }).first().waitFor(),
    },
    { name: "keys-key", address: `#/keys/${LIMITS}`, reach: (page) => page.getByText("holdStockSeconds").waitFor() },
    {
      name: "keys-history",
      address: `#/keys/${LIMITS}?tab=history`,
      reach: (page) => click(page, /^Diff of/),
    },
    {
      name: "keys-edit",
      address: `#/keys/${LIMITS}`,
      async reach(page) {
        await click(page, "Edit");
        await page.getByRole("textbox", { name: "Value" }).fill(limits(300, true, 2));
      },
    },
    { name: "keys-review", address: `#/keys/${LIMITS}`, reach: (page) => click(page, "Review change") },
    {
      name: "keys-conflict",
      address: `#/keys/${LIMITS}`,
      async reach(page, { client }) {
        await client.put(LIMITS, limits(1200, false));
        await click(page, "Save");
        await page.getByRole("table", { name: "Conflicts" }).waitFor();
      },
    },
    { name: "keys-search", address: "#/keys?find=*limits*", reach: (page) => page.getByText("Searched all").waitFor() },
    {
      name: "keys-delete",
      address: `#/keys/${FOLDER}`,
      async reach(page) {
        await click(page, "Delete all");
        await page.getByRole("list", { name: "Keys to delete" }).waitFor();
      },
    },
  ],
};
