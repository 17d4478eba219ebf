import type { Scene } from "./scene.ts";

export const scene: Scene = {
  name: "frame",
  views: [
    { name: "more", address: "#/more", reach: (page) => page.getByRole("heading", { name: "More" }).waitFor() },
    {
      name: "account",
      address: "#/more",
      async reach(page) {
        await page.getByRole("button", { name: "Account and preferences" }).click();
        await page.getByRole("dialog").waitFor();
      },
    },
  ],
};
