import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { unpacked } from "../../../common/objects/packing.ts";
import { fileLocation } from "../../../common/objects/file-location.ts";
import type { Folder } from "../../../common/objects/location.ts";
import { KEYS, readKeys } from "../../../hub/history/backup/layout.ts";
import { History } from "../../../hub/history/index.ts";
import { openEngine } from "../../../hub/history/open.ts";
import { ConcordJournal } from "../../../hub/journal/concord-journal.ts";
import { connect } from "../../../node/client/connect.ts";
import { op } from "../../../node/client/store/operations.ts";
import { Concord } from "../../../node/index.ts";
import { shellBlock } from "../../repository/documents.ts";
import { Child } from "../../support/child.ts";
import { runHubCommand } from "../../support/hub/command.ts";
import { startTestHub } from "../../support/hub/hub.ts";
import { exportKeyOf, restoreByHand, temporaryPaths } from "../../support/hub/backups.ts";
import { textsOf } from "../../support/hub/reading.ts";
import { HubCluster } from "../../support/hub/cluster.ts";
import { newBucket, newCluster } from "../../support/hub/servers.ts";

/** Returns the files below a directory that contain these bytes. */
const filesWith = (directory: string, bytes: Uint8Array): string[] =>
  globSync(`${directory}/**`).filter(
    (path) => statSync(path).isFile() && readFileSync(path).includes(Buffer.from(bytes)),
  );

const nothing = () => Promise.resolve();

/** Returns a history whose backup has Ann in a file, and Bob in the journal. */
async function backedUp() {
  const at = temporaryPaths();
  const store = await Concord.open({ dataDir: at("hub/store") });
  const engine = await openEngine({ dataDir: at("hub"), store, partitions: 2 });
  onTestFinished(() => engine.close().then(() => store.close()));
  await engine.append("ann", [{ text: "filed" }]);
  await engine.flush();
  await engine.append("bob", [{ text: "journaled" }]);
  await exportKeyOf(at("hub"));
  await engine.backup(at("backup"));
  const encryptionKeyFile = at("hub/encryption.key");
  const restore = (flags: string[], env = {}, backup = at("backup")) =>
    runHubCommand(["restore", backup, `--encryption-key-file=${encryptionKeyFile}`, ...flags], { env });
  const keyEntry = async (name: string) => (await store.read(`hub/data/people/${engine.pseudonymOf(name)}`))!.value;
  return { at, engine, restore, keyEntry, options: { encryptionKeyFile, partitions: 2 } };
}

test("a backup fails until the key in the data directory has been exported, also after a rotation", async () => {
  const at = temporaryPaths();
  const keyFile = at("hub/encryption.key");
  const backUp = async (name: string, options = {}) => {
    await using history = await History.open({ dataDir: at("hub"), partitions: 2, ...options });
    return await history.backup(at(name));
  };
  const exportKey = async () => (await runHubCommand(["export-key", `--data-dir=${at("hub")}`])).out;
  await expect(backUp("first")).rejects.toThrow(/is saved, but its key is not.*concord hub export-key/);
  const key = await exportKey();
  writeFileSync(at("saved.key"), key);
  const verified = await runHubCommand(["verify", at("first"), `--encryption-key-file=${at("saved.key")}`]);
  expect(verified).toMatchObject({ status: 0 });
  await backUp("second");

  writeFileSync(keyFile, `${Buffer.alloc(32, 7).toString("base64")}\n${key}`);
  await expect(backUp("rotated", { encryptionKeyFile: keyFile })).rejects.toThrow("its key is not");
  cpSync(keyFile, at("elsewhere.key"));
  await backUp("third", { encryptionKeyFile: at("elsewhere.key") });
});

