import { existsSync, globSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import { ContinuousBackup, REPLACED_MS, WAIT_MS } from "../../../hub/history/backup/continuous.ts";
import { deleteReplaced } from "../../../hub/history/backup/replaced.ts";
import { History } from "../../../hub/history/index.ts";
import { openFolder } from "../../../hub/history/moving/copy.ts";
import { temporaryPaths } from "../../support/hub/backups.ts";
import { runHubCommand } from "../../support/hub/command.ts";
import { startTestHub, type TestHubOptions } from "../../support/hub/hub.ts";
import { textsOf } from "../../support/hub/reading.ts";
import { newBucket } from "../../support/hub/servers.ts";
import { POLL } from "../../support/wait.ts";

const TARGET = "s3://bucket/hub";

async function site() {
  const at = temporaryPaths();
  const bucket = await newBucket();
  const { env } = bucket;
  const encryptionKeyFile = at("hub.key");
  writeFileSync(encryptionKeyFile, Buffer.alloc(32, 1).toString("base64"));
  return {
    at,
    bucket,
    start: (name: string, options: TestHubOptions = {}) =>
      startTestHub({ dataDir: at(name), backupTo: TARGET, encryptionKeyFile, env, ...options }),
    run: (...words: string[]) => runHubCommand([...words, `--encryption-key-file=${encryptionKeyFile}`], { env }),
    open: (name: string) => History.open({ dataDir: at(name), encryptionKeyFile, partitions: 2 }),
    hasFullBackup: () => [...bucket.objects.keys()].some((key) => key.includes("/snapshot-")),
  };
}

function download(objects: ReadonlyMap<string, Buffer>, prefix: string, directory: string): void {
  for (const [key, bytes] of objects) {
    if (!key.startsWith(prefix)) continue;
    const path = join(directory, key.slice(prefix.length));
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, bytes);
  }
}

