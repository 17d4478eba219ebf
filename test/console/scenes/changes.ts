import type { Scene } from "./scene.ts";

const SERVICES = ["cart", "checkout", "search", "payments"];

export const scene: Scene = {
  name: "changes",
  views: [
    {
      name: "changes",
      address: "#/changes?prefix=instances/&values=on",
      async reach(page, { client }) {
        await page.getByText("Watching", { exact: true }).waitFor();
        for (let at = 0; at < 36; at += 1) {
          const key = `instances/${SERVICES[at % SERVICES.length]}/10.2.${at % 7}.${10 + at}`;
          await client.put(key, JSON.stringify({ port: 8080, zone: "eu-west-1a", load: (at * 37) % 100 }));
          if (at % 9 === 4) await client.delete(key);
        }
        await page.getByLabel("Changes received").getByText("40 changes").waitFor();
      },
    },
  ],
};
