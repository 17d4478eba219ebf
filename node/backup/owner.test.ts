import { copyFileSync, readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { fileURLToPath } from "node:url";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { awsVariables } from "../../test/support/aws/variables.ts";
import { runCommand } from "../../test/support/command.ts";
import { type Reply, FakeBucket } from "../../test/support/aws/fake-bucket.ts";
import { SnapshotEncoder } from "../codec/snapshot.ts";
import { encodeMeta } from "../machine/pages/meta.ts";
import { fileLocation } from "../../common/objects/file-location.ts";
import { removeOf, shippedBy } from "./owner.ts";
import { keyIdAt } from "../../common/objects/packing.ts";
import type { Source } from "../../common/objects/location.ts";
import { folderOf, locationOf } from "../../common/objects/locations.ts";
import { Bucket } from "../../common/objects/s3/bucket.ts";
import { type SaveOptions, saveSnapshot } from "./save.ts";
import { readSnapshotFile, type SnapshotState, stateOf } from "./snapshot-file.ts";
import { stoppedMember } from "./stopped-member.ts";
import { temporaryFolder } from "../../test/support/folder.ts";

const RELEASED = fileURLToPath(new URL("../../test/compat/released/0.1.0/backups/whole.snap", import.meta.url));
const [EAST, WEST] = ["000000000000000e", "000000000000000f"];
const OBJECT = "s3://bucket/b";
/** A backup of this size needs a multipart upload. */
const LARGE = 16 << 20;

const headerAt = async (source: Source) => (await readSnapshotFile(source, () => ({ page: () => undefined }))).header;
const stateAt = async (source: Source): Promise<SnapshotState> => stateOf(await headerAt(source));
const template = await headerAt(fileLocation(RELEASED));

let directory: string;
let bucket: FakeBucket;

beforeEach(async () => {
  directory = temporaryFolder();
  bucket = await FakeBucket.open();
  return awsVariables({});
});

afterEach(() => bucket.close());

function backupOf(clusterId: string, bytes = 1, changes: Partial<SnapshotState> = {}): Buffer {
  const meta = { ...stateOf(template), ...changes };
  const machine = encodeMeta({ ...meta, cluster: { ...meta.cluster, clusterId } });
  const encoder = new SnapshotEncoder({ ...template, clusterId, machine });
  return Buffer.concat([...encoder.push([{ number: 1, bytes: new Uint8Array(bytes) }]), ...encoder.finish()]);
}

/** @param beforeEnd - runs after the first check, while the backup is being uploaded */
async function save(name: string, backup: Buffer, options?: SaveOptions, beforeEnd?: () => unknown): Promise<unknown> {
  async function* chunks(): AsyncGenerator<Uint8Array> {
    yield backup.subarray(0, -1);
    await beforeEnd?.();
    yield backup.subarray(-1);
  }
  const location = await locationOf(name, bucket.env);
  return saveSnapshot({ snapshot: () => Promise.resolve(chunks()) }, () => location, { ...options, env: bucket.env });
}

const ownerOf = async (name: string): Promise<string> => (await stateAt(await locationOf(name, bucket.env))).clusterId;
const failure = (status: number, code: string): Reply => [status, `<Error><Code>${code}</Code></Error>`];
const OF_EAST = `it is a backup of cluster ${EAST}, not ${WEST}. Choose another name`;

/** Fails the requests that match. A listing is `GET ` without a key. */
function fail(requests: RegExp, response = failure(403, "AccessDenied")): void {
  bucket.answers = (request) => (requests.test(request) ? response : undefined);
}

describe("an object that cannot be read", () => {
  test.each([
    ["write-only credentials", /^(GET|HEAD)/, "AccessDenied", 1],
    ["write-only credentials and a multipart upload", /^(GET|HEAD)/, "AccessDenied", LARGE],
    ["credentials that can only list and write", /^(GET|HEAD) b/, "AccessDenied", 1],
    ["no permission to decrypt", /^GET/, "AccessDenied", 1],
    ["an archive storage class", /^GET/, "InvalidObjectState", 1],
  ])("with %s is replaced with a warning, but not deleted", async (_, requests, code, bytes) => {
    await save(OBJECT, backupOf(EAST));
    fail(requests, failure(403, code));
    await expect(removeOf(await locationOf(OBJECT, bucket.env), WEST)).rejects.toThrow("403");
    const warn = vi.fn();
    await save(OBJECT, backupOf(EAST, 2), { warn, overwrite: true });
    await save(OBJECT, backupOf(WEST, bytes), { warn });
    expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining("saved without checking"));
    expect(backupOf(WEST, bytes).equals(bucket.objects.get("b")!)).toBe(true);
  });

  test("for a reason other than permissions is kept", async () => {
    bucket.conditions = "ignored";
    bucket.objects.set("b", backupOf(EAST));
    fail(/^(GET|HEAD)/, failure(400, "InvalidRequest"));
    await expect(save(OBJECT, backupOf(WEST))).rejects.toThrow("Nothing was saved or replaced");
    expect(bucket.objects.get("b")).toEqual(backupOf(EAST));
  });

  test("causes no warning if the write is denied too", async () => {
    fail(/./);
    const warn = vi.fn();
    await expect(save(OBJECT, backupOf(EAST), { warn })).rejects.toThrow("Cannot write");
    expect(warn).not.toHaveBeenCalled();
  });

  test("counts as unencrypted for a shipper only if a retry cannot help", async () => {
    const location = await locationOf(OBJECT, bucket.env);
    fail(/^GET/);
    expect(await keyIdAt(location)).toBeUndefined();
    fail(/^GET/, failure(501, "NotImplemented"));
    await expect(keyIdAt(location)).rejects.toThrow("NotImplemented");
  });

  test("is not skipped in the search for the newest continuous backup of a cluster", async () => {
    bucket.objects.set(`f/${EAST}/snapshot-0000000000000001-r1-20261221T094031.423Z.zst`, backupOf(EAST));
    fail(/^GET f/, failure(404, "NoSuchKey"));
    const folder = shippedBy(await folderOf("s3://bucket/f/", bucket.env), "uid");
    await expect(folder.list()).rejects.toThrow(`Cannot determine who owns the backup of cluster ${EAST}`);
  });
});

