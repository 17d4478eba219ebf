import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { MockService } from "../hub/channels/webhook-mock.ts";
import { HubProcess } from "../hub/chaos/deployment/hub-process.ts";
import { MockEndpoint } from "../hub/delivery/endpoint-mock.ts";
import { temporaryFolder } from "../support/folder.ts";
import { freePort } from "../support/free-port.ts";
import { started } from "../support/hub/delivery.ts";
import { until } from "../support/wait.ts";
import { ROOT } from "./released/checkout.ts";
import { ReleasedProgram, SLOW, startMember } from "./released/program.ts";
import { Release } from "./released/release.ts";

// A real hub of 0.2.0 is backed up and goes on. The current hub starts on what each of that release's manual procedures
// restores, and must use no `webhook-id` that a channel or an endpoint has seen.

const TIMEOUT_MS = 900_000;
const released = new ReleasedProgram(new Release("0.2.0"));
const current = new ReleasedProgram(ROOT);

async function openSite() {
  const folder = temporaryFolder({ onDisk: true });
  const [channel, endpoint] = [await started(new MockService()), await started(new MockEndpoint())];
  const at = (...names: string[]): string => join(folder, ...names);
  let sent = 0;
  return {
    at,
    async start(program: ReleasedProgram, name: string, flags: readonly string[] = []): Promise<HubProcess> {
      const command = join(program.checkout, "node/cli/concord.js");
      const hub = new HubProcess(await freePort(), at(name), ["--auth=off", "--partitions=2", ...flags], { command });
      onTestFinished(() => hub[Symbol.asyncDispose]());
      await hub.start();
      if (sent > 0) return hub;
      await hub.json("PUT", "accounts/sms", channel.account);
      await hub.json("PUT", "endpoints/app", { ...endpoint.endpoint, types: ["message.accepted"] });
      return hub;
    },
    /** Sends a new text, and checks that its ids have been used for no other. */
    async send(hub: HubProcess): Promise<void> {
      const text = `Text number ${++sent}.`;
      await hub.json("POST", "messages", { account: "sms", to: "1", text });
      for (const { requests } of [channel, endpoint]) {
        const { headers } = await until(() => requests.find(({ body }) => body.includes(text)), SLOW);
        const others = requests.filter(({ body }) => !body.includes(text));
        expect
          .soft(
            others.map((each) => each.headers["webhook-id"]),
            text,
          )
          .not.toContain(headers["webhook-id"]);
      }
    },
  };
}

async function succeed(program: ReleasedProgram, ...argv: string[]): Promise<void> {
  expect(await program.concord(argv)).toMatchObject({ status: 0 });
}

test("a copied data directory, and a backup that either version restores", { timeout: TIMEOUT_MS }, async () => {
  const site = await openSite();
  const hub = await site.start(released, "data");
  await site.send(hub);
  await hub.json("POST", "backup", { target: site.at("backup") });
  await hub.stop("SIGTERM");
  cpSync(site.at("data"), site.at("copy"), { recursive: true });
  await hub.start();
  await site.send(hub);
  await hub.stop("SIGTERM");

  for (const [name, program] of Object.entries({ released, current })) {
    await succeed(program, "snapshot", "restore", site.at("backup/store.zst"), `--data-dir=${site.at(name, "store")}`);
    cpSync(site.at("backup/history"), site.at(name, "history"), { recursive: true });
    cpSync(site.at("data/encryption.key"), site.at(name, "encryption.key"));
  }
  for (const name of ["copy", "released", "current"]) {
    await using restored = await site.start(current, name);
    await site.send(restored);
  }
});

test("a restored cluster with the current files", { timeout: TIMEOUT_MS }, async () => {
  const site = await openSite();
  const peerUrl = `http://127.0.0.1:${await freePort()}`;
  const member = ["--name=n1", `--initial-advertise-peer-urls=${peerUrl}`, `--initial-cluster=n1=${peerUrl}`];
  const startOn = async (program: ReleasedProgram, name: string) => {
    const { url, child } = await startMember(program, site.at(name), [...member, `--listen-peer-urls=${peerUrl}`]);
    onTestFinished(() => child[Symbol.asyncDispose]());
    const flags = [`--endpoints=${url}`, `--history=${site.at("history")}`, `--encryption-key-file=${site.at("key")}`];
    return { url, child, hub: await site.start(program, `${name}-hub`, flags) };
  };
  cpSync(new Release("0.2.0").path("hub/encryption.key"), site.at("key"));
  const { url, child, hub } = await startOn(released, "lost");
  await site.send(hub);
  await succeed(released, "snapshot", "save", site.at("store.zst"), `--endpoints=${url}`);
  await site.send(hub);
  await hub.stop("SIGKILL");
  await child.stop();

  await succeed(released, "snapshot", "restore", site.at("store.zst"), `--data-dir=${site.at("restored")}`, ...member);
  await site.send((await startOn(current, "restored")).hub);
});