describe("a restore", () => {
  test("repeats later erasures, and needs a choice if it cannot be sure to have them all", async () => {
    const { at, engine, restore, keyEntry, options } = await backedUp();
    // LevelDB compresses the start of the entry, because it resembles that of Bob's. The rest is random.
    const key = (await keyEntry("ann")).subarray(32, 64);
    await engine.erase("ann");
    renameSync(at("hub/history"), at("hidden"));
    const plain = `--data-dir=${at("plain")}`;
    expect(await restore([plain])).toMatchObject({ status: 78, err: expect.stringContaining("is gone") });
    expect((await restore([plain, "--allow-lost-erasures"])).err).toContain("erased after this backup are back");
    expect(filesWith(at("plain"), key)).not.toEqual([]);
    renameSync(at("hidden"), at("hub/history"));

    const result = await restore([`--data-dir=${at("new")}`]);
    expect(result).toMatchObject({ status: 0, out: expect.stringContaining("erased since: 1"), err: "" });
    for (const secret of [key, readFileSync(options.encryptionKeyFile)])
      expect(filesWith(at("new"), secret)).toEqual([]);
    await using restored = await History.open({ dataDir: at("new"), ...options });
    expect((await restored.people()).items).toMatchObject([{ name: "bob" }]);

    // The old folder lacks the erasures of the restored hub.
    expect((await restore([`--data-dir=${at("again")}`])).err).toContain(
      `restored or moved to "${at("new/history")}/"`,
    );

    // The erasure is passed on by the restored folder, and by its backups.
    await restored.backup(at("later"));
    const again = await restore([`--data-dir=${at("again")}`, `--current-history=${at("later/history")}`]);
    expect(again.out).toContain("erased since: 1");
  });

  test("has no trace of a key that was erased before the backup", async () => {
    const { at, engine, keyEntry } = await backedUp();
    const key = Buffer.from(await keyEntry("ann"));
    const snapshotOf = async (name: string) =>
      Buffer.concat(await Array.fromAsync(unpacked(fileLocation(at(name, "store.zst")))));
    await engine.erase("ann");
    await engine.backup(at("later"));
    expect([(await snapshotOf("backup")).includes(key), (await snapshotOf("later")).includes(key)]).toEqual([
      true,
      false,
    ]);
  });

  test("does not bring back a person who was erased during the backup", async () => {
    const at = temporaryPaths();
    let meanwhile: (() => Promise<unknown>) | undefined;
    const wrapFolder = (folder: Folder): Folder => ({
      ...folder,
      async readEnd(name, bytes) {
        const work = meanwhile;
        meanwhile = undefined;
        await work?.();
        return folder.readEnd(name, bytes);
      },
    });
    await using history = await History.open({ dataDir: at("hub"), partitions: 2, wrapFolder });
    await history.append("ann", { text: "filed" });
    await history.flush();
    await history.append("ann", { text: "journaled" });
    await exportKeyOf(at("hub"));
    meanwhile = () => history.erase("ann");
    expect(await history.backup(at("backup"))).toMatchObject({ people: 0, damagedFiles: [] });
    const flags = [`--encryption-key-file=${at("hub/encryption.key")}`, `--data-dir=${at("new")}`];
    expect((await runHubCommand(["restore", at("backup"), ...flags])).out).toContain("erased since: 1");
    await using restored = await History.open({
      dataDir: at("new"),
      encryptionKeyFile: at("hub/encryption.key"),
      partitions: 2,
    });
    expect((await restored.people()).items).toEqual([]);
  });

  test("of an embedded store with a topic needs that topic only if the backup is of 0.2.0", async () => {
    const [at, broker] = [temporaryPaths(), await newCluster()];
    const topic = Object.assign(new ConcordJournal(broker, "topic/"), { id: "topic", close: nothing, trim: nothing });
    const openKafka = () => Promise.resolve(topic);
    {
      await using history = await History.open({ dataDir: at("hub"), partitions: 2, openKafka });
      for (const person of ["ann", "bob"]) await history.append(person, { text: "in the topic" });
      await exportKeyOf(at("hub"));
      await history.backup(at("backup"));
      await history.erase("bob");
    }
    cpSync(at("backup"), at("old"), { recursive: true, filter: (path) => !path.endsWith(".jsonl.zst") });
    for (const name of ["backup", "old"]) {
      const flags = [`--encryption-key-file=${at("hub/encryption.key")}`, `--current-history=${at("hub/history")}`];
      const { out } = await runHubCommand(["restore", at(name), `--data-dir=${at(`from-${name}`)}`, ...flags]);
      expect(out.includes("still needs its topic")).toBe(name === "old");
      await using restored = await History.open({
        dataDir: at(`from-${name}`),
        encryptionKeyFile: at("hub/encryption.key"),
        partitions: 2,
        ...(name === "old" && { openKafka }),
      });
      expect([await textsOf(restored, "ann"), await textsOf(restored, "bob")]).toEqual([["in the topic"], []]);
    }
  });

  test("overwrites nothing", async () => {
    const [{ at, restore }, cluster] = await Promise.all([backedUp(), newCluster()]);
    mkdirSync(at("used"));
    cpSync(at("hub/encryption.key"), at("used/file"));
    await cluster.put("hub/data/key", "mine");
    const [fresh, endpoints] = [`--data-dir=${at("new")}`, `--endpoints=${cluster.clientUrls[0]}`];
    for (const [flags, cause] of [
      [[`--data-dir=${at("used")}`], "is not empty"],
      [[`--data-dir=${at("hub")}`], "overlaps"],
      [[`--data-dir=${at("backup/new")}`], "overlaps"],
      [[fresh, `--history=${at("used")}`], "is not empty"],
      [[fresh, `--history=${at("hub/history")}`], "overlaps"],
      [[`--data-dir=${at("used")}`, `--encryption-key-file=${at("used/file")}`], "Move it elsewhere"],
      [[fresh, `--current-history=${at("used")}`], "not a folder of the history"],
      [[fresh, "--prefix=other/"], "Check --prefix"],
      [[endpoints], "--history"],
      [[endpoints, `--history=${at("new")}`], "has keys below"],
    ] as const)
      expect((await restore([...flags])).err, flags.join(" ")).toContain(cause);
    expect([globSync(at("used/*")), existsSync(at("new"))]).toEqual([[at("used/file")], false]);
    expect((await cluster.list({ prefix: "" })).map(({ key }) => key)).toEqual(["hub/data/key"]);
  });

  test("with --dry-run checks the places while the cluster still has its keys, and writes nothing", async () => {
    const [{ at, restore }, cluster] = await Promise.all([backedUp(), newCluster()]);
    await cluster.put("hub/data/key", "mine");
    const flags = ["--dry-run", `--endpoints=${cluster.clientUrls[0]}`, `--current-history=${at("hub/history")}`];
    const inside = await restore([...flags, `--history=${at("hub/history/new")}`]);
    expect([inside.status === 0, inside.err]).toEqual([false, expect.stringContaining("overlaps")]);
    expect(await restore([...flags, `--history=${at("new")}`])).toMatchObject({ status: 0 });
    expect(existsSync(at("new"))).toBe(false);
    expect((await cluster.list({ prefix: "" })).map(({ key }) => key)).toEqual(["hub/data/key"]);
  });

  test("by the manual's commands for Kubernetes deletes nothing if a check fails, and can be repeated", async () => {
    const at = temporaryPaths();
    const follow = (text: string, before = "") => {
      const block = shellBlock("docs/hub/runbooks.md", text).replace("/var/lib/concord", at("volume"));
      return new Child("sh", ["-c", before + block]).exited;
    };
    const refused = await follow("concord del", 'concord() { echo "$@"; false; }\n');
    expect(refused.out).toMatch(/^hub restore .* --dry-run\n$/);

    for (const name of ["first", "second"]) {
      mkdirSync(at("volume/restored", name), { recursive: true });
      expect(await follow("replaced-")).toMatchObject({ status: 0 });
    }
    expect(await follow("replaced-")).toMatchObject({ status: 1 });
    expect(globSync(at("volume/history/*"))).toEqual([at("volume/history/second")]);
    expect(globSync(at("volume/replaced-*/first"))).toHaveLength(1);
  });

  test.for(["a directory", "a cluster"])("to %s that fails opens nothing, and can be repeated", async (kind) => {
    const [{ at, restore, options }, store, bucket] = await Promise.all([backedUp(), newCluster(), newBucket()]);
    const [history, { env }] = ["s3://bucket/new", bucket];
    const flags = [
      `--history=${history}`,
      kind === "a cluster" ? `--endpoints=${store.clientUrls[0]}` : `--data-dir=${at("new")}`,
    ];
    const open = () =>
      History.open({ ...options, history, env, ...(kind === "a cluster" ? { store } : { dataDir: at("new") }) });
    let idWrites = 0;
    for (const fails of [
      /^PUT .*parquet/,
      { test: (request: string) => /^PUT .*_history-id/.test(request) && ++idWrites > 1 },
    ]) {
      bucket.answers = (request) => (fails.test(request) ? [403] : undefined);
      expect((await restore(flags, env)).status).toBe(74);
      await expect(open()).rejects.toThrow(/did not finish|belongs to another store/);
    }
    bucket.answers = () => undefined;
    expect((await restore(flags, env)).status).toBe(0);
    await using restored = await open();
    expect([await textsOf(restored, "ann"), await textsOf(restored, "bob")]).toEqual([["filed"], ["journaled"]]);
    expect((await restored.append("bob", { text: "new" })).changed).toBeGreaterThan(2);
  });

  test("lets the operator sign in, also after the manual's steps, and keeps the old token valid", async () => {
    const at = temporaryPaths();
    const start = async (name: string) => {
      const hub = await startTestHub({
        dataDir: at(name),
        ...(name === "new" && { encryptionKeyFile: at("hub/encryption.key") }),
      });
      const run = async (...words: string[]) =>
        (await runHubCommand([...words, `--url=${hub.url}`, `--data-dir=${at(name)}`])).status;
      return { run, [Symbol.asyncDispose]: () => hub.close() };
    };
    {
      await using hub = await start("hub");
      await exportKeyOf(at("hub"));
      expect(await hub.run("backup", at("backup"))).toBe(0);
    }
    await runHubCommand([
      "restore",
      at("backup"),
      `--data-dir=${at("new")}`,
      `--encryption-key-file=${at("hub/encryption.key")}`,
    ]);
    await restoreByHand(at("backup"), at("manual"), at("hub/encryption.key"));
    for (const name of ["new", "manual"]) {
      await using hub = await start(name);
      expect(await hub.run("account", "list")).toBe(0);
      expect(await hub.run("account", "list", `--token-file=${at("hub/store/root-token")}`)).toBe(0);
    }
    expect(readFileSync(at("new/store/root-token"))).not.toEqual(readFileSync(at("hub/store/root-token")));
    // An operator who removes the file does not get another one.
    rmSync(at("new/store/root-token"));
    await (await start("new"))[Symbol.asyncDispose]();
    expect(existsSync(at("new/store/root-token"))).toBe(false);
  });
});