describe("a continuous backup", () => {
  test("is intact after each write to it, and restores a hub that has lost its disk, twice", async () => {
    // On a slow machine, a hub would stop before it has shipped its last changes.
    using _wait = vi.spyOn(WAIT_MS, "shutdown", "get").mockReturnValue(POLL.timeout);
    const { at, bucket, start, run, open, hasFullBackup } = await site();
    const states: Map<string, Buffer>[] = [];
    let file;
    {
      await using hub = await start("first");
      const { engine } = hub;
      for (const person of ["ann", "eve"]) await engine.append(person, [{ id: "m", text: "filed" }]);
      await engine.flush();
      await expect.poll(hasFullBackup).toBe(true);
      bucket.breaks = (request, isDone) => {
        if (isDone && /^(PUT|DELETE) /.test(request)) states.push(new Map(bucket.objects));
        return false;
      };
      await using history = await History.connect({ url: hub.url, token: hub.token });
      file = await history.upload("ann", Buffer.from("content"), { name: "a.txt" });
      await engine.update("ann", "m", { text: "edited" });
      await engine.append("ann", [{ text: "filed later" }]);
      await engine.flush();
      await engine.erase("eve");
      expect([...bucket.objects.keys()].filter((key) => key.includes("/removals/active/"))).toHaveLength(1);
      await engine.append("bob", [{ text: "last" }]);
      expect((await hub.call(hub.token, "GET /metrics")).text).toMatch(/^concord_hub_backup_behind_seconds [\d.]+$/m);
    }
    bucket.breaks = () => false;
    expect(states.length).toBeGreaterThan(8);
    for (const [number, objects] of states.entries()) {
      download(objects, "hub/", at(`state-${number}`));
      expect(await run("verify", at(`state-${number}`))).toMatchObject({ status: 0, err: "" });
    }

    rmSync(at("first"), { recursive: true });
    await expect(start("first")).rejects.toThrow("The hub has no data, but it has backups");
    expect(await run("restore", TARGET, `--data-dir=${at("first")}`)).toMatchObject({ status: 0, err: "" });
    {
      await using hub = await start("first");
      await hub.engine.append("bob", [{ text: "after the restore" }]);
    }
    rmSync(at("first"), { recursive: true });
    expect(await run("restore", TARGET, `--data-dir=${at("second")}`)).toMatchObject({ status: 0, err: "" });
    await using restored = await open("second");
    const texts = await Promise.all(["ann", "bob", "eve"].map((person) => textsOf(restored, person)));
    expect(texts).toEqual([["edited", "filed later"], ["last", "after the restore"], []]);
    expect(globSync(at("second/history/files/*", `${file.id}*`))).toHaveLength(2);
  });

  test("deletes the copy of a replaced hub, which erasures do not reach", async () => {
    using _wait = vi.spyOn(WAIT_MS, "shutdown", "get").mockReturnValue(POLL.timeout);
    using check = vi.spyOn(REPLACED_MS, "check", "get").mockReturnValue(10);
    const { at, bucket, start, run, open } = await site();
    const copies = () => new Set([...bucket.objects.keys()].flatMap((key) => /^hub\/\w+\/\w+\//.exec(key) ?? []));
    const isComplete = ({ event }: { event?: unknown }) => event === "shipping.full_backup_taken";
    {
      await using hub = await start("first");
      for (const person of ["ann", "eve"]) await hub.engine.append(person, [{ text: "Hi" }]);
      await hub.engine.flush();
      await expect.poll(() => hub.log.some(isComplete)).toBe(true);
      await hub.engine.updatePerson("ann", { optedOut: true });
      await expect.poll(() => [...bucket.objects.keys()].some((key) => key.endsWith("/opt-out"))).toBe(true);
    }
    const old = copies();
    expect(await run("restore", TARGET, `--data-dir=${at("second")}`)).toMatchObject({ status: 0 });
    {
      await using hub = await start("second");
      await hub.engine.erase("eve");
      await expect.poll(() => hub.log.some(isComplete)).toBe(true);
      const checks = check.mock.calls.length;
      await expect.poll(() => check.mock.calls.length).toBeGreaterThan(checks + 1);
      expect(copies().size).toBe(4);
      using _quiet = vi.spyOn(REPLACED_MS, "quiet", "get").mockReturnValue(0);
      await expect.poll(() => copies().intersection(old).size).toBe(0);
    }
    expect(await run("restore", TARGET, `--data-dir=${at("third")}`)).toMatchObject({ status: 0, err: "" });
    await using restored = await open("third");
    expect((await restored.people()).items).toMatchObject([{ name: "ann", optedOut: true }]);
  });

  test("keeps a copy with writes that the restored hub lacks", async () => {
    using _wait = vi.spyOn(WAIT_MS, "shutdown", "get").mockReturnValue(POLL.timeout);
    const { at, bucket, start, run, hasFullBackup } = await site();
    {
      await using hub = await start("first");
      await expect.poll(hasFullBackup).toBe(true);
      expect(await run("restore", TARGET, `--data-dir=${at("second")}`)).toMatchObject({ status: 0 });
      await hub.engine.append("bob", [{ text: "After the restore" }]);
    }
    await using hub = await start("second");
    await expect.poll(() => hub.log.some(({ event }) => event === "shipping.full_backup_taken")).toBe(true);
    const clusterId = String(hub.log.find(({ event }) => event === "shipping.started")?.["clusterId"]);
    expect([...bucket.objects.keys()].some((key) => key.startsWith(`hub/store/${clusterId}/`))).toBe(true);
    const [root, shipped] = [await openFolder(TARGET, bucket.env), await openFolder(`${TARGET}/store`, bucket.env)];
    expect(await deleteReplaced(root, shipped, clusterId, -Infinity)).toEqual([]);
  });

  test("is verified while the hub replaces and erases files, and still shows a lost one", async () => {
    // On a slow machine, a hub would stop before it has shipped its last changes.
    using _wait = vi.spyOn(WAIT_MS, "shutdown", "get").mockReturnValue(POLL.timeout);
    const { bucket, start, run } = await site();
    const { objects } = bucket;
    const reset = (state: ReadonlyMap<string, Buffer>): void => {
      objects.clear();
      for (const [key, bytes] of state) objects.set(key, bytes);
    };
    const messageFiles = () => [...objects.keys()].filter((key) => key.endsWith(".parquet"));
    {
      await using hub = await start("hub");
      for (const person of ["ann", "eve"]) await hub.engine.append(person, [{ id: "m", text: "filed" }]);
      await hub.engine.flush();
    }
    const [before, replaced] = [new Map(objects), messageFiles()];
    expect(replaced).toHaveLength(2);
    {
      await using hub = await start("hub");
      await hub.engine.update("ann", "m", { text: "edited" });
      await hub.engine.flush();
      await hub.engine.erase("eve");
      await expect.poll(() => replaced.filter((key) => objects.has(key))).toEqual([]);
    }
    const after = new Map(objects);
    const [successor = ""] = messageFiles();
    // The hub's changes arrive after the listing, just before the first file of messages is read.
    bucket.answers = (request) => {
      if (request.endsWith(".parquet")) reset(after);
      return undefined;
    };
    reset(before);
    expect(await run("verify", TARGET)).toMatchObject({ status: 0, err: "" });
    expect(messageFiles()).toEqual([successor]);

    after.delete(successor);
    reset(before);
    const { status, out } = await run("verify", TARGET);
    expect([status, out]).toEqual([74, expect.stringMatching(/^\S+\.parquet is missing\n$/)]);
  });

  test("copies a large attachment before its upload ends, so that the log does not wait for it", async () => {
    // On a slow machine, the first full backup alone causes a lag at which uploads do not wait.
    using _lag = vi.spyOn(ContinuousBackup.prototype, "secondsBehind", "get").mockReturnValue(0);
    const { bucket, start } = await site();
    await using hub = await start("hub");
    await expect.poll(() => hub.log.some(({ event }) => event === "shipping.full_backup_taken")).toBe(true);
    await using history = await History.connect({ url: hub.url, token: hub.token });
    const { id } = await history.upload("ann", Buffer.alloc(1 << 20), { name: "video.mp4" });
    const copies = () => bucket.requests.filter((request) => request.startsWith("PUT") && request.endsWith(id));
    expect(copies()).toHaveLength(1);
    await expect.poll(() => [...bucket.objects.keys()].some((key) => key.endsWith(`${id}.info`))).toBe(true);
    expect(copies()).toHaveLength(1);
  });

  test("reports an erasure that the target has not taken, and copies it later", async () => {
    const { bucket, start } = await site();
    await using hub = await start("hub");
    const hasLogged = (name: string) => hub.log.some(({ event }) => event === name);
    for (const person of ["ann", "eve"]) await hub.engine.append(person, [{ text: "Hi" }]);
    await expect.poll(() => hasLogged("shipping.full_backup_taken")).toBe(true);
    await hub.engine.erase("ann");
    expect(hasLogged("backup.erasure_pending")).toBe(false);
    bucket.answers = (request) => (request.startsWith("PUT") ? [405] : undefined);
    await hub.engine.erase("eve");
    expect(hasLogged("backup.erasure_pending")).toBe(true);
    bucket.answers = () => undefined;
    await expect.poll(() => [...bucket.objects.keys()].filter((key) => key.includes("/removals/"))).toHaveLength(2);
  });

  test("catches up after an outage, during which the hub starts and works", async () => {
    const { at, bucket, start, run, open } = await site();
    // The client would retry a status of 500 or above for several seconds.
    bucket.answers = (request) => (request.startsWith("PUT") ? [405] : undefined);
    {
      await using hub = await start("hub");
      await hub.engine.append("ann", [{ text: "during the outage" }]);
      await hub.engine.flush();
      await expect.poll(() => hub.log.some(({ event }) => event === "shipping.step_failed")).toBe(true);
      bucket.answers = () => undefined;
      await expect.poll(() => hub.log.some(({ event }) => event === "shipping.full_backup_taken")).toBe(true);
    }
    // The shipper's folder alone has no files.
    const shipped = at("shipped");
    download(bucket.objects, "hub/store/", shipped);
    expect((await run("verify", shipped)).err).toContain("Pass the hub's files with --current-history");
    expect(await run("verify", shipped, `--current-history=${at("hub/history")}`)).toMatchObject({ status: 0 });

    expect(await run("restore", TARGET, `--data-dir=${at("new")}`)).toMatchObject({ status: 0 });
    await using restored = await open("new");
    expect(await textsOf(restored, "ann")).toEqual(["during the outage"]);
  });

  test("does not start where it could never be restored", async () => {
    // On a slow machine, a hub would take the late response of the target for an outage, and start.
    using _wait = vi.spyOn(WAIT_MS, "start", "get").mockReturnValue(POLL.timeout);
    const { at, bucket, start } = await site();
    const withOwnKey = () => startTestHub({ dataDir: at("own key"), backupTo: at("backup") });
    await expect(withOwnKey()).rejects.toThrow("concord hub export-key");
    expect(existsSync(at("backup"))).toBe(false);
    await expect(start("hub", { backupTo: at("hub/backup") })).rejects.toThrow("overlaps");
    await expect(start("hub", { kafka: ["127.0.0.1:1"] })).rejects.toThrow("for a single hub without Kafka");
    bucket.answers = (request) => (request.startsWith("PUT") ? [403] : undefined);
    await expect(start("hub")).rejects.toThrow("Cannot write");
    bucket.objects.set("hub/_continuous", Buffer.from("another id"));
    await expect(start("hub")).rejects.toThrow("has the backup of another hub");
  });
});
