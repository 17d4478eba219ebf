import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Message } from "../../hub/history/model/schema.ts";
import { MockWhatsApp } from "../hub/channels/whatsapp-mock.ts";
import { HubProcess } from "../hub/chaos/deployment/hub-process.ts";
import { temporaryFolder } from "../support/folder.ts";
import { freePort } from "../support/free-port.ts";
import { started } from "../support/hub/delivery.ts";
import { until } from "../support/wait.ts";
import { exportKeyOf } from "../support/hub/backups.ts";
import { ROOT } from "./released/checkout.ts";
import { ReleasedProgram, SLOW } from "./released/program.ts";
import { Release } from "./released/release.ts";

// One version writes a shop's data and is killed. Another opens the directory, and then restores the backup. Erasures,
// aliases, links, opt-outs and waiting work must mean the same to both.

const TIMEOUT_MS = 900_000;
const SCHEDULED_MS = 10_000;
const [ANN, ANN_NOW, ERASED, ERASED_LATER] = ["15555550101", "15555550102", "15555550103", "15555550104"] as const;
const [QUIET, QUIET_ERASED, WAITING] = ["15555550105", "15555550106", "15555550107"] as const;
const [SCHEDULED, SPLIT] = ["15555550108", "15555550109"] as const;
const PARTS = ["a", "b", "c"].map((letter) => letter.repeat(4000));

const programOf = (version: string) => new ReleasedProgram(version === "current" ? ROOT : new Release(version));
const of = (number: string): string => `people/whatsapp:${number}`;

async function openShop(version: string, dataDir: string, meta: MockWhatsApp) {
  const command = join(programOf(version).checkout, "node/cli/concord.js");
  const hub = new HubProcess(await freePort(), dataDir, ["--auth=off", "--partitions=2"], { command });
  onTestFinished(() => hub[Symbol.asyncDispose]());
  await hub.start();
  const succeed = async (path: string, request: RequestInit): Promise<void> =>
    expect((await fetch(`${hub.url}/v1/${path}`, request)).ok, path).toBe(true);
  const list = async (path: string) => (await hub.json<{ items: Message[] }>("GET", path)).items;
  return {
    hub,
    list,
    flush: () => succeed("flush", { method: "POST" }),
    erase: (number: string) => succeed(of(number), { method: "DELETE" }),
    say: (from: string, content: string | object) =>
      succeed("hooks/wa", { method: "POST", ...meta.hook(meta.message(from, content)) }),
    send: (to: string, fields: object) => hub.json<Message>("POST", "messages", { account: "wa", to, ...fields }),
    texts: async (number: string, query = "") =>
      (await list(`${of(number)}/messages${query}`)).flatMap(({ text }) => text ?? []).toReversed(),
  };
}
type Shop = Awaited<ReturnType<typeof openShop>>;

/** The channel is down for the messages that must wait, until the returned function is called. */
async function write(shop: Shop, meta: MockWhatsApp, hasCampaigns: boolean): Promise<() => void> {
  const isHeld = ({ body }: { body: Buffer }) => ["Waiting", "Reminder", "bbbb"].some((text) => body.includes(text));
  const repair = meta.fault({ respond: { status: 503 } }, { times: Infinity, when: isHeld });
  await shop.hub.json("PUT", "accounts/wa", { ...meta.account, ...(hasCampaigns && { optOutWords: ["stop"] }) });
  for (const number of [ANN, ERASED, ERASED_LATER]) await shop.say(number, "Hello");
  await shop.flush();
  await shop.say(ANN, { type: "system", system: { type: "user_changed_number", wa_id: ANN_NOW } });
  await shop.erase(ERASED);
  await shop.send(WAITING, { text: "Waiting" });
  if (!hasCampaigns) return repair;

  for (const number of [QUIET, QUIET_ERASED]) await shop.say(number, "Stop");
  await shop.erase(QUIET_ERASED);
  await shop.hub.json("POST", "people/web:ann/messages", { text: "On the web" });
  await shop.hub.json("POST", `${of(ANN)}/links`, { person: "web:ann" });
  await shop.send(SCHEDULED, { text: "Reminder", sendAt: new Date(Date.now() + SCHEDULED_MS).toISOString() });
  await shop.send(SPLIT, { text: PARTS.join("\n\n"), split: true });
  await until(() => meta.requests.some(({ body }) => body.includes("bbbb")), SLOW);
  return repair;
}