describe("a backup of a cluster", () => {
  test("has the keys of one revision, although they exceed a response and compactions overtake it", async () => {
    const [at, cluster] = [temporaryPaths(), await newCluster()];
    await using store = await connect({ endpoints: cluster.clientUrls });
    const engine = await openEngine({ dataDir: at("hub"), store, partitions: 2 });
    await exportKeyOf(at("hub"));
    const large = Buffer.alloc(1_000_000);
    for (let number = 0; number < 68; number++) await cluster.put(`hub/data/large/${number}`, large);
    // These keys are on the first and on the last page. Each round changes both, and replaces a third one.
    let round = 0;
    const change = () =>
      cluster.txn({
        then: [
          ...["a", "z", `z-${(round += 1)}`].map((name) => op.put(`hub/data/${name}`, String(round))),
          op.delete(`hub/data/z-${round - 1}`),
        ],
      });
    for (let number = 0; number < 1000; number++) await cluster.put(`hub/data/small/${number}`, "");
    await change();
    const page = store.page.bind(store);
    using _paging = vi.spyOn(store, "page").mockImplementation(async (selection, options) => {
      if (options?.valueBytesMax !== undefined) {
        const { revision } = await change();
        // The newest change stays, as it does under any retention.
        await cluster.compact(revision - 1);
      }
      return page(selection, options);
    });
    await engine.backup(at("backup"));
    await engine.close();

    const rows = await Array.fromAsync(readKeys(fileLocation(at("backup", KEYS))));
    const own = rows.filter(({ key }) => /\/(?:a|z|z-\d+)$/.test(key)).map(({ key, value }) => [key, String(value)]);
    const saved = own[0]![1];
    expect(own.toSorted()).toEqual(["a", "z", `z-${saved}`].map((name) => [`hub/data/${name}`, saved]));
    expect(Number(saved)).toBeLessThan(round);
    expect(rows.filter(({ value }) => large.equals(value))).toHaveLength(68);
    expect(new Set(rows.map(({ key }) => key)).size).toBe(rows.length);
  });

  test.for(["the store", "a topic"])("with the journal in %s goes to a cluster or to a single hub", async (where) => {
    const [at, cluster, other, bucket] = [temporaryPaths(), await newCluster(), await newCluster(), await newBucket()];
    await using store = await connect({ endpoints: cluster.clientUrls });
    await store.put("other/key", "not the hub's");
    const topic = Object.assign(new ConcordJournal(store, "topic/"), { id: "topic", close: nothing, trim: nothing });
    const openKafka = where === "a topic" ? () => Promise.resolve(topic) : undefined;
    const { env } = bucket;
    const engine = await openEngine({ dataDir: at("hub"), store, partitions: 2, env, openKafka });
    await exportKeyOf(at("hub"));
    const long = "x".repeat(100_000);
    await engine.append("ann", [{ text: "filed" }]);
    await engine.flush();
    await engine.append("ann", [{ text: long }]);
    await engine.append("bob", [{ text: "erased later" }]);
    const page = store.page.bind(store);
    // A compaction overtakes every read of the keys that has more than one page.
    const paging = vi.spyOn(store, "page").mockImplementation(async (selection, options) => {
      if (options?.revision) await store.compact((await store.put("other/key", "not the hub's")).revision);
      return page(selection, options);
    });
    expect(await engine.backup("s3://bucket/backup")).toMatchObject({ people: 2, damagedFiles: [] });
    expect(paging.mock.settledResults).toContainEqual(expect.objectContaining({ type: "rejected" }));
    paging.mockRestore();
    const erasedKey = `hub/data/people/${engine.pseudonymOf("bob")}`;
    await engine.erase("bob");
    await engine.close();

    const encryptionKeyFile = at("hub/encryption.key");
    const restore = [
      "restore",
      "s3://bucket/backup",
      `--encryption-key-file=${encryptionKeyFile}`,
      `--current-history=${at("hub/history")}`,
    ];
    expect(await runHubCommand([...restore, `--data-dir=${at("single")}`], { env })).toMatchObject({
      status: 0,
      err: "",
    });
    const toCluster = [`--endpoints=${other.clientUrls[0]}`, `--history=${at("shared")}`];
    expect((await runHubCommand([...restore, ...toCluster], { env })).status).toBe(0);
    expect(await other.count({ prefix: "other/" })).toBe(0);
    for (let revision = 1; revision <= other.status().revision; revision++)
      expect(other.get(erasedKey, { revision })).toBeUndefined();
    for (const place of [{ dataDir: at("single") }, { store: other, history: at("shared"), openKafka }]) {
      await using restored = await History.open({ ...place, encryptionKeyFile, partitions: 2 });
      expect([await textsOf(restored, "ann"), await textsOf(restored, "bob")]).toEqual([["filed", long], []]);
    }
  });

  test("has the people of all hubs, while they write, flush and merge", async () => {
    const [at, cluster] = [temporaryPaths(), await HubCluster.open()];
    const hubs = [await cluster.join(), await cluster.join()] as const;
    const [{ engine }, people] = [hubs[0], hubs.map((hub) => hub.own())];
    const state = { written: 0, isWriting: true };
    const writing = (async () => {
      for (; state.isWriting; state.written++) {
        await Promise.all(people.map((person) => engine.append(person, [{ id: `m${state.written}`, text: "new" }])));
        await Promise.all(people.map((person) => engine.update(person, "m0", { text: `edit ${state.written}` })));
        await engine.flush();
      }
    })();
    await expect.poll(() => state.written).toBeGreaterThan(14);
    const { written } = state;
    await exportKeyOf(cluster.directory);
    const report = await engine.backup(at("backup")).finally(() => (state.isWriting = false));
    await writing;
    expect(report).toMatchObject({ people: 2, damagedFiles: [] });
    const flags = [`--encryption-key-file=${cluster.directory}/encryption.key`, `--data-dir=${at("new")}`];
    expect((await runHubCommand(["restore", at("backup"), ...flags])).status).toBe(0);
    await using restored = await History.open({
      dataDir: at("new"),
      encryptionKeyFile: `${cluster.directory}/encryption.key`,
      partitions: 4,
    });
    for (const person of people) expect((await textsOf(restored, person)).length).toBeGreaterThanOrEqual(written);
  });
});
