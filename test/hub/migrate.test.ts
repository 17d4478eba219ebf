import { cpSync, existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { History } from "../../hub/history/index.ts";
import type { Concord } from "../../node/index.ts";
import { runHubCommand } from "../support/hub/command.ts";
import { temporaryFolder } from "../support/folder.ts";
import { runCommand } from "../support/command.ts";
import { newBucket, newCluster } from "../support/hub/servers.ts";

/** Returns a stopped history with a file and an attachment. */
async function newSource() {
  const directory = temporaryFolder();
  const dataDir = join(directory, "single");
  await using history = await History.open({ dataDir, partitions: 2 });
  const file = await history.upload("ann", Buffer.from("content"), { name: "a.txt" });
  await history.append("ann", { text: "hello", files: [{ id: file.id }] });
  const { items } = await history.list("ann");
  return {
    dataDir,
    directory,
    migrate: (cluster: Concord, flags: readonly string[], env = {}) =>
      runHubCommand(["migrate", `--data-dir=${dataDir}`, `--endpoints=${cluster.clientUrls[0]}`, ...flags], { env }),
    async expectCopy(store: Concord, folder: string, env = {}) {
      const encryptionKeyFile = join(dataDir, "encryption.key");
      await using copy = await History.open({ store, history: folder, encryptionKeyFile, env, partitions: 2 });
      expect((await copy.list("ann")).items).toEqual(items);
      expect(await text((await copy.download("ann", file.id)).content)).toBe("content");
    },
  };
}

test("an interrupted migration opens neither copy, and a repeated one finishes without touching a used target", async () => {
  const [source, cluster, bucket] = await Promise.all([newSource(), newCluster(), newBucket()]);
  const migrate = () => source.migrate(cluster, ["--history=s3://bucket/hub"], bucket.env);
  bucket.answers = (request) => (/^PUT .*parquet/.test(request) ? [403] : undefined);
  expect((await migrate()).status).not.toBe(0);
  expect(await cluster.read("hub/data/identity")).toBeUndefined();
  expect(bucket.objects.has("hub/_history-id")).toBe(false);
  await expect(History.open({ dataDir: source.dataDir })).rejects.toThrow(/migrated to a cluster/);

  bucket.answers = () => undefined;
  expect((await migrate()).out).toMatch(/Give every hub a copy of .*encryption.key/);
  await source.expectCopy(cluster, "s3://bucket/hub", bucket.env);
  const { revision } = cluster.status();
  expect((await migrate()).out).toContain("0 keys, 0 files");
  expect(cluster.status().revision).toBe(revision);
  expect((await source.migrate(await newCluster(), [])).err).toContain("was moved to the cluster");

  rmSync(join(source.dataDir, "moved.json"));
  await using old = await History.open({ dataDir: source.dataDir, partitions: 2 });
  expect((await old.list("ann")).items).toHaveLength(1);
  expect((await migrate()).err).toMatch(/is in use by process \d+.* Stop the hub/);
});

test("a target that is in use is rejected before anything changes", async () => {
  const [source, cluster] = await Promise.all([newSource(), newCluster()]);
  const other = join(source.directory, "other");
  cpSync(join(source.dataDir, "history"), other, { recursive: true });
  expect((await source.migrate(cluster, [`--history=${other}`])).err).toContain("is not empty");
  expect((await source.migrate(cluster, ["--prefix=shop/"])).err).toContain("Check --prefix");
  await cluster.put("hub/data/people/x", "");
  expect((await source.migrate(cluster, [])).err).toContain("differ from the hub's");
  await cluster.put("hub/data/identity", JSON.stringify({ format: 1, id: "other" }));
  expect((await source.migrate(cluster, [])).err).toContain("has another history");
  expect(existsSync(join(source.dataDir, "moved.json"))).toBe(false);
});

test("a cluster that was restored from the hub's store needs only the files", async () => {
  const source = await newSource();
  const [dataDir, folder] = [join(source.directory, "member"), join(source.directory, "shared")];
  const restore = ["snapshot", "restore", join(source.dataDir, "store"), `--data-dir=${dataDir}`];
  expect(await runCommand(restore)).toMatchObject({ status: 0 });
  const cluster = await newCluster(dataDir);
  expect((await source.migrate(cluster, [`--history=${folder}`])).out).toContain("0 keys, 3 files");
  await source.expectCopy(cluster, folder);
});
