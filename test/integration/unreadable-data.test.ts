import { createHash, randomBytes } from "node:crypto";
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { connect } from "../../node/client/connect.ts";
import type { NodeServer } from "../../node/server.ts";
import type { CheckpointMeta } from "../../node/storage/checkpoint-store.ts";
import { LevelCheckpoints } from "../../node/storage/level/checkpoints.ts";
import { close, commit, load, open } from "../conformance/checkpoint-calls.ts";
import { asNewer, filesWith, flipBytes } from "../support/data-files.ts";
import { freeUrl } from "../support/free-port.ts";
import { temporaryFolder } from "../support/folder.ts";
import { createMember } from "../support/member.ts";

// A single member's disk holds the only copy of its data, so anything that it cannot read must be preserved.

const CHECKPOINT = "checkpoint-1";
/** A state format version far above the current one. */
const NEWER_FORMAT = 99;
let data: string;
let urls: { readonly client: string; readonly peer: string };

beforeEach(async () => {
  data = temporaryFolder();
  urls = { client: await freeUrl(), peer: await freeUrl() };
  await serving(async (store) => {
    await store.put("kept", "value");
    await store.put("much", randomBytes(100_000));
  });
});

function member(): NodeServer {
  const flags = [`--data-dir=${data}`, `--listen-client-urls=${urls.client}`, `--listen-peer-urls=${urls.peer}`];
  return createMember(flags);
}

async function serving(work: (store: Awaited<ReturnType<typeof connect>>) => Promise<void>): Promise<void> {
  const server = member();
  try {
    await server.start();
    await server.ready();
    await using store = await connect({ endpoints: [urls.client] });
    await work(store);
  } finally {
    await server.stop();
  }
}

const rejection = (): Promise<unknown> =>
  member()
    .start()
    .then(
      () => "it started",
      (error: unknown) => error,
    );

/** Returns the hash of every file except the lock files. */
function contents(directory = data): Record<string, string> {
  const files = filesWith(directory, /^(?!lock)/);
  return Object.fromEntries(files.map((path) => [path, createHash("sha256").update(readFileSync(path)).digest("hex")]));
}

const keepsItsValue = (): Promise<void> =>
  serving(async (store) => {
    expect((await store.get("kept"))?.text()).toBe("value");
  });

describe("a single member does not start, reports why, and loses no data", () => {
  test("when its checkpoint is damaged", async () => {
    const database = join(data, CHECKPOINT, "db");
    const tables = filesWith(database, /\.(ldb|log)$/);
    const intact = tables.map((path) => readFileSync(path));
    for (const path of tables) flipBytes(path);
    const before = filesWith(database, /./).map((path) => [basename(path), readFileSync(path)]);
    const quarantine = join(data, `${CHECKPOINT}.damaged`);
    const found = join(quarantine, "as-found");
    for (let start = 1; start <= 2; start += 1) {
      expect(await rejection()).toMatchObject({
        code: "CONCORD_STORAGE_DAMAGED",
        message: expect.stringContaining(`It was moved to "${quarantine}"`) as string,
      });
      expect(readdirSync(data)).not.toContain(CHECKPOINT);
      expect(filesWith(found, /./).map((path) => [basename(path), readFileSync(path)])).toEqual(before);
    }
    // A checkpoint that was repaired by hand is used again.
    for (const [at, path] of tables.entries()) writeFileSync(join(found, basename(path)), intact[at] ?? "");
    rmSync(join(quarantine, "db"), { recursive: true });
    renameSync(found, join(quarantine, "db"));
    await keepsItsValue();
    expect(readdirSync(data)).toContain(CHECKPOINT);
    expect(readdirSync(join(data, CHECKPOINT)).sort()).toEqual(["db", "witness"]);
  });

  test("when its log is damaged", async () => {
    expect(flipBytes(filesWith(join(data, "log"), /\.wal$/).at(-1) ?? "")).toBe(true);
    const before = contents();
    for (let start = 1; start <= 2; start += 1) {
      expect(await rejection()).toMatchObject({
        code: "CONCORD_STORAGE_DAMAGED",
        message: expect.stringMatching(
          /^The log of this member is damaged in \d+\.wal at byte .*snapshot restore$/,
        ) as string,
      });
      expect(contents()).toEqual(before);
    }
  });

  test("when a newer version wrote its checkpoint, which stays unchanged", async () => {
    const witness = join(data, CHECKPOINT, "witness");
    const known = readFileSync(witness);
    writeFileSync(witness, asNewer(known));
    const before = contents();
    for (let start = 1; start <= 2; start += 1) {
      expect(await rejection()).toMatchObject({
        code: "CONCORD_DATA_NEWER",
        message: expect.stringMatching(
          /checkpoint-1": It has format version 2; this member supports 1\. Start the newer/,
        ) as string,
      });
      expect(contents()).toEqual(before);
    }
    writeFileSync(witness, known);
    await keepsItsValue();
  });

  test("when a newer version wrote the state in its checkpoint", async () => {
    const rewrite = async (change: (machine: Uint8Array) => Uint8Array): Promise<void> => {
      const store = await open(new LevelCheckpoints(data), CHECKPOINT);
      const { result } = await load(store);
      if (result.type !== "loaded") throw new Error(`Not loaded: ${result.type}`);
      const meta: CheckpointMeta = { ...result.meta, machine: change(result.meta.machine) };
      await commit(store.begin(), meta);
      await close(store);
    };
    let version = 0;
    await rewrite((machine) => {
      version = machine[0] ?? 0;
      return machine.with(0, NEWER_FORMAT);
    });
    const log = contents(join(data, "log"));
    expect(await rejection()).toMatchObject({
      code: "CONCORD_DATA_NEWER",
      message: expect.stringContaining(`has format version ${NEWER_FORMAT}; this member supports `) as string,
    });
    expect(contents(join(data, "log"))).toEqual(log);
    await rewrite((machine) => machine.with(0, version));
    await keepsItsValue();
  });
});