test.skipIf(process.getuid?.() === 0)("a file that may not be read is replaced with a warning", async () => {
  const [file, warn] = [join(directory, "b"), vi.fn()];
  writeFileSync(file, backupOf(EAST), { mode: 0o200 });
  await save(file, backupOf(WEST), { warn });
  expect([await ownerOf(file), warn.mock.calls.length]).toEqual([WEST, 1]);
});

test("a path below a file is rejected without the advice to overwrite it", async () => {
  writeFileSync(join(directory, "b"), "text");
  const saving = save(join(directory, "b", "c"), backupOf(WEST));
  await expect(saving).rejects.toMatchObject({ code: "CONCORD_FILE_FAILED" });
  await expect(saving).rejects.toThrow(/^Cannot write (?!.*--overwrite)/);
});

describe("when two clusters save to the same name", () => {
  test.each(["honored", "ignored", "rejected", "unquoted"] as const)(
    "the first to finish keeps it, and can replace and delete it, where conditions are %s",
    async (conditions) => {
      bucket.conditions = conditions;
      await expect(save(OBJECT, backupOf(WEST), {}, () => save(OBJECT, backupOf(EAST)))).rejects.toThrow(OF_EAST);
      await save(OBJECT, backupOf(EAST, 2));
      expect(bucket.objects.get("b")).toEqual(backupOf(EAST, 2));
      expect(await removeOf(await locationOf(OBJECT, bucket.env), EAST)).toBe(true);
      expect(bucket.objects.size).toBe(0);
    },
  );

  /** Stores a backup of east between the last check and the request. */
  function overtake(request: string): void {
    bucket.answers = (each) => {
      if (each === request) bucket.objects.set("b", backupOf(EAST));
      return undefined;
    };
  }

  test.each([
    ["PUT b", 1, false],
    ["PUT b", 1, true],
    ["COMPLETE b", LARGE, false],
  ])("the one that arrives just before %s keeps it (%i bytes, replacing: %s)", async (request, bytes, isReplacing) => {
    if (isReplacing) await save(OBJECT, backupOf(WEST));
    overtake(request);
    await expect(save(OBJECT, backupOf(WEST, bytes))).rejects.toThrow(OF_EAST);
    expect([await ownerOf(OBJECT), bucket.uploads.size]).toEqual([EAST, 0]);
  });

  test("the one that arrives just before a delete keeps it", async () => {
    await save(OBJECT, backupOf(WEST));
    overtake("DELETE b");
    expect(await removeOf(await locationOf(OBJECT, bucket.env), WEST)).toBe(false);
    expect(await ownerOf(OBJECT)).toBe(EAST);
  });

  test("the first to finish keeps a file, and two saves of one cluster both succeed", async () => {
    const file = join(directory, "b");
    await expect(save(file, backupOf(WEST), {}, () => save(file, backupOf(EAST)))).rejects.toThrow(OF_EAST);
    await save(file, backupOf(EAST, 2), {}, () => save(file, backupOf(EAST, 3)));
    expect([readdirSync(directory), readFileSync(file)]).toEqual([["b"], backupOf(EAST, 2)]);
  });
});

