import { keepBusy } from "../support/load.ts";
import type { Scene } from "./scene.ts";

export const scene: Scene = {
  name: "overview",
  async fill({ client }, signal) {
    await client.put("health/cart-0", "{}");
    void keepBusy(client, signal);
  },
  views: [
    {
      name: "overview",
      address: "#/overview",
      reach: (page) => page.getByRole("table", { name: "Members" }).waitFor(),
    },
    { name: "safety", address: "#/safety", reach: (page) => page.getByRole("region", { name: "Backups" }).waitFor() },
    {
      name: "settings",
      address: "#/settings?show=set",
      reach: (page) => page.getByText("listen-peer-urls", { exact: true }).waitFor(),
    },
  ],
};
