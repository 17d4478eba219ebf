import { createHash } from "node:crypto";
import { describe, expect, test } from "vitest";
import type { EtcdMessage, StreamClient } from "../../support/test-server.ts";
import { etcdForEach, serverForEach } from "../../support/server-fixture.ts";

const server = serverForEach();
const etcd = etcdForEach(server);

const put = (key: string, value: string | Buffer) =>
  etcd.call("KV", "Put", { key: Buffer.from(key), value: Buffer.from(value) });

interface HashMessage {
  readonly hash: number;
  readonly compact_revision: string;
  readonly hash_revision: string;
}

async function hashKv(revision: number): Promise<HashMessage> {
  const response = (await etcd.call("Maintenance", "HashKV", { revision })) as unknown as HashMessage;
  const { hash, compact_revision, hash_revision } = response;
  return { hash, compact_revision, hash_revision };
}

describe("HashKV", () => {
  test("the hash of a revision does not change after later writes", async () => {
    await put("a", "1");
    const then = await hashKv(0);
    expect(then).toMatchObject({ compact_revision: "-1", hash_revision: "2" });
    await put("a", "2");
    await etcd.call("KV", "DeleteRange", { key: Buffer.from("a") });
    await put("b", "1");
    expect(await hashKv(2)).toMatchObject(then);
    const now = await hashKv(0);
    expect(now.hash_revision).toBe("5");
    expect(now.hash).not.toBe(then.hash);
    expect(await hashKv(5)).toMatchObject(now);
  });

  test("a compaction changes no hash, although the removed history is no longer readable", async () => {
    await put("kept", "1");
    await put("changed", "1");
    await put("deleted", "1");
    await put("changed", "2");
    await etcd.call("KV", "DeleteRange", { key: Buffer.from("deleted") });
    await put("later", "1");
    const before = [await hashKv(4), await hashKv(5), await hashKv(6), await hashKv(7)];
    const fullHash = async (): Promise<number> =>
      ((await etcd.call("Maintenance", "Hash", {})) as unknown as HashMessage).hash;
    const history = await fullHash();
    for (const [at, revision] of [4, 6].entries()) {
      await etcd.call("KV", "Compact", { revision, physical: true });
      while (!server.node.machine.sweep(1000));
      expect(await Promise.all([revision, 6, 7].map(hashKv))).toEqual(
        [before[at * 2], before[2], before[3]].map((each) => ({ ...each, compact_revision: String(revision) })),
      );
    }
    // The full hash covers only what is still readable.
    expect(await fullHash()).not.toBe(history);
  });

  test("compact_revision is the compaction revision, including in the admin API", async () => {
    for (const value of ["1", "2", "3", "4", "5"]) await put("a", value);
    await etcd.call("KV", "Compact", { revision: 3 });
    expect(await hashKv(0)).toMatchObject({ compact_revision: "3", hash_revision: "6" });
    const response = await fetch(`${server.url}/admin/v1/hash?revision=5`);
    expect(await response.json()).toMatchObject({ revision: 5, compactRevision: 3, hashedFrom: 5 });
  });

  test("a compacted or future revision has no hash", async () => {
    for (const value of ["1", "2", "3"]) await put("a", value);
    await etcd.call("KV", "Compact", { revision: 3 });
    await expect(hashKv(2)).rejects.toMatchObject({
      code: 11,
      details: "etcdserver: mvcc: required revision has been compacted",
    });
    await expect(hashKv(5)).rejects.toMatchObject({
      code: 11,
      details: "etcdserver: mvcc: required revision is a future revision",
    });
    expect(await hashKv(3)).toMatchObject({ compact_revision: "3", hash_revision: "3" });
  });
});

