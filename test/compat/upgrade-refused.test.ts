import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test } from "vitest";
import { MACHINE_VERSION_MAX } from "../../node/machine/versions.ts";
import type { HubProcess } from "../hub/chaos/deployment/hub-process.ts";
import { Deployment } from "../hub/chaos/deployment/deployment.ts";
import { EXECUTABLE } from "../support/child.ts";
import { temporaryFolder } from "../support/folder.ts";
import { until } from "../support/wait.ts";
import { bootstrap, hosts, restartAll, today } from "./hosts.ts";
import { checkOut } from "./released/checkout.ts";
import { ReleasedProgram, SLOW } from "./released/program.ts";
import { Release } from "./released/release.ts";
import { applications, install } from "./store-upgrade.ts";
import { Writers } from "./writers.ts";

// An administrator tries a rolling upgrade that skips a release, reads the message, and then follows it: either
// by stopping everything first, or by way of the release in between.

const TIMEOUT = { timeout: 600_000 };
const SKIPPING = new Release("0.6.0");

afterEach(() => Promise.all(hosts.splice(0).map((host) => host.stop("SIGKILL"))));

test("a member refuses peers of 0.6.0, and nothing is lost", TIMEOUT, async (t) => {
  const old = new ReleasedProgram(SKIPPING);
  const [a, , c] = await bootstrap(old, old, old);
  const put = async (key: string) => expect(await old.concord(["put", key, "1"], a)).toMatchObject({ status: 0 });
  await put("before");

  c.argv.push("--log-level=warn");
  await c.run(today, "/livez");
  await until(() => c.log.includes("peer.too_old"), SLOW);
  const { out, err } = await c.concord("status");
  expect(out + err).toMatch(/0\.6\.0.*[Uu]pgrade every member to 0\.7\.0/s);
  expect((await fetch(`${c.url}/readyz`)).ok).toBe(false);
  await t.annotate(out + err);
  await put("meanwhile");

  await c.run(old);
  await restartAll(today);
  expect(await c.succeeds("get before")).toBe("1");
  expect(await c.succeeds("get meanwhile")).toBe("1");
});

test("members of 0.6.0 roll through 0.7.0 at machine version 2, and then raise it", TIMEOUT, async () => {
  const [old, next] = [new ReleasedProgram(SKIPPING), new ReleasedProgram(Release.last())];
  const all = await bootstrap(old, old, old);
  const [a] = all;
  const { clusterId } = await a.status();
  const writers = new Writers();
  await using load = await applications(writers, (await old.client()).connect);
  await install(next, all, writers);
  await load.disposeAsync();
  await writers.endPhase("upgrade to the last release");

  await using later = await applications(writers, (await next.client()).connect);
  await install(today, all, writers);
  await writers.endPhase("upgrade to this version");
  expect(await a.version()).toBe(2);
  await a.raiseVersion();
  for (const host of all) await until(async () => (await host.version()) === MACHINE_VERSION_MAX, SLOW);
  await writers.endPhase("raised machine version");
  await later.disposeAsync();
  await writers.expectIntact(all, clusterId);
});

test("a hub does not start beside a hub of 0.6.0, and nothing is lost", TIMEOUT, async (t) => {
  const directory = temporaryFolder({ onDisk: true });
  const command = join(checkOut(SKIPPING), "node/cli/concord.js");
  await using deployment = await Deployment.start({ directory, hubs: 2, command });
  const [first, second] = deployment.hubs as [HubProcess, HubProcess];
  await first.json("POST", "people/ann/messages", { text: "Before" });

  await second.stop("SIGTERM");
  second.command = EXECUTABLE;
  await expect(second.start()).rejects.toThrow("exited before it was ready");
  const [message = ""] = /This hub cannot run beside.*/.exec(readFileSync(join(directory, "hub2.log"), "utf8")) ?? [];
  expect(message).toContain(`${first.url} (0.6.0). Upgrade them to 0.7.0 first`);
  await t.annotate(message);
  await first.json("POST", "people/ann/messages", { text: "Meanwhile" });

  await first.stop("SIGTERM");
  await second.start();
  expect(await second.json("GET", "people/ann/messages")).toMatchObject({
    items: [{ text: "Meanwhile" }, { text: "Before" }],
  });
});
