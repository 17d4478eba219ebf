import { setTimeout as delay } from "node:timers/promises";
import { keepBusy } from "../support/load.ts";
import type { Scene } from "./scene.ts";

/** The charts in the manual need some history. Tests do not wait for it. */
const PAST_MS = process.argv.includes("--readme") ? 120_000 : 0;

let over: AbortSignal;

/** Follows a cluster from its first minute to the loss of its majority. */
export const scene: Scene = {
  name: "outage",
  alone: true,
  fill(_cluster, signal) {
    over = signal;
    return Promise.resolve();
  },
  views: [
    {
      name: "overview-first-steps",
      address: "#/overview?view=start",
      reach: (page) => page.getByText("Waiting for your first write").waitFor(),
    },
    {
      name: "overview-member-down",
      address: "#/overview?view=cluster",
      async reach(page, { client, members }) {
        void keepBusy(client, over);
        await page.getByRole("img", { name: /^Write latency.* to / }).waitFor();
        await delay(PAST_MS);
        await members.servers[2]?.stop();
        await page.getByRole("heading", { name: "shop-m3 is not responding" }).waitFor();
      },
    },
    {
      name: "overview-no-majority",
      address: "#/overview",
      async reach(page, { members }) {
        await members.servers[1]?.stop();
        await page.getByRole("heading", { name: "Writes fail: shop-m1 cannot reach" }).waitFor();
        await page.getByRole("status", { name: "Connection" }).getByText("No leader").waitFor();
      },
    },
    {
      name: "recover",
      address: "#/overview/recover",
      reach: (page) => page.getByText(/snapshot restore \//).waitFor(),
    },
  ],
};