test.each([
  ["PUT b", 1],
  ["COMPLETE b", LARGE],
])("a save succeeds when the response to %s is lost", async (request, bytes) => {
  let count = 0;
  bucket.breaks = (each, isDone) => isDone && each === request && (count += 1) === 1;
  await save(OBJECT, backupOf(EAST, bytes));
  expect(await ownerOf(OBJECT)).toBe(EAST);
});

test("a save with write-only credentials succeeds when the response is lost", async () => {
  let count = 0;
  fail(/^(GET|HEAD)/);
  bucket.breaks = (request, isDone) => isDone && request === "PUT b" && (count += 1) === 1;
  await save(OBJECT, backupOf(EAST), { warn: () => undefined });
  expect(bucket.objects.get("b")).toEqual(backupOf(EAST));
});

test("flags that select from a continuous backup are not silently ignored for other sources", async () => {
  const verified = await runCommand(["snapshot", "verify", RELEASED, "--shipped-by=uid"]);
  expect([verified.status, verified.err]).toEqual([0, expect.stringContaining("--shipped-by is ignored")]);
  const found = await runCommand(["snapshot", "found", bucket.url, "--to-revision=2"], { endpoints: bucket.url });
  expect([found.status, found.err, bucket.requests]).toEqual([64, expect.stringContaining("is a member"), []]);
});

test("a delete checks the key that an earlier release used, too", async () => {
  const formerKey = vi.spyOn(Bucket.prototype, "formerKey").mockReturnValue("former/b");
  onTestFinished(() => formerKey.mockRestore());
  bucket.objects.set("b", backupOf(WEST)).set("former/b", backupOf(EAST));
  await removeOf(await locationOf(OBJECT, bucket.env), WEST);
  expect([...bucket.objects.keys()]).toEqual(["former/b"]);
});

test("a save removes the partial files of killed attempts at its name", async () => {
  for (const name of ["b.partial", "b.0123abcd.partial", ".b.0123abcd.partial", "c.partial"]) {
    writeFileSync(join(directory, name), "");
    utimesSync(join(directory, name), 0, 0);
  }
  await fileLocation(join(directory, "b")).write(Readable.from([backupOf(EAST)]));
  expect(readdirSync(directory).sort()).toEqual(["b", "c.partial"]);
});

