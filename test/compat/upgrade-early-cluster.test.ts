import { createHash, randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import { afterEach, expect, test } from "vitest";
import { connect } from "../../node/client/connect.ts";
import { Machine } from "../../node/machine/machine.ts";
import { sum } from "../support/quantile.ts";
import { until } from "../support/wait.ts";
import { bootstrap, type Host, hosts, LONG_TIMEOUT, restartAll, today } from "./hosts.ts";
import { ReleasedProgram, SLOW } from "./released/program.ts";
import { Release } from "./released/release.ts";
import { applications, createUsers, install, upgradeWithRollback } from "./store-upgrade.ts";
import { Writers } from "./writers.ts";

// Clusters that an early release has created, which still have its machine version and its pages.

const TIMEOUT = { timeout: 600_000 };
const first = new ReleasedProgram(new Release("0.1.0"));
const last = new ReleasedProgram(Release.last());

afterEach(() => Promise.all(hosts.splice(0).map((host) => host.stop("SIGKILL"))));

test("a cluster of machine version 1 is upgraded, raised and given users without a failed write", TIMEOUT, async () => {
  const all = await bootstrap(first, first, first);
  const [a] = all;
  await restartAll(last);
  const { clusterId } = await a.status();
  const wouldDeny = async (): Promise<number> =>
    sum(await Promise.all(all.map((host) => host.metric("concord_auth_would_deny_total"))));
  const writers = new Writers();
  await using anonymous = await applications(writers, (await last.client()).connect);
  await writers.endPhase("last release");
  await upgradeWithRollback(last, all, writers);
  await install(today, all, writers);
  expect(await a.version()).toBe(1);
  await a.raiseVersion();
  for (const host of all) await until(async () => (await host.version()) === Machine.versionMax, SLOW);
  await writers.endPhase("second upgrade and raise");

  // These are the steps in docs/secure/users.md.
  const { root, token } = await createUsers(a);
  await writers.endPhase("users created");
  await a.succeeds("auth observe");
  await until(async () => (await wouldDeny()) > 0, SLOW);
  expect((await a.concord("auth", "enable")).err).toContain("add --yes to continue");
  await using withToken = await applications(writers, connect, token);
  await anonymous.disposeAsync();
  const observed = await wouldDeny();
  await writers.endPhase("auth observed");
  expect(await wouldDeny()).toBe(observed);

  await a.succeeds("auth enable --yes");
  await install(today, all, writers);
  await withToken.disposeAsync();
  await writers.endPhase("auth on, members restarted");
  await writers.expectIntact(all, clusterId, root);
});

/** Writes a megabyte to each key, with the client of the program that the member runs. */
async function write(program: ReleasedProgram, { url }: Host, keys: readonly string[]): Promise<void> {
  await using store = await (await program.client()).connect({ endpoints: [url], ...LONG_TIMEOUT });
  for (const key of keys) await store.put(key, randomBytes(1_000_000));
}

/** Reads the history from the member's own state, with the client of the program that the member runs. */
async function historyAt(program: ReleasedProgram, { url }: Host, revision: number): Promise<string[]> {
  await using store = await (await program.client()).connect({ endpoints: [url], ...LONG_TIMEOUT });
  const digests = [];
  for (let at = revision - 11; at <= revision; at += 1) {
    const row = await store.get("long", { revision: at });
    digests.push(createHash("sha256").update(row!.value).digest("hex"));
  }
  return digests;
}

/** Starts a member, and waits until it has received a snapshot, which replaces its checkpoint. */
async function catchUp(host: Host, program: ReleasedProgram): Promise<void> {
  const before = readdirSync(host.data).filter((name) => name.startsWith("checkpoint-"));
  await host.run(program);
  await until(() => !readdirSync(host.data).some((name) => before.includes(name)), SLOW);
}

test("a long history of the first release is loaded, and moves to and from the last release", TIMEOUT, async () => {
  const [a, b, c] = await bootstrap(first, first, first);
  await write(
    first,
    a,
    Array.from({ length: 12 }, () => "long"),
  );
  /** Writes more log than a leader retains, so that a stopped member needs a snapshot. */
  const outrun = (program: ReleasedProgram) =>
    write(
      program,
      a,
      Array.from({ length: 80 }, (_, at) => `other/${at}`),
    );
  const { revision } = await a.status();
  const history = await historyAt(first, a, revision);
  // The first release keeps the whole history in one page, which these writes move into its checkpoint.
  await outrun(first);
  await restartAll(today);
  expect(await historyAt(today, a, revision)).toEqual(history);

  for (const [sender, receiver] of [
    [today, last],
    [last, today],
  ] as const) {
    for (const host of [a, b]) await host.run(sender);
    await c.stop("SIGTERM");
    await outrun(sender);
    await catchUp(c, receiver);
    expect(await historyAt(receiver, c, revision)).toEqual(history);
  }
});
