import { AdminClient } from "../../../node/client/admin-client.ts";
import type { Permission, Verb } from "../../../node/contract/access.ts";
import type { Scene } from "./scene.ts";

const DAY = 86_400;
const on = (keyText: string, ...verbs: Verb[]): Permission => ({ verbs, keyText, prefix: true });

export const scene: Scene = {
  name: "access",
  async fill(cluster) {
    const { access } = cluster.admin;
    await access.putTenant("billing", {
      prefix: "billing/",
      limits: { keys: 20, bytes: 1 << 20, requestsPerSecond: 1000 },
    });
    await access.putTenant("reviews", { prefix: "reviews/", limits: { bytes: 100 << 10 } });
    for (let at = 0; at < 7; at += 1) await cluster.client.put(`billing/invoices/${at}`, "x".repeat(40_000));
    await cluster.client.put("reviews/recent", "x".repeat(93_000));
    await cluster.addUser("search-indexer", {
      permissions: [on("config/search/", "read"), on("search/", "read", "write", "delete")],
    });
    await access.putRole("on-call", {
      permissions: [on("", "read"), on("flags/", "write")],
      capabilities: ["monitor", "audit"],
    });
    await access.putUser("jonas", { roles: ["on-call", "reviews"], password: "a password of his own" });
    await access.putUser("billing/api", { roles: ["billing"], requestsPerSecond: 500 });
    await access.putUser("old-importer", { roles: [], disabled: true });
    await access.tokens.create({ user: "billing/api", description: "Deployment billing-api", ttlSeconds: 90 * DAY });
    await access.tokens.create({ user: "jonas", description: "Laptop", roles: ["on-call"], ttlSeconds: 3 * DAY });
    await access.tokens.create({ user: "search-indexer" });
    const indexer = await cluster.clientOf("search-indexer");
    await indexer.put("config/search/weights", "{}").catch(() => undefined);
    await using unauthenticated = new AdminClient(cluster.url, { credentials: { user: "jonas", password: "a typo" } });
    await unauthenticated.access.me().catch(() => undefined);
  },
  views: [
    {
      name: "access-users",
      address: "#/access/users",
      reach: (page) => page.getByRole("table", { name: "Users" }).waitFor(),
    },
    {
      name: "access-roles",
      address: "#/access/roles",
      reach: (page) => page.getByText("managed by its tenant").first().waitFor(),
    },
    {
      name: "access-role-dialog",
      address: "#/access/roles",
      async reach(page) {
        await page.getByRole("button", { name: "Edit on-call" }).click();
        await page.getByRole("group", { name: "Permission 2" }).getByLabel("delete").check();
        await page.getByRole("checkbox", { name: /^audit/ }).uncheck();
      },
    },
    {
      name: "access-tokens",
      address: "#/access/tokens",
      reach: (page) => page.getByRole("table", { name: "Tokens" }).waitFor(),
    },
    {
      name: "access-tenants",
      address: "#/access/tenants",
      reach: (page) => page.getByRole("table", { name: "Tenants" }).waitFor(),
    },
    {
      name: "access-audit",
      address: "#/access/audit?user=search-indexer",
      async reach(page) {
        await page.getByRole("table", { name: "Audit log" }).waitFor();
        await page.getByRole("region", { name: "Recently denied" }).waitFor();
      },
    },
    {
      name: "access-can",
      address: "#/access/can?user=jonas&key=flags/new-checkout",
      reach: (page) => page.getByText("The role on-call allows").waitFor(),
    },
  ],
};
