import { createHash, randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test } from "vitest";
import { AdminClient } from "../../node/client/admin-client.ts";
import { connect } from "../../node/client/connect.ts";
import { temporaryFolder } from "../support/folder.ts";
import { sum } from "../support/quantile.ts";
import { until } from "../support/wait.ts";
import { bootstrap, type Host, hosts, listOf, newHost, LONG_TIMEOUT, today } from "./hosts.ts";
import { ReleasedProgram, SLOW } from "./released/program.ts";
import { Release } from "./released/release.ts";
import { applications, createUsers, install, TRANSPORTS, upgradeStore, upgradeWithRollback } from "./store-upgrade.ts";
import { Writers } from "./writers.ts";

// The current program in one cluster with each real release. `old` runs machine version 1, and `previous` version 2.

const directory = temporaryFolder({ onDisk: true });
const TIMEOUT_MS = 600_000;
const old = new ReleasedProgram(new Release("0.1.0"));
const previous = new ReleasedProgram(new Release("0.1.0+fb79ad9"));

afterEach(() => Promise.all(hosts.splice(0).map((host) => host.stop("SIGKILL"))));

async function expectNoDowngrade(host: Host): Promise<void> {
  await host.stop("SIGTERM");
  const before = host.contents();
  const { status, out, err } = await old.concord(host.argv);
  expect(status).not.toBe(0);
  expect(out + err).toContain("has format version 2");
  expect(host.contents()).toEqual(before);
}

async function upgradeAndRaise(all: readonly [Host, Host, Host], writers: Writers): Promise<void> {
  const [a, b, c] = all;
  await install(today, [a, b], writers);
  for (const leader of [b, c]) {
    await a.succeeds(`members transfer-leadership ${leader.name}`);
    await expect(a.raiseVersion()).rejects.toThrow('Member "c" runs an older release');
  }
  await install(today, [c], writers);
  expect(await a.version()).toBe(1);
  await writers.endPhase("second upgrade");

  await c.raiseVersion();
  for (const host of all) {
    await until(async () => (await host.version()) === 2, SLOW);
    await expectNoDowngrade(host);
    await install(today, [host], writers);
  }
  await writers.endPhase("raise, rollback rejected");
}

/** A client of the old release cannot send a token, so it must at least learn why it is rejected. */
async function expectOldClientsRejected({ url }: Host): Promise<void> {
  const oldClient = await old.client();
  const put = async (transport: (typeof TRANSPORTS)[number]): Promise<void> => {
    await using store = await oldClient.connect({ endpoints: [url], transport });
    await store.put("anonymous", "");
  };
  for (const transport of TRANSPORTS)
    await expect(put(transport)).rejects.toMatchObject({ code: "CONCORD_UNAUTHENTICATED" });
}

test("no write fails or is lost while upgrading from 088451d and enabling auth", { timeout: TIMEOUT_MS }, async () => {
  const all = await bootstrap(old, old, old);
  const [a] = all;
  const { clusterId } = await a.status();
  const wouldDeny = async (): Promise<number> =>
    sum(await Promise.all(all.map((host) => host.metric("concord_auth_would_deny_total"))));
  const writers = new Writers();
  await using anonymous = await applications(writers, (await old.client()).connect);
  await writers.endPhase("old release");
  await upgradeWithRollback(old, all, writers);
  await upgradeAndRaise(all, writers);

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
  await expectOldClientsRejected(a);
  await install(today, all, writers);
  await withToken.disposeAsync();
  await writers.endPhase("auth on, members restarted");
  await writers.expectIntact(all, clusterId, root);
});

/** `rolling-upgrade.test.ts` has the last release. */
const WITH_AUTH = Release.all().filter((each) => each.machineVersion >= 2 && each.version !== Release.last().version);

test.each(WITH_AUTH)("no write fails or is lost in an upgrade from $version", { timeout: TIMEOUT_MS }, upgradeStore);

test(
  "members of fb79ad9 agree with a leader that limits the history of a tenant",
  { timeout: TIMEOUT_MS },
  async () => {
    const [a, b, c] = await bootstrap(previous, previous, previous);
    await c.succeeds("tenant add shop shop/");
    await a.run(today);
    await using admin = new AdminClient(a.url, LONG_TIMEOUT);
    await admin.transfer(a.name);
    await expect(c.succeeds("tenant limit shop --history-bytes 1KiB")).rejects.toThrow("too old");
    await a.succeeds("tenant limit shop --history-bytes 1KiB");
    await using store = await (await previous.client()).connect({ endpoints: [c.url], ...LONG_TIMEOUT });
    for (let count = 0; count < 2; count += 1) await store.put("shop/k", randomBytes(1024));
    await expect(store.put("shop/k", "")).rejects.toMatchObject({ code: "CONCORD_TENANT_FULL" });
    await store.put("shop.txt", "");
    await store.delete("shop/k");
    const stateAt = async ({ url }: Host): Promise<unknown> => {
      await using reader = await connect({ endpoints: [url], ...LONG_TIMEOUT });
      await using member = new AdminClient(url, LONG_TIMEOUT);
      const { revision, rows } = await reader.page({ prefix: "shop" });
      const { usage, epoch } = await member.access.tenant("shop");
      return { revision, keys: rows.map(({ key }) => key), bytes: usage.bytes, epoch };
    };
    const state = await stateAt(a);
    expect([await stateAt(b), await stateAt(c)]).toEqual([state, state]);

    // After a rollback, the limit is stored but not enforced.
    await a.run(previous);
    expect(await stateAt(a)).toEqual(state);
    await store.put("shop/k", "");
    await a.run(today);
    expect(await a.succeeds("tenant get shop")).toContain("of 1 KiB");

    // The older release does not delete the limit with its tenant.
    await c.succeeds("tenant delete shop");
    await c.succeeds("tenant add shop shop/");
    expect((await admin.access.tenant("shop")).limits.historyBytes).toBe(0);
  },
);

