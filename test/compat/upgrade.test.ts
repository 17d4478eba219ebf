import type { ChildProcess } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { AdminClient } from "../../node/client/admin-client.ts";
import { connect } from "../../node/client/connect.ts";
import type { MemberStatus } from "../../node/contract/admin.ts";
import { filesWith } from "../support/data-files.ts";
import { freePort } from "../support/free-port.ts";
import { checkOut, ROOT } from "./released/checkout.ts";
import { ReleasedProgram, type Result, stopped, until } from "./released/program.ts";
import { Release } from "./released/release.ts";

// Today's program in one cluster with the real 0.1.0, which runs machine version 1 only.

const TIMEOUT_MS = 600_000;
const directory = mkdtempSync(join(tmpdir(), "concord-upgrade-"));
const today = new ReleasedProgram(ROOT);
const hosts: Host[] = [];
let old: ReleasedProgram;

beforeAll(() => {
  old = new ReleasedProgram(checkOut(new Release("0.1.0"), join(directory, "release")));
}, TIMEOUT_MS);
afterEach(() => Promise.all(hosts.splice(0).map((host) => host.stop("SIGKILL"))));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

/** The addresses and the data of a member, for whichever program runs there. */
class Host {
  readonly data = mkdtempSync(join(directory, "data-"));
  readonly name: string;
  readonly url: string;
  readonly peerUrl: string;
  readonly argv: string[];
  #child: ChildProcess | undefined;

  constructor(name: string, port: number, peerPort: number) {
    this.name = name;
    this.url = `http://127.0.0.1:${port}`;
    this.peerUrl = `http://127.0.0.1:${peerPort}`;
    const addresses = [`--listen-client-urls=${this.url}`, `--listen-peer-urls=${this.peerUrl}`];
    this.argv = ["node", `--name=${name}`, `--data-dir=${this.data}`, "--log-level=error", ...addresses];
    hosts.push(this);
  }

  async run(program: ReleasedProgram, awaited = "/readyz"): Promise<void> {
    await this.stop("SIGTERM");
    this.#child = program.start(this.argv);
    await until(async () => (await fetch(`${this.url}${awaited}`).catch(() => undefined))?.ok === true);
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    if (this.#child?.exitCode === null && this.#child.signalCode === null) await stopped(this.#child, signal);
  }

  async version(): Promise<number> {
    return ((await (await fetch(`${this.url}/admin/v1/status`)).json()) as MemberStatus).machineVersion;
  }

  async raiseVersion(): Promise<void> {
    const admin = new AdminClient(this.url);
    await admin.raiseVersion({ timeoutMs: 60_000 }).finally(() => admin.close());
  }

  concord(...argv: string[]): Promise<Result> {
    return today.concord(argv, { url: this.url });
  }

  /** Everything but the lock and who held it last. */
  contents(): string[][] {
    const files = filesWith(this.data, /^(?!lock)/);
    return files.map((path) => [path, createHash("sha256").update(readFileSync(path)).digest("hex")]);
  }
}

const newHost = async (name: string): Promise<Host> => new Host(name, await freePort(), await freePort());
const listOf = (...all: Host[]): string =>
  `--initial-cluster=${all.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join()}`;

async function found(
  founder: ReleasedProgram,
  second: ReleasedProgram,
  third: ReleasedProgram,
): Promise<[Host, Host, Host]> {
  const [a, b, c] = [await newHost("a"), await newHost("b"), await newHost("c")];
  for (const host of [a, b, c]) host.argv.push(listOf(a, b, c));
  await Promise.all([a.run(founder), b.run(second), c.run(third)]);
  return [a, b, c];
}

async function expectNoWayBack(host: Host): Promise<void> {
  await host.stop("SIGTERM");
  const before = host.contents();
  const { status, out, err } = await old.concord(host.argv);
  expect(status).not.toBe(0);
  expect(out + err).toContain("has format version 2");
  expect(host.contents()).toEqual(before);
}

test(
  "no write fails or is lost in an upgrade, a rollback, another upgrade and the raise",
  { timeout: TIMEOUT_MS },
  async () => {
    const all = await found(old, old, old);
    const [a, b, c] = all;
    await using store = await connect({ endpoints: all.map(({ url }) => url) });
    const written: string[] = [];
    const failures: unknown[] = [];
    const end = new AbortController();
    const load = (async (): Promise<void> => {
      for (let count = 0; !end.signal.aborted; count += 1) {
        const key = `load/${count}`;
        await store.put(key, key, { timeoutMs: 60_000 }).then(
          () => written.push(key),
          (error: unknown) => failures.push(error),
        );
      }
    })();
    const install = async (program: ReleasedProgram, on: readonly Host[]): Promise<void> => {
      for (const host of on) {
        await host.run(program);
        const wanted = written.length + 20;
        await until(() => Promise.resolve(written.length >= wanted));
      }
    };
    try {
      await install(today, all);
      // So much log that each member writes a checkpoint, which the old release must read.
      for (let count = 0; count < 40; count += 1)
        await store.put("large", randomBytes(1_000_000), { timeoutMs: 60_000 });
      await install(old, all);
      await install(today, [a, b]);
      for (const leader of [b, c]) {
        expect(await a.concord("members", "transfer-leadership", leader.name)).toMatchObject({ status: 0 });
        await expect(a.raiseVersion()).rejects.toThrow('Member "c" runs an older release');
      }
      await install(today, [c]);
      expect(await a.version()).toBe(1);
      await c.raiseVersion();
      for (const host of all) {
        await until(async () => (await host.version()) === 2);
        await expectNoWayBack(host);
        await install(today, [host]);
      }
    } finally {
      end.abort();
      await load;
    }
    expect(failures).toEqual([]);
    for (const key of written) expect((await store.get(key))?.text()).toBe(key);
  },
);

test("a founding with members of both releases begins at version 1", { timeout: TIMEOUT_MS }, async () => {
  for (const all of [await found(today, old, today), await found(old, today, today)])
    for (const host of all) expect(await host.version()).toBe(1);
});

test(
  "the old release neither joins a new cluster nor opens its data or what is restored from it",
  { timeout: TIMEOUT_MS },
  async () => {
    const [a, b, c] = await found(today, today, today);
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
    // The founder, one that began with a snapshot, and one that never ran.
    for (const host of [a, b, restored]) await expectNoWayBack(host);
  },
);
