import { createHash, randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { beforeEach, describe, expect, test } from "vitest";
import { CHUNK_BYTES, HEADER_BYTES, TAG_BYTES } from "../../../common/objects/encryption.ts";
import { type Client, connect } from "../../../node/client/connect.ts";
import { Concord } from "../../../node/index.ts";
import { type CommandResult, runCommand } from "../../support/command.ts";
import { FakeBucket } from "../../support/aws/fake-bucket.ts";
import { freePort } from "../../support/free-port.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { startShipper } from "./shipper.ts";
import { closeAfterTest, memberForTest } from "../fixtures.ts";

const [FIRST, SECOND] = [randomBytes(32).toString("base64"), randomBytes(32).toString("hex")];
const SUCCESS = { status: 0, err: "" };
const SELDOM = { interval: 200 };

let directory: string;
let url: string;
let store: Client;
let bucket: FakeBucket;
/** Flags that each select a key file with one of the two keys. */
let [first, second] = ["", ""];

const at = (name: string): string => join(directory, name);
const run = (...argv: readonly string[]) => runCommand(argv, { endpoints: url, env: bucket.env });
const snapshot = (...argv: readonly string[]) => run("snapshot", ...argv);

function keyFlag(name: string, ...keys: readonly string[]): string {
  writeFileSync(at(name), `${keys.join("\n")}\n`);
  return `--seal-key-file=${at(name)}`;
}

const start = async (name: string, ...more: readonly string[]): Promise<string> =>
  (await memberForTest(at(name), ...more)).client;

function expectRejection({ status, err }: CommandResult, reason: string): void {
  expect(err).toContain(reason);
  expect(status).not.toBe(0);
}

/** Restores a store from the given backup, and returns its value of the key "secret". */
async function restored(...argv: readonly string[]): Promise<string | undefined> {
  const dataDir = temporaryFolder();
  expect(await snapshot("restore", ...argv, `--data-dir=${dataDir}`)).toMatchObject(SUCCESS);
  await using copy = await Concord.open({ dataDir });
  return copy.get("secret")?.text();
}

beforeEach(async () => {
  directory = temporaryFolder();
  [first, second] = [keyFlag("first", FIRST), keyFlag("second", SECOND)];
  bucket = closeAfterTest(await FakeBucket.open());
  url = await start("member", "--cluster-uid=ours");
  store = closeAfterTest(await connect({ endpoints: [url] }));
  await store.put("secret", "in the clear");
});

describe("an encrypted backup", () => {
  test("reveals none of its data, and is restored with a key file that contains its key [C101]", async () => {
    const saved = await snapshot("save", at("b"), first, "--verify", "-o", "json");
    const bytes = readFileSync(at("b"));
    expect(bytes.includes("in the clear")).toBe(false);
    const stored = { bytes: bytes.length, sha256: createHash("sha256").update(bytes).digest("hex") };
    expect(JSON.parse(saved.out)).toMatchObject(stored);
    const verified = await snapshot("verify", at("b"), first, "-o", "json");
    expect(JSON.parse(verified.out)).toMatchObject({ ...stored, sealKeyId: bytes.toString("hex", 9, 17) });
    expect(await restored(at("b"), keyFlag("both", SECOND, FIRST))).toBe("in the clear");
  });

  test.each(["b.snap", "b.snap.zst"])(
    "%s restores and bootstraps nothing if the key is missing or the file was modified",
    async (name) => {
      await store.put("long", randomBytes(4 * CHUNK_BYTES));
      await snapshot("save", at(name), first);
      await snapshot("save", at("plain"));
      const bytes = readFileSync(at(name));
      const end = (chunks: number): number => HEADER_BYTES + chunks * (CHUNK_BYTES + TAG_BYTES);
      const reordered = [[0, end(1)], [end(2), end(3)], [end(1), end(2)], [end(3)]];
      const waiting = await start("waiting", "--start-mode=wait");
      for (const [changed, flags, reason] of [
        [bytes, [], "pass it with --seal-key-file"],
        [bytes, [second], "add it to the encryption key file"],
        [bytes.with(-1, bytes.at(-1)! ^ 1), [first], "is encrypted and damaged"],
        [bytes.subarray(0, end(2)), [first], "the file is truncated"],
        [
          Buffer.concat(reordered.map(([from, to]) => bytes.subarray(from, to))),
          [first],
          "chunk 1 was modified or reordered",
        ],
        [readFileSync(at("plain")), [first], "is not encrypted"],
      ] as const) {
        writeFileSync(at("changed"), changed);
        for (const command of [["verify"], ["restore", `--data-dir=${at("new")}`], ["found", `--endpoints=${waiting}`]])
          expectRejection(await snapshot(...command, at("changed"), ...flags), reason);
        expect(existsSync(at("new"))).toBe(false);
      }
      expect(await snapshot("found", at(name), first, `--endpoints=${waiting}`)).toMatchObject(SUCCESS);
    },
  );

  test("can replace an unencrypted backup, but not the reverse", async () => {
    const name = "s3://bucket/b.zst";
    await snapshot("save", name);
    expect(await snapshot("save", name, first)).toMatchObject(SUCCESS);
    for (const flags of [[], [second]]) expectRejection(await snapshot("save", name, ...flags), "Nothing was saved");
    expect(await snapshot("save", name, keyFlag("both", SECOND, FIRST))).toMatchObject(SUCCESS);
    expect(await restored(name, second)).toBe("in the clear");
    expect((await snapshot("delete", name, second, "--cluster-id=0000000000000001")).err).toContain("another cluster");
    expect(await snapshot("delete", name)).toMatchObject(SUCCESS);
    expect(bucket.objects.size).toBe(0);
  });

  test("is not started with an invalid key file", async () => {
    for (const flag of ["--seal-key-file=", `--seal-key-file=${at("none")}`, keyFlag("empty")]) {
      for (const command of ["snapshot save", "snapshot ship", "migrate save"])
        expectRejection(await run(...command.split(" "), at("b"), flag), "encryption key file");
    }
    expect(existsSync(at("b"))).toBe(false);
  });

  test("is saved and checked by a migration", async () => {
    expect(await run("migrate", "save", at("b.zst"), first)).toMatchObject(SUCCESS);
    expect(await run("migrate", "check", at("b.zst"), first)).toMatchObject(SUCCESS);
    expectRejection(await run("migrate", "check", at("b.zst")), "is encrypted with the key");
  });

  test("is saved by an embedded store", async () => {
    await using embedded = await Concord.open({ memory: true });
    await embedded.put("secret", "embedded");
    for (const wrong of [{ sealKey: at("first") }, { sealKeyFile: null }])
      await expect(embedded.backup(at("b"), wrong as never)).rejects.toMatchObject({
        code: "CONCORD_INVALID_ARGUMENT",
      });
    await embedded.backup(at("b"), { sealKeyFile: at("first") });
    expect(await restored(at("b"), first)).toBe("embedded");
  });
});

test.each(["whole.snap", "whole.snap.zst", "shipped"])(
  "%s from 0.1.0 is read with a key only if explicitly allowed",
  async (name) => {
    const path = fileURLToPath(new URL(`../../compat/released/0.1.0/backups/${name}`, import.meta.url));
    expect(await snapshot("verify", path)).toMatchObject(SUCCESS);
    expectRejection(await snapshot("verify", path, first), "is not encrypted");
    expect(await snapshot("verify", path, first, "--allow-unsealed")).toMatchObject(SUCCESS);
  },
);

describe("an encrypted continuous backup", () => {
  /** Starts a shipper, and returns a function that stops it. */
  const ship = (...argv: readonly string[]) => startShipper(argv, { endpoints: url, env: bucket.env });

  async function verifies(...argv: readonly string[]): Promise<void> {
    await expect.poll(() => snapshot("verify", ...argv), SELDOM).toMatchObject(SUCCESS);
  }

  /** Writes a value, waits until it can be restored, and returns the flag that selects that revision. */
  async function shipped(value: string, ...argv: readonly string[]): Promise<string> {
    const target = `--to-revision=${(await store.put("secret", value)).revision}`;
    await verifies(...argv, target);
    return target;
  }

  const fullBackups = (): number => [...bucket.objects.keys()].filter((key) => key.includes("/snapshot-")).length;

  test("can be enabled, resumed and given a new key, and each key restores its own period", async () => {
    const folder = "s3://bucket/prod/";
    let stop = ship(folder);
    const plain = await shipped("plain", folder);
    await stop();
    const changing = keyFlag("changing", FIRST);
    stop = ship(folder, changing);
    await expect.poll(fullBackups, SELDOM).toBe(2);
    expect(await restored(folder, first)).toBe("plain");
    const early = await shipped("early", folder, first);
    await stop();
    stop = ship(folder, changing);
    await shipped("resumed", folder, first);
    expect(fullBackups()).toBe(2);
    keyFlag("changing", SECOND, FIRST);
    await expect.poll(fullBackups, SELDOM).toBe(3);
    await shipped("late", folder, second);
    expect((await stop()).out).not.toContain(SECOND);

    expect(await restored(folder, second, "--shipped-by=ours")).toBe("late");
    expect(await restored(folder, changing, early)).toBe("early");
    expectRejection(await snapshot("verify", folder, second, early), "is encrypted with the key");
    expectRejection(await snapshot("verify", folder, changing, plain), "is not encrypted");
    expect(await restored(folder, changing, plain, "--allow-unsealed")).toBe("plain");
    expect((await snapshot("verify", folder, changing)).err.match(/is not encrypted/g)).toHaveLength(1);
    expect(await snapshot("verify", folder, changing, "--allow-unsealed")).toMatchObject(SUCCESS);
  });

  test("is not extended by a shipper without a key, which reports why", async () => {
    const folder = "s3://bucket/prod/";
    const stopEncrypted = ship(folder, first);
    await verifies(folder, first);
    await stopEncrypted();
    const before = [...bucket.objects.keys()];
    await store.put("secret", "newer");
    const address = `127.0.0.1:${await freePort()}`;
    const stop = ship(folder, `--metrics-address=${address}`);
    await expect.poll(async () => (await fetch(`http://${address}/status`)).text()).toContain("--seal-key-file");
    expect((await fetch(`http://${address}/readyz`)).ok).toBe(false);
    expect((await stop()).out).toContain("nothing can be added to it without a key");
    expect([...bucket.objects.keys()]).toEqual(before);
  });

  test("drops its unencrypted files after the retention period, even without new writes", async () => {
    const stop = ship(at("b"));
    await verifies(at("b/"));
    await stop();
    ship(at("b"), first, "--keep=1ms", "--whole-every=1s");
    await verifies(at("b/"), first);
  });

  test("does not accept another cluster's log, an unencrypted log or a data directory as its own", async () => {
    const other = await start("other");
    await using theirs = await connect({ endpoints: [other] });
    const stops = [ship(at("b"), first), ship(at("plain")), ship(at("theirs"), first, `--endpoints=${other}`)];
    await Promise.all([verifies(at("b/"), first), verifies(at("plain/")), verifies(at("theirs/"), first)]);
    const target = await shipped("ours", at("b"), first);
    for (const value of ["1", "2", "3"]) await theirs.put("secret", value);
    await Promise.all([verifies(at("theirs"), first, target), verifies(at("plain"), target)]);
    await Promise.all(stops.map((stop) => stop()));
    const logIn = (name: string): string =>
      join(
        at(name),
        readdirSync(at(name), { recursive: true, encoding: "utf8" }).find((each) => each.includes("log-"))!,
      );
    for (const [name, reason] of [
      ["theirs", "It starts after entry"],
      ["plain", "is not encrypted"],
    ] as const) {
      writeFileSync(logIn("b"), readFileSync(logIn(name)));
      expectRejection(await snapshot("verify", at("b"), first, target), reason);
    }
    for (const name of ["log", "lock"]) mkdirSync(at(`theirs/${name}`));
    expectRejection(await snapshot("verify", at("theirs"), first), "is not encrypted");
  });

  test("is found next to an older one with another key, but not guessed next to a newer one", async () => {
    const stop = ship(at("b"), second, `--endpoints=${await start("other", "--cluster-uid=theirs")}`);
    await verifies(at("b/"), second);
    await stop();
    ship(at("b"), first);
    await verifies(at("b"), first, "--shipped-by=ours");
    expectRejection(await snapshot("verify", at("b"), second, "--shipped-by=theirs"), "Cannot determine who owns");
  });
});
