import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Child } from "../support/child.ts";
import { temporaryFolder } from "../support/folder.ts";
import { freePort } from "../support/free-port.ts";
import { quantile } from "../support/quantile.ts";
import { ShipperProcess } from "../support/shipper-process.ts";
import { until } from "../support/wait.ts";
import { positiveInteger, report } from "./command-line.ts";
import { fill, MEMBERS, VALUE_BYTES } from "./measurement.ts";
import { startConcord } from "./subjects.ts";

// Measures the lag of a continuous backup while a cluster is filled, and the time to restore it. The exit status is 1
// if a figure misses its target.

const POLL_MS = 250;
const BEHIND_TARGET_SECONDS = 5;
const RESTORE_TARGET_SECONDS = 30;
const WAIT = { timeoutMs: 600_000, intervalMs: POLL_MS };

const { values } = parseArgs({ options: { keys: { type: "string", default: "1000000" } } });
const keys = positiveInteger(values, "keys");
const subject = await startConcord(MEMBERS);
const directory = temporaryFolder();
const folder = join(directory, "backup");
const endpoints = subject.members.map(({ clientUrl }) => clientUrl);
const address = `127.0.0.1:${await freePort()}`;
const start = (...flags: string[]): ShipperProcess =>
  new ShipperProcess(folder, endpoints, ["--metrics-address", address, ...flags]);

let shipper = start();
try {
  await until(async () => (await metric("behind_seconds")) < Infinity, WAIT);
  const behind: number[] = [];
  const filling = { isOver: false };
  const looking = (async () => {
    while (!filling.isOver) {
      behind.push(await metric("behind_seconds"));
      await delay(POLL_MS);
    }
  })();
  const began = performance.now();
  await fill(subject, keys);
  const seconds = (performance.now() - began) / 1000;
  filling.isOver = true;
  await looking;
  const [middle, most] = [quantile(behind, 0.5), Math.max(...behind)];
  process.stdout.write(`${keys} keys with values of ${VALUE_BYTES} B, ${Math.round(keys / seconds)} puts/s\n`);
  report("backup lag", `${middle.toFixed(1)} s, ${most.toFixed(1)} s at most`, most <= BEHIND_TARGET_SECONDS);

  await until(async () => (await metric("revision")) > keys, WAIT);
  await shipper.end("SIGTERM");
  await restore("restore with all writes after the full backup", Infinity);
  shipper = start("--whole-every", "1ms");
  await until(() => shipper.messages.includes("Full backup taken"), WAIT);
  await shipper.end("SIGTERM");
  await restore("restore from a full backup", RESTORE_TARGET_SECONDS);
} finally {
  await shipper.end("SIGKILL");
  await subject.stop();
}

async function metric(name: string): Promise<number> {
  const text = await fetch(`http://${address}/metrics`).then(
    (response) => response.text(),
    () => "",
  );
  const value = new RegExp(`^concord_ship_${name} (.*)$`, "m").exec(text)?.[1];
  return value === undefined || value === "+Inf" ? Infinity : Number(value);
}

async function restore(what: string, targetSeconds: number): Promise<void> {
  const dataDir = join(directory, "restored");
  const began = performance.now();
  const argv = ["snapshot", "restore", `${folder}/`, "--data-dir", dataDir, "-o", "json"];
  const stdout = await Child.concord(argv).output();
  const seconds = (performance.now() - began) / 1000;
  const restored = (JSON.parse(stdout) as { readonly keys: number }).keys;
  if (restored < keys) throw new Error(`${restored} keys were restored, expected ${keys}`);
  report(what, `${seconds.toFixed(1)} s`, seconds <= targetSeconds);
  rmSync(dataDir, { recursive: true });
}
