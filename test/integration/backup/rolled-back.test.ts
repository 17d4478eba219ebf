import { randomBytes } from "node:crypto";
import { cpSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { folderOf } from "../../../common/objects/locations.ts";
import { archivesIn } from "../../../node/backup/archive.ts";
import type { ShipperState } from "../../../node/backup/shipper.ts";
import { AdminClient } from "../../../node/client/admin-client.ts";
import { connect } from "../../../node/client/connect.ts";
import type { NodeServer } from "../../../node/server.ts";
import { runCommand } from "../../support/command.ts";
import { IS_DEEP } from "../../support/depth.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { freePort } from "../../support/free-port.ts";
import { ServerCluster } from "../../support/server-cluster.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { until } from "../../support/wait.ts";
import { allocate, type MemberAddress, memberAt } from "../fixtures.ts";
import { startShipper } from "./shipper.ts";

let directory: string;
let prefix: string;

beforeEach(() => {
  directory = temporaryFolder();
  prefix = join(directory, "backup");
});

/** A cluster of one member, whose disk can be copied and put back. */
class Machine {
  readonly #root: string;
  readonly #address: MemberAddress;
  #server: NodeServer | undefined;

  private constructor(root: string, address: MemberAddress) {
    this.#root = root;
    this.#address = address;
  }

  static async create(name: string): Promise<Machine> {
    const machine = new Machine(join(directory, name), await allocate("a"));
    onTestFinished(() => machine.stop());
    return machine;
  }

  get url(): string {
    return this.#address.client;
  }

  /** @param disk - a copy that replaces the data */
  async start(disk?: string): Promise<void> {
    await this.stop();
    if (disk !== undefined) {
      rmSync(this.#root, { recursive: true, force: true });
      cpSync(disk, this.#root, { recursive: true });
    }
    this.#server = memberAt(this.#root, this.#address, []);
    await this.#server.start();
    await this.#server.ready();
  }

  async stop(): Promise<void> {
    await this.#server?.stop();
    this.#server = undefined;
  }

  async copyDisk(): Promise<string> {
    await this.stop();
    const disk = temporaryFolder();
    cpSync(this.#root, disk, { recursive: true });
    await this.start();
    return disk;
  }

  write(count: number, value: string | Buffer): Promise<number> {
    return write([this.url], count, value);
  }

  /** Writes until the member no longer has its present log, and then restarts it. */
  async compactLog(): Promise<number> {
    await using admin = new AdminClient(this.url);
    const { appliedIndex } = await admin.status();
    for (;;) {
      const revision = await this.write(3, randomBytes(500_000));
      const stream = await admin.log(appliedIndex).catch(() => undefined);
      stream?.destroy();
      if (stream !== undefined) continue;
      // An earlier restart would interrupt the checkpoint, which a busy machine would then never complete.
      await this.start();
      return revision;
    }
  }
}

async function write(endpoints: readonly string[], count: number, value: string | Buffer): Promise<number> {
  await using store = await connect({ endpoints: [...endpoints] });
  let revision = 0;
  for (let at = 0; at < count; at += 1) ({ revision } = await store.put(`k${at}`, value));
  return revision;
}

async function ship(endpoints: string, location = prefix, ...flags: string[]) {
  const address = `127.0.0.1:${await freePort()}`;
  const stop = startShipper([location, `--metrics-address=${address}`, ...flags], { endpoints });
  const state = async (): Promise<ShipperState | undefined> => {
    const response = await fetch(`http://${address}/status`).catch(() => undefined);
    return response?.json() as Promise<ShipperState | undefined>;
  };
  const reaches = (revision: number) =>
    until(
      async () => (await archivesIn(await folderOf(`${location}/`, {})))[0]?.ranges().at(-1)?.to.revision === revision,
      {
        intervalMs: 250,
      },
    );
  const diverges = async (): Promise<ShipperState | undefined> => {
    await until(async () => (await state())?.diverged === true, { intervalMs: 250 });
    expect((await fetch(`http://${address}/readyz`)).status).toBe(503);
    return state();
  };
  return { stop, state, reaches, diverges };
}

const filesIn = (folder: string, pattern = /\.zst$/): readonly string[] =>
  readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((name) => pattern.test(name))
    .toSorted();

const marked = () => until(() => filesIn(prefix, /diverged-\d+-\d+$/).length > 0, { intervalMs: 250 });
const verify = (...flags: string[]) => runCommand(["snapshot", "verify", `${prefix}/`, "-o", "json", ...flags]);
/** Flags with which a shipper would replace the backup at once. */
const EAGER = ["--whole-every=1s", "--keep=1s"];

/** Ships a cluster, and returns a disk that lacks its last 20 writes. */
async function shippedCluster() {
  const machine = await Machine.create("original");
  await machine.start();
  await machine.write(3, "shared");
  const disk = await machine.copyDisk();
  const shipper = await ship(machine.url);
  await shipper.reaches(await machine.write(1, "old"));
  const revision = await machine.write(20, "old");
  await shipper.reaches(revision);
  return { machine, disk, shipper, revision };
}

describe("the shipper of a rolled-back cluster", () => {
  test.each([
    ["is behind the backup", 2],
    ["has the same index, term and revision as the backup", 21],
    ["has passed the backup's end", 40],
  ])("changes nothing if the cluster %s", async (_, writes) => {
    const { machine, disk, shipper, revision } = await shippedCluster();
    await shipper.stop();
    const files = filesIn(prefix);
    await machine.start(disk);
    await machine.write(writes, "new");
    const next = await ship(machine.url, prefix, ...EAGER);
    const state = await next.diverges();
    expect(state?.to?.revision).toBe(revision);
    expect(state?.fault).toMatch(new RegExp(`up to revision ${revision} \\(20.*rolled back.*snapshot restore`));
    await marked();
    await next.stop();
    expect(filesIn(prefix)).toEqual(files);
  });

  test("is recognized by its cluster time if it has compacted its log before the shipper starts", async () => {
    const { machine, disk, shipper } = await shippedCluster();
    const copy = await Machine.create("copy");
    await copy.start(disk);
    await copy.write(40, "new");
    await copy.compactLog();
    // The original has now run for longer than the copy.
    await shipper.reaches(await machine.write(1, "old"));
    await shipper.stop();
    await (await ship(copy.url)).diverges();
  });

  test("notices without a restart, remembers after a compaction, and ships a restore of the backup", async () => {
    const { machine, disk, shipper, revision } = await shippedCluster();
    await machine.start(disk);
    const clusterId = (await shipper.diverges())?.clusterId ?? "";
    await marked();
    await shipper.stop();
    const files = filesIn(prefix);
    await machine.write(40, "new");
    const present = await machine.compactLog();
    const later = await ship(machine.url, prefix, ...EAGER);
    await later.diverges();
    expect(filesIn(prefix)).toEqual(files);
    await (await ship(machine.url, join(directory, "elsewhere"))).reaches(present);

    const restoredDisk = temporaryFolder();
    const restore = [
      "snapshot",
      "restore",
      `${prefix}/${clusterId}/`,
      "--data-dir",
      join(restoredDisk, "a"),
      "--name",
      "a",
    ];
    expect(await runCommand(restore)).toMatchObject({ status: 0, err: "" });
    await machine.start(restoredDisk);
    await using store = await connect({ endpoints: [machine.url] });
    expect((await store.list({ prefix: "" })).map((row) => row.text())).toEqual(Array(20).fill("old"));
    const restored = await machine.write(1, "restored");
    expect(restored).toBeGreaterThan(revision);
    await later.reaches(restored);
    expect(await later.state()).toMatchObject({ diverged: false });
  });
});

// These shippers wait for 20 seconds to see whether another one is running.
describe.runIf(IS_DEEP)("in a restore drill", () => {
  test("only the copy's shipper stops, even after both clusters have compacted their logs", async () => {
    const { machine, disk, shipper } = await shippedCluster();
    const copy = await Machine.create("copy");
    await copy.start(disk);
    await copy.write(40, "new");
    const drill = await ship(copy.url, prefix, ...EAGER);
    await drill.diverges();
    await marked();
    await shipper.reaches(await machine.write(1, "old"));
    await drill.stop();
    await copy.write(40, "new");
    await copy.compactLog();
    const compacted = await ship(copy.url, prefix, ...EAGER);
    await compacted.diverges();
    await until(() => filesIn(prefix, /diverged-\d+-\d+$/).length === 2, { intervalMs: 250 });
    await shipper.reaches(await machine.write(1, "old"));
    await shipper.stop();
    const revision = await machine.compactLog();
    await (await ship(machine.url)).reaches(revision);
    expect(await compacted.state()).toMatchObject({ diverged: true });
    expect(await verify()).toMatchObject({ status: 0 });
  });

  test("a copy that has every write of an idle original stops too", async () => {
    const { machine, shipper } = await shippedCluster();
    const disk = temporaryFolder();
    // The member is idle, so its files are consistent.
    cpSync(join(directory, "original"), disk, { recursive: true, filter: (path) => !/lock|\.sock$/i.test(path) });
    const copy = await Machine.create("copy");
    await copy.start(disk);
    await copy.write(5, "new");
    await (await ship(copy.url)).diverges();
    const revision = await machine.write(1, "old");
    await shipper.reaches(revision);
    expect(JSON.parse((await verify()).out)).toMatchObject({ revision, gaps: [] });
  });
});

test("a lagging member and elections are no divergence", async () => {
  const cluster = await ServerCluster.start(SILENT_LOGGER);
  onTestFinished(() => cluster.stop());
  const [lagging = "", ...others] = cluster.urls;
  const first = await ship(cluster.urls.join(","));
  await first.reaches(await write(others, 1, "v"));
  await cluster.servers[0]?.stop();
  await first.reaches(await write(others, 20, "v"));
  for (const server of cluster.servers.slice(1)) await server.stop();
  await cluster.restart(0);
  const second = await ship(lagging);
  await until(async () => ((await second.state())?.fault ?? "") !== "", { intervalMs: 250 });
  expect([await first.state(), await second.state()]).toMatchObject([{ diverged: false }, { diverged: false }]);
  for (const position of [1, 2]) await cluster.restart(position);
  const revision = await write(others, 1, "v");
  for (const shipper of [first, second])
    await until(async () => (await shipper.state())?.to?.revision === revision, { intervalMs: 250 });
  expect(filesIn(prefix, /diverged/)).toEqual([]);
});

describe("a folder that mixes two histories", () => {
  /** Copies files of another backup into the folder, as a shipper of 0.3.0 would have written them. */
  const mixIn = (from: string, pattern: RegExp): void => {
    for (const name of filesIn(from, pattern)) cpSync(join(from, name), join(prefix, name));
  };

  test("is not restored from a new full backup and the old log", async () => {
    const { machine, disk, shipper, revision } = await shippedCluster();
    await shipper.stop();
    await machine.start(disk);
    const other = join(directory, "other");
    const present = await machine.write(10, "new");
    await (await ship(machine.url, other)).reaches(present);
    mixIn(other, /snapshot-.*\.zst$/);
    const { status, err } = await verify();
    expect([status, err]).toEqual([74, expect.stringContaining("mixes two histories")]);
    rmSync(/full backup \\?"(.*?)\\?"/.exec(err)?.[1] ?? "");
    expect(JSON.parse((await verify()).out)).toMatchObject({ revision });
  });

  test("is recognized in a backup of 0.3.0 whose terms and revisions coincide", async () => {
    cpSync(join(import.meta.dirname, "mixed-by-0.3.0"), prefix, { recursive: true });
    const { status, err } = await verify();
    expect([status, err]).toEqual([74, expect.stringContaining("Restore revision 34 ")]);
    expect(JSON.parse((await verify("--to-revision=34")).out)).toMatchObject({ keys: 30 });
  });

  test("is restored only up to where the new log continues the old one", async () => {
    const { machine, disk, shipper, revision } = await shippedCluster();
    await shipper.stop();
    const archiveAt = async (location: string) => (await archivesIn(await folderOf(`${location}/`, {})))[0];
    const end = (await archiveAt(prefix))?.end?.index ?? 0;
    let other: string;
    // A member also writes entries of its own. One that comes before the full backup would leave a gap in the log.
    do {
      await machine.start(disk);
      // The election takes an entry, so the new history reaches the backup's last index with an earlier revision.
      await machine.start();
      await using admin = new AdminClient(machine.url);
      let present = 0;
      while ((await admin.status()).appliedIndex < end) present = await machine.write(1, "new");
      other = temporaryFolder();
      const next = await ship(machine.url, other);
      await next.reaches(present);
      await next.reaches(await machine.write(10, "new"));
      await next.stop();
    } while ((await archiveAt(other))?.segments[0]?.after !== end);
    mixIn(other, /log-.*\.zst$/);
    for (const target of [[], ["--to-revision", String(revision + 2)]]) {
      const { status, err } = await verify(...target);
      expect([status, err]).toEqual([74, expect.stringContaining(`Restore revision ${revision} `)]);
    }
    expect(await verify("--to-revision", String(revision))).toMatchObject({ status: 0 });
  });
});