describe("Alarm", () => {
  const alarm = async (action: string, type: string, memberID = "0"): Promise<readonly object[]> =>
    (await etcd.call("Maintenance", "Alarm", { action, alarm: type, memberID })).alarms;
  const raised = [{ memberID: "161", alarm: "NOSPACE" }];

  test("an alarm for member 0 is raised for the member that receives the request", async () => {
    expect(await alarm("ACTIVATE", "NOSPACE")).toEqual([{ memberID: "0", alarm: "NOSPACE" }]);
    expect(await alarm("GET", "NONE")).toEqual(raised);
    await expect(put("k", "v")).rejects.toMatchObject({
      code: 8,
      details: "etcdserver: mvcc: database space exceeded",
    });
    expect(await alarm("DEACTIVATE", "NOSPACE")).toEqual(raised);
    await put("k", "v");
  });

  test("deactivating an alarm that is not active reports none and leaves the others", async () => {
    await alarm("ACTIVATE", "NOSPACE", "161");
    expect(await alarm("DEACTIVATE", "NOSPACE", "7")).toEqual([]);
    for (const member of ["0", "161"]) expect(await alarm("DEACTIVATE", "CORRUPT", member)).toEqual([]);
    server.node.situation.leaderless = true;
    expect(await alarm("GET", "NOSPACE")).toEqual(raised);
  });

  test("other alarms, and alarms for unknown members, are rejected", async () => {
    await expect(alarm("ACTIVATE", "CORRUPT")).rejects.toMatchObject({
      code: 3,
      details: expect.stringContaining("Cannot ACTIVATE the alarm CORRUPT") as string,
    });
    await expect(alarm("ACTIVATE", "NOSPACE", "7")).rejects.toMatchObject({ code: 5 });
    expect(await alarm("GET", "NONE")).toEqual([]);
  });
});

describe("Downgrade", () => {
  const downgrade = (action: string, version: string) => etcd.call("Maintenance", "Downgrade", { action, version });

  test("there is no version to downgrade to, and no downgrade to cancel", async () => {
    for (const action of ["VALIDATE", "ENABLE"]) {
      await expect(downgrade(action, "3.5.0")).rejects.toMatchObject({
        code: 3,
        details: "etcdserver: invalid downgrade target version",
      });
      await expect(downgrade(action, "x")).rejects.toMatchObject({
        code: 3,
        details: "etcdserver: wrong downgrade target version format",
      });
    }
    expect(await downgrade("CANCEL", "")).toMatchObject({ version: "3.6" });
  });
});

describe("Snapshot", () => {
  interface Piece extends EtcdMessage {
    readonly blob: Buffer;
    readonly remaining_bytes: string;
  }

  const snapshot = (): StreamClient => etcd.serverStream("Maintenance", "Snapshot", {});

  test("sends complete pages followed by their SHA-256, and marks the last chunk", async () => {
    for (let each = 0; each < 50; each++) await put(`k${each}`, Buffer.alloc(20_000, each));
    const stream = snapshot();
    const pieces: Piece[] = [];
    do pieces.push((await stream.next()) as Piece);
    while (pieces.at(-1)?.remaining_bytes !== "0");
    expect(await stream.ended).toMatchObject({ code: 0 });
    expect(stream.waiting).toBe(0);
    const file = Buffer.concat(pieces.map(({ blob }) => blob));
    expect(file.length).toBeGreaterThan(1_000_000);
    expect(file.length % 512).toBe(32);
    expect(file.subarray(-32)).toEqual(createHash("sha256").update(file.subarray(0, -32)).digest());
  });

  test("a reader that disconnects or never sends its request does not block others [C92]", async () => {
    for (let each = 0; each < 10; each++) await put(`k${each}`, Buffer.alloc(500_000, each));
    const open = Array.from({ length: 4 }, snapshot);
    for (const stream of open) stream.pause();
    await expect.poll(() => snapshot().ended).toMatchObject({ code: 8, details: "etcdserver: too many requests" });
    for (const stream of open) stream.cancel();
    const first = async () => {
      const stream = snapshot();
      const response = await Promise.race([stream.next(), stream.ended]);
      stream.cancel();
      return response;
    };
    await expect.poll(first).toHaveProperty("header");
  });
});
