import { describe, expect, onTestFinished, test, vi } from "vitest";
import { Engine } from "../../../hub/history/engine.ts";
import { MockWhatsApp } from "../channels/whatsapp-mock.ts";
import { ALWAYS, TestDelivery } from "../../support/hub/delivery.ts";

const ANN = "4915123456789";

describe("after the store is restored beside newer files", () => {
  test("accepted messages are sent once and in order, downloads resume, and open messages are closed", async () => {
    const rig = await TestDelivery.open();
    const whatsapp = await rig.addAccount("wa", new MockWhatsApp());
    await rig.reached("sent", await rig.send("1", "Welcome"));
    await rig.receive(whatsapp.hook(whatsapp.message(ANN, "Hello")), "wa");
    await rig.engine.append("ann", [{ text: "Question" }]);
    const restore = await rig.backUpStore();
    const repairs = [rig.channel, whatsapp].map((mock) => mock.fault("fail", { ...ALWAYS, when: () => true }));
    await rig.send("1", "Stranded");
    whatsapp.media.set("77", { name: "a.png", type: "image/png", content: Buffer.from("pixels") });
    await rig.receive(whatsapp.hook(whatsapp.message(ANN, { type: "image", image: { id: "77" } })), "wa");
    await rig.engine.append("ann", [{ text: "Half an ans", status: "open" }]);
    await rig.engine.flush();
    await restore();
    for (const repair of repairs) repair();

    await rig.reached("sent", await rig.send("1", "Later"));
    expect(rig.channel.texts("1")).toEqual(["Welcome", "Stranded", "Later"]);
    await expect.poll(() => rig.history(`whatsapp:${ANN}`)).toMatchObject([{}, { files: [{ bytes: 6 }] }]);
    await expect.poll(() => rig.history("ann")).toMatchObject([{}, { status: "interrupted" }]);
  });

  test("a new message does not overtake a stranded one while the search is still running", async () => {
    const rig = await TestDelivery.open();
    await rig.reached("sent", await rig.send("1", "Welcome"));
    const restore = await rig.backUpStore();
    const repair = rig.channel.fault("fail", ALWAYS);
    await rig.send("1", "Stranded");
    await rig.engine.flush();
    // The search of all people cannot list them.
    const listing = vi.spyOn(Engine.prototype, "forEachPseudonym").mockRejectedValue(new Error("The store is slow"));
    onTestFinished(() => listing.mockRestore());
    await restore();
    repair();
    await rig.reached("sent", await rig.send("1", "Later"));
    expect(rig.channel.texts("1")).toEqual(["Welcome", "Stranded", "Later"]);
  });

  test("a message whose account the backup lacks fails with an event, also after a second restore", async () => {
    const rig = await TestDelivery.open();
    const app = await rig.addEndpoint("app", { types: ["message.failed"] });
    await rig.engine.append(`whatsapp:${ANN}`, [{ text: "Known" }]);
    for (const count of [1, 2]) {
      const restore = await rig.backUpStore();
      (await rig.addAccount("wa", new MockWhatsApp())).fault("fail", ALWAYS);
      const { id } = await rig.send(ANN, "Stranded", { account: "wa" });
      await rig.engine.flush();
      await restore();
      const failed = { id, error: { reason: "account_removed" } };
      await expect.poll(() => app.events(`whatsapp:${ANN}`).at(-1)?.data).toMatchObject(failed);
      await expect.poll(() => rig.storage.store.count({ prefix: "hub/data/surveyed/" })).toBe(1);
      expect(new Set(app.requests.map(({ headers }) => headers["webhook-id"])).size).toBe(count);
    }
  });
});
