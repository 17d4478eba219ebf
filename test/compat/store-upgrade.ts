/** The steps of a store's rolling upgrade, while applications keep writing. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { expect } from "vitest";
import { AdminClient } from "../../node/client/admin-client.ts";
import { connect } from "../../node/client/connect.ts";
import { MACHINE_VERSION_MAX } from "../../node/machine/versions.ts";
import { temporaryFolder } from "../support/folder.ts";
import { until } from "../support/wait.ts";
import { bootstrap, type Host, hosts, LONG_TIMEOUT, today } from "./hosts.ts";
import { ReleasedProgram } from "./released/program.ts";
import type { Release } from "./released/release.ts";
import { credentialsOf, type Put, Writers } from "./writers.ts";

const TRANSPORTS = ["session", "rest"] as const;

/** Starts applications that write until they are disposed of: one for each transport and initial member. */
export async function applications(
  writers: Writers,
  open: typeof connect,
  token?: string,
): Promise<AsyncDisposableStack> {
  await using stack = new AsyncDisposableStack();
  const urls = hosts.map(({ url }) => url);
  const puts: Put[] = [];
  for (const transport of TRANSPORTS) {
    for (const first of urls) {
      const endpoints = [first, ...urls.filter((url) => url !== first)];
      const store = stack.use(await open({ endpoints, transport, ...credentialsOf(token), ...LONG_TIMEOUT }));
      puts.push((key, value) => store.put(key, value));
    }
  }
  stack.use(writers.start(puts));
  return stack.move();
}

export async function install(program: ReleasedProgram, on: readonly Host[], writers: Writers): Promise<void> {
  for (const host of on) {
    await host.run(program);
    await writers.progress();
  }
}

export async function upgradeWithRollback(
  release: ReleasedProgram,
  all: readonly Host[],
  writers: Writers,
  token?: string,
): Promise<void> {
  await install(today, all, writers);
  // These writes make each member write a checkpoint, which the old release must then read.
  await using store = await connect({ endpoints: all.map(({ url }) => url), ...credentialsOf(token), ...LONG_TIMEOUT });
  for (let count = 0; count < 40; count += 1) await store.put(`large/${count}`, randomBytes(1_000_000));
  await writers.endPhase("upgrade");

  await install(release, all, writers);
  await writers.endPhase("rollback");
}

/** @returns the tokens of root and of the applications */
export async function createUsers(host: Host): Promise<{ readonly root: string; readonly token: string }> {
  await host.succeeds("user add root --no-password --roles root");
  const root = await host.succeeds("token create root");
  await host.succeeds("role add load");
  await host.succeeds(`role grant-permission load read,write ${Writers.PREFIX} --prefix`);
  await host.succeeds("user add app --no-password --roles load");
  return { root, token: await host.succeeds("token create app") };
}

/**
 * Upgrades three members with auth, rolls them back, upgrades them again and raises the machine version. No write may
 * fail or be lost.
 */
export async function upgradeStore(from: Release): Promise<void> {
  const release = new ReleasedProgram(from);
  const client = await release.client();
  const all = await bootstrap(release, release, release);
  const [a, b, c] = all;
  const { clusterId } = await a.status();
  const { root, token } = await createUsers(a);
  await a.succeeds("auth enable --yes");
  const writers = new Writers();
  await using stack = new AsyncDisposableStack();
  for (const open of [client.connect, connect]) stack.use(await applications(writers, open, token));
  await writers.endPhase("previous release");
  await upgradeWithRollback(release, all, writers, root);

  await install(today, [a, b], writers);
  await using admin = new AdminClient(a.url, { ...credentialsOf(root), ...LONG_TIMEOUT });
  for (const leader of [b, c, a]) {
    await admin.transfer(leader.name);
    await writers.progress();
  }
  await writers.endPhase("mixed versions, each member leads");
  const isRaised = from.machineVersion < MACHINE_VERSION_MAX;
  const tooOld = { code: "CONCORD_MEMBERS_TOO_OLD", message: expect.stringContaining('"c" runs an older release') };
  if (isRaised) await expect(admin.raiseVersion()).rejects.toMatchObject(tooOld);
  const atOlder = await today.concord(["raise-version"], { url: c.url, env: { CONCORD_TOKEN: root } });
  if (isRaised) expect(atOlder.err).toContain(tooOld.code);
  await install(today, [c], writers);
  await writers.endPhase("second upgrade");

  const advisesRaise = async (): Promise<boolean> => {
    const { status, out } = await today.concord(["status"], { url: a.url, env: { CONCORD_TOKEN: root } });
    expect(status, out).toBe(0);
    expect(out).toContain("concord raise-version");
    return true;
  };
  // A restart degrades the cluster briefly, and a stall or a slow write on a busy machine for up to two minutes.
  if (isRaised) await until(advisesRaise, { what: "a healthy cluster", timeoutMs: 300_000, intervalMs: 1000 });
  expect(await admin.raiseVersion()).toEqual({ machineVersion: MACHINE_VERSION_MAX });
  await writers.progress();
  await install(today, all, writers);
  await stack.disposeAsync();
  await writers.endPhase("raised machine version, and restarts");
  await writers.expectIntact(all, clusterId, root);
  if (isRaised) await expectRefusals(release, c, root);
}

/** The release must refuse the data directory and the backups of a newer machine version, and change nothing. */
async function expectRefusals(release: ReleasedProgram, host: Host, root: string): Promise<void> {
  const folder = temporaryFolder();
  const file = join(folder, "backup");
  const saved = await today.concord(["snapshot", "save", file], { url: host.url, env: { CONCORD_TOKEN: root } });
  expect(saved.status, saved.err).toBe(0);
  await host.stop("SIGTERM");
  const contents = host.contents();
  const { status, out, err } = await release.start(host.argv).exited;
  expect([status, out + err]).toEqual([expect.not.toBeOneOf([0]), expect.stringContaining("CONCORD_DATA_NEWER")]);
  expect(host.contents()).toEqual(contents);
  for (const argv of [
    ["verify", file],
    ["restore", file, `--data-dir=${join(folder, "restored")}`],
  ]) {
    const result = await release.concord(["snapshot", ...argv]);
    expect(result.status).not.toBe(0);
    expect(result.err).toContain(`machine version ${MACHINE_VERSION_MAX}`);
  }
}
