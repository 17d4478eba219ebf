/** The steps of a store's rolling upgrade, while applications keep writing. */
import { randomBytes } from "node:crypto";
import { AdminClient } from "../../node/client/admin-client.ts";
import { connect } from "../../node/client/connect.ts";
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

/** Upgrades three members with auth, rolls them back, and upgrades them again. No write may fail or be lost. */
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
  await install(today, [c], writers);
  await stack.disposeAsync();
  await writers.endPhase("second upgrade");
  await writers.expectIntact(all, clusterId, root);
}