async function check(shop: Shop, meta: MockWhatsApp, hasCampaigns: boolean): Promise<void> {
  const settled = (number: string): Promise<Message> =>
    until(
      async () =>
        (await shop.list(`${of(number)}/messages`)).find(
          ({ direction, status }) => direction === "out" && status !== "accepted",
        ),
      SLOW,
    );
  expect([await shop.texts(ERASED), await shop.texts(ERASED_LATER)]).toEqual([[], []]);
  await shop.say(ANN_NOW, "New phone");
  expect((await shop.texts(ANN)).filter((text) => /^(Hello|New phone)$/.test(text))).toEqual(["Hello", "New phone"]);
  const calls = meta.seen(ANN_NOW).length;
  await shop.send(ANN, { text: "Reply" });
  await until(() => meta.seen(ANN_NOW).length > calls, SLOW);
  expect(await settled(WAITING)).toMatchObject({ status: "sent" });
  if (!hasCampaigns) return;

  for (const number of [QUIET, QUIET_ERASED]) {
    await shop.send(number, { text: "Sale", campaign: "sale" });
    expect(await settled(number)).toMatchObject({ status: "failed", error: { reason: "opted_out" } });
  }
  expect(await settled(SCHEDULED)).toMatchObject({ status: "sent" });
  expect(await settled(SPLIT)).toMatchObject({ status: "sent", text: PARTS.join("\n\n") });
  expect(await shop.texts(ANN, "?linked=true")).toContain("On the web");
  await shop.erase(ANN);
  expect(await shop.list("people/web:ann/messages")).toEqual([]);
}

test.for([
  { writer: "0.2.0", reader: "current" },
  { writer: "0.3.0", reader: "current" },
  { writer: Release.last().version, reader: "current" },
  { writer: "current", reader: Release.last().version },
])("the data and the backup of $writer in $reader", { timeout: TIMEOUT_MS }, async ({ writer, reader }) => {
  const folder = temporaryFolder({ onDisk: true });
  const [data, backup, restored] = [join(folder, "data"), join(folder, "backup"), join(folder, "restored")];
  const hasCampaigns = writer !== "0.2.0";
  const meta = await started(new MockWhatsApp());
  const first = await openShop(writer, data, meta);
  const repair = await write(first, meta, hasCampaigns);
  await exportKeyOf(data);
  await first.hub.json("POST", "backup", { target: backup });
  await first.erase(ERASED_LATER);
  await first.hub.stop("SIGKILL");
  repair();
  const flags = [`--current-history=${data}/history`, `--encryption-key-file=${data}/encryption.key`];
  const restoring = await programOf(reader).concord(["hub", "restore", backup, `--data-dir=${restored}`, ...flags]);
  expect(restoring).toMatchObject({ status: 0 });
  cpSync(`${data}/encryption.key`, `${restored}/encryption.key`);

  for (const dataDir of [data, restored]) {
    const shop = await openShop(reader, dataDir, meta);
    await check(shop, meta, hasCampaigns);
    await shop.hub.stop("SIGTERM");
  }
  // Each of the two hubs has sent what was waiting once, and no part that had arrived.
  expect([meta.texts(WAITING), meta.texts(ANN)]).toEqual([["Waiting", "Waiting"], []]);
  if (!hasCampaigns) return;
  expect(meta.texts(SCHEDULED)).toEqual(["Reminder", "Reminder"]);
  expect(meta.texts(SPLIT).map((text) => text?.trim())).toEqual([...PARTS, ...PARTS.slice(1)]);
});