async function rewrite({ url }: Host, megabytes: number): Promise<void> {
  await using store = await connect({ endpoints: [url], ...LONG_TIMEOUT });
  for (let count = 0; count < megabytes; count += 1) await store.put("long", randomBytes(1_000_000));
}

/** Reads the history from the member's own state. */
async function historyAt({ url }: Host, revision: number): Promise<string[]> {
  await using store = await connect({ endpoints: [url], ...LONG_TIMEOUT });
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

test.each(["088451d", "fb79ad9"])("a long history moves to and from %s", { timeout: TIMEOUT_MS }, async (commit) => {
  const release = commit === "088451d" ? old : previous;
  const [a, b, c] = await bootstrap(release, release, release);
  await using store = await connect({ endpoints: [a.url, b.url], ...LONG_TIMEOUT });
  /** Writes more log than a leader retains, so that a stopped member needs a snapshot. Returns the prior revision. */
  const outrun = async (): Promise<number> => {
    const { revision } = await store.page({ key: "long" }, { keysOnly: true });
    for (let count = 0; count < 80; count += 1) await store.put(`other/${count}`, randomBytes(1_000_000));
    return revision;
  };
  await rewrite(a, 12);
  await c.stop("SIGTERM");
  let revision = await outrun();
  const history = await historyAt(a, revision);
  // An older leader sends the page unsplit.
  await catchUp(c, today);
  expect(await historyAt(c, revision)).toEqual(history);

  // An upgraded member loads the unsplit page from its checkpoint, and an upgraded leader sends it to an older member.
  await b.run(today);
  expect(await historyAt(b, revision)).toEqual(history);
  await a.stop("SIGTERM");
  await rewrite(b, 12);
  revision = await outrun();
  await catchUp(a, release);
  expect(await historyAt(a, revision)).toEqual(await historyAt(b, revision));

  // The release rejects a checkpoint with split pages, and leaves it intact.
  if (release === old) await expectNoDowngrade(c);
  else {
    await c.stop("SIGTERM");
    expect(await previous.concord(c.argv)).toMatchObject({ status: 78 });
  }
  await c.run(today);
  expect(await historyAt(c, revision)).toEqual(await historyAt(b, revision));
  if (release === old) return;

  await b.succeeds(`compact ${revision}`);
  // The first checkpoint may have begun before the compaction.
  for (let round = 0; round < 2; round += 1) {
    const before = await c.metric("concord_checkpoint_commit_seconds_count");
    const megabytes = (await c.metric("concord_store_bytes")) / 1e6;
    for (let count = 0; count < megabytes / 10; count += 1) await store.put(`other/${count}`, randomBytes(1_000_000));
    await until(async () => (await c.metric("concord_checkpoint_commit_seconds_count")) > before, SLOW);
  }
  await c.run(previous);
});

test(
  "a cluster that is bootstrapped by members of both releases starts at version 1",
  { timeout: TIMEOUT_MS },
  async () => {
    for (const all of [await bootstrap(today, old, today), await bootstrap(old, today, today)])
      for (const host of all) expect(await host.version()).toBe(1);
  },
);

test(
  "the old release neither joins a new cluster nor opens its data or its restored backups",
  { timeout: TIMEOUT_MS },
  async () => {
    const [a, b, c] = await bootstrap(today, today, today);
    const d = await newHost("d");
    d.argv.push(listOf(a, b, c, d), "--initial-cluster-state=existing");
    await d.run(old, "/livez");
    expect((await a.concord("members", "add", "d", d.peerUrl)).err).toContain("too old for this cluster");

    const backup = join(directory, "backup.snap");
    const restored = await newHost("r");
    expect((await a.concord("snapshot", "save", backup)).status).toBe(0);
    expect((await a.concord("snapshot", "verify", backup)).status).toBe(0);
    const into = [
      "--name=r",
      `--data-dir=${restored.data}`,
      listOf(restored),
      `--initial-advertise-peer-urls=${restored.peerUrl}`,
    ];
    expect(await a.concord("snapshot", "restore", backup, ...into)).toMatchObject({ status: 0 });
    // These are the first member, one that started from a snapshot, and one that never ran.
    for (const host of [a, b, restored]) await expectNoDowngrade(host);
  },
);