describe("a restored cluster", () => {
  async function restore(from: string, name: string, ...flags: readonly string[]): Promise<Source> {
    const peer = "http://127.0.0.1:2380";
    const list = ["--name=n1", `--initial-cluster=n1=${peer}`, `--initial-advertise-peer-urls=${peer}`];
    const dataDir = join(directory, name);
    const result = await runCommand(["snapshot", "restore", from, `--data-dir=${dataDir}`, ...list, ...flags]);
    expect(result).toMatchObject({ status: 0 });
    return stoppedMember(dataDir);
  }

  test.each(["https", "http"])("is created for %s peers on a network without their credential", async (scheme) => {
    const [first, second] = [`${scheme}://10.0.0.1:2380`, `${scheme}://10.0.0.2:2380`];
    const peers = [`--initial-cluster=n1=${first},n2=${second}`, `--initial-advertise-peer-urls=${first}`];
    const dataDir = `--data-dir=${join(directory, "n1")}`;
    const result = await runCommand(["snapshot", "restore", RELEASED, dataDir, "--name=n1", ...peers]);
    expect(result).toMatchObject({ status: 0 });
  });

  test("replaces the backup that it was restored from, but not those of siblings", async () => {
    const child = await restore(RELEASED, "child", "--initial-cluster-token=child");
    const sibling = await restore(RELEASED, "sibling", "--initial-cluster-token=sibling");
    const grandchild = await restore(child.name, "grandchild");
    const file = join(directory, "latest");
    const saveFrom = (source: Source) => saveSnapshot({ snapshot: () => source.read() }, () => fileLocation(file));
    copyFileSync(RELEASED, file);
    await saveFrom(child);
    await expect(saveFrom(sibling)).rejects.toThrow("Cannot overwrite");
    await saveFrom(grandchild);
    copyFileSync(RELEASED, file);
    await saveFrom(grandchild);
    expect(readdirSync(directory).sort()).toEqual(["child", "grandchild", "latest", "sibling"]);
  });
});

describe("a backup with writes that the saving cluster lacks", () => {
  const { revision, wallTimeMs, cluster } = stateOf(template);
  const newer = backupOf(EAST, 1, { revision: revision + 1 });
  const copyOfEast = (isContinuous: boolean, bytes = 1): Buffer => {
    const origins = [{ clusterId: EAST, backupEnd: revision, isContinuous, restoredAtMs: wallTimeMs }];
    return backupOf(WEST, bytes, { revision: 10 ** 9, cluster: { ...cluster, origins } });
  };

  test.each([
    ["the original's newer revision", newer, copyOfEast(false)],
    ["the original's later change of users", backupOf(EAST, 1, { wallTimeMs: wallTimeMs + 1 }), copyOfEast(false)],
    ["a state that a point-in-time recovery may have left out", backupOf(EAST), copyOfEast(true)],
    ["a copy's, when the original saves again", copyOfEast(false), newer],
    ["the cluster's own, after its disks were rolled back", newer, backupOf(EAST)],
  ])("is set aside once: %s", async (_, existing, saved) => {
    const [file, warn] = [join(directory, "Mon.snap"), vi.fn()];
    writeFileSync(file, existing);
    for (let night = 0; night < 2; night += 1) await save(file, saved, { warn });
    const [aside = "", ...others] = readdirSync(directory).filter((name) => name !== "Mon.snap");
    expect([aside, others]).toEqual([expect.stringMatching(/^Mon\.set-aside-.*\.snap$/), []]);
    expect([readFileSync(file), readFileSync(join(directory, aside))]).toEqual([saved, existing]);
    expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining(aside));
  });

  test.each([1, LARGE])("is set aside in a bucket, and stays if that fails (%i bytes)", async (bytes) => {
    bucket.objects.set("b", newer);
    fail(/^PUT b\.set-aside/);
    await expect(save(OBJECT, copyOfEast(false, bytes))).rejects.toThrow("Cannot write");
    expect([...bucket.objects.values()]).toEqual([newer]);
    bucket.answers = () => undefined;
    await save(OBJECT, copyOfEast(false, bytes), { warn: () => undefined });
    expect([await ownerOf(OBJECT), [...bucket.objects.values()].slice(1)]).toEqual([WEST, [newer]]);
  });
});
