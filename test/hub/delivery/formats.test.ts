import { cp } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openEngine } from "../../../hub/history/open.ts";
import { Concord } from "../../../node/index.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { runCommand } from "../../support/command.ts";
import { MockWhatsApp } from "../channels/whatsapp-mock.ts";
import { MockEndpoint } from "./endpoint-mock.ts";
import { openDelivery, started } from "../../support/hub/delivery.ts";

/** Restores a backup from `../formats`, and opens it as a hub does. */
async function restored(parts: AsyncDisposableStack, name: string) {
  const recorded = (path: string) => join(import.meta.dirname, "../formats", name, path);
  const dataDir = temporaryFolder();
  const restore = ["snapshot", "restore", recorded("backup/store.zst"), `--data-dir=${dataDir}/store`];
  expect(await runCommand(restore)).toMatchObject({ status: 0 });
  await cp(recorded("backup/history"), join(dataDir, "history"), { recursive: true });
  const store = parts.use(await Concord.open({ dataDir: join(dataDir, "store") }));
  const options = { dataDir, store, encryptionKeyFile: recorded("encryption.key"), interruptAfterMs: Infinity };
  const engine = parts.adopt(await openEngine(options), (opened) => opened.close());
  // The recorded URLs are on 127.0.0.2, so the hub calls nothing until a test points it at its own mocks.
  const addresses = { isOnLoopback: false, allowAddresses: ["127.0.0.1"] };
  const delivery = parts.adopt(await openDelivery(engine, store, addresses), (opened) => opened.close());
  return { engine, delivery };
}

test("a history from before there were channels keeps its messages, and can send", async () => {
  await using parts = new AsyncDisposableStack();
  const { engine, delivery } = await restored(parts, "1");
  const before = await engine.list("ann");
  const app = await started(new MockEndpoint());
  await delivery.endpoints.put("app", app.endpoint);
  await engine.append("ann", [{ text: "New" }]);
  await delivery.send([{ account: "sandbox", to: "ann", text: "Hello" }]);
  await expect.poll(() => app.events("sandbox:ann").at(-1)?.type).toBe("message.read");
  await expect.poll(() => app.events("ann").map(({ data }) => data.changed)).toEqual([engine.restoredAt + 1]);
  expect((await engine.list("ann")).items.slice(1)).toEqual(before.items);
});

// `formats/1-delivery` is a backup of a hub whose channel and endpoint were failing. Its clock was set to the year 2200,
// so that nothing expires. Every later version must open it, so never record it again.
test("a hub's accounts, endpoints, aliases and waiting work open whole", async () => {
  await using parts = new AsyncDisposableStack();
  const { engine, delivery } = await restored(parts, "1-delivery");
  const [typed, actual] = ["5511987654321", "551187654321"];
  const person = `whatsapp:${typed}`;
  expect(await delivery.accounts.get("shop")).toMatchObject({ type: "whatsapp", waiting: 4 });
  expect(await delivery.endpoints.get("app")).toMatchObject({ waiting: 1, failed: 1 });
  expect((await delivery.failed("shop")).items).toMatchObject([{ text: "Rejected", error: { reason: "unreachable" } }]);

  // The stored secret verifies the hooks, the alias finds the person, and repetitions are recognized.
  const whatsapp = await started(new MockWhatsApp());
  const sent = await delivery.send([{ account: "shop", to: typed, text: "Sent" }], { idempotencyKey: "key" });
  expect(sent).toMatchObject({ added: 0, messages: [{ channelId: "wamid.old1" }] });
  const receipt = whatsapp.receipt(actual, "read", { id: "wamid.old1" });
  for (const json of [receipt, whatsapp.message(actual, "Received", "wamid.in")])
    await delivery.receive("shop", whatsapp.hook(json), () => Promise.resolve());

  const app = await started(new MockEndpoint());
  whatsapp.waIds.set(typed, actual);
  whatsapp.media.set("77", { name: "a.png", type: "image/png", content: Buffer.from("pixels") });
  await delivery.endpoints.put("app", { ...app.endpoint, types: ["message.stored"] });
  await delivery.accounts.put("shop", { ...whatsapp.account, perSecondInConversation: 1000 });
  await expect.poll(() => whatsapp.texts(actual)).toContain("Second part");
  await delivery.receive("shop", whatsapp.hook(whatsapp.receipt(actual, "delivered")), () => Promise.resolve());
  await expect.poll(() => whatsapp.texts(actual)).toEqual(["Second part", "Saved", "Only in the journal", "Bulk"]);
  await expect
    .poll(async () => (await engine.list(person)).items.toReversed())
    .toMatchObject([
      { text: "Sent", status: "read" },
      { text: "Rejected", status: "failed" },
      { text: "Second part", status: "delivered" },
      { text: "Bulk", status: "sent" },
      { text: "Saved", status: "sent" },
      { text: "Received", files: [{ bytes: 6 }] },
      { text: "Only in the journal", status: "sent" },
    ]);
  expect(await delivery.webhooks.retry("app", {})).toEqual({ retried: 1 });
  await expect
    .poll(() => [...app.events(person), ...app.events("ann")].map(({ data }) => data.text))
    .toEqual(["Received", "Set aside"]);
});
