import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { hasData, openDataDirectory, openRestoredDirectory } from "./data-directory.ts";
import { NodeDisk } from "./node-disk.ts";
import { NoteFiles } from "./note-files.ts";
import { replicaName } from "./replica-name.ts";
import { createLog } from "./wal/open.ts";
import { temporaryFolder } from "../../test/support/folder.ts";
import { Child } from "../../test/support/child.ts";

let root: string;
beforeEach(() => {
  root = temporaryFolder();
});

const MODULE = new URL("./data-directory.ts", import.meta.url).href;

/** Starts a process that holds the directory until it is killed. */
async function holder(path: string): Promise<Child> {
  const script = `
    const { openDataDirectory } = await import(${JSON.stringify(MODULE)});
    globalThis.held = await openDataDirectory(${JSON.stringify(path)});
    console.log("held");
    setInterval(() => undefined, 1000);`;
  const child = Child.node(["--input-type=module", "--eval", script]);
  await child.printed(/^held/);
  return child;
}

describe("data directory", () => {
  it("is rejected and left unchanged if it contains etcd data", async () => {
    mkdirSync(join(root, "member/wal"), { recursive: true });
    await expect(openDataDirectory(root)).rejects.toMatchObject({
      code: "CONCORD_CONFIGURATION_INVALID",
      message: expect.stringContaining("contains etcd data") as string,
    });
    expect(readdirSync(root)).toEqual(["member"]);
    // A directory that a member already uses must still open.
    mkdirSync(join(root, "log"));
    (await openDataDirectory(root)).close();
  });

  it("is created with its parents, accessible only to its owner", async () => {
    const directory = await openDataDirectory(join(root, "a", "b"));
    expect(directory.path).toBe(join(root, "a", "b"));
    expect(statSync(directory.path).mode & 0o777).toBe(0o700);
    expect(directory.warnings).toEqual([]);
    directory.close();
  });

  it("is restricted to its owner, with a warning, if others had access [C30]", async () => {
    chmodSync(root, 0o755);
    const directory = await openDataDirectory(root);
    expect(statSync(root).mode & 0o777).toBe(0o700);
    expect(directory.warnings).toEqual([`Data directory "${root}" had mode 0755; changed it to 0700`]);
    directory.close();
  });

  it("can be opened only once within a process", async () => {
    const first = await openDataDirectory(root);
    await expect(openDataDirectory(root)).rejects.toMatchObject({
      code: "CONCORD_DATA_DIR_LOCKED",
      details: { path: root, pid: process.pid },
    });
    first.close();
    first.close();
    const second = await openDataDirectory(root);
    second.close();
  });

  it("is locked by one process at a time, and released when that process is killed", async () => {
    const other = await holder(root);
    await expect(openDataDirectory(root)).rejects.toMatchObject({
      code: "CONCORD_DATA_DIR_LOCKED",
      details: { path: root, pid: other.pid },
    });
    expect(existsSync(join(root, "lock"))).toBe(true);
    await other.stop();
    const directory = await openDataDirectory(root);
    directory.close();
  });

  it("cannot be a file, or contain an invalid lock file", async () => {
    const file = join(root, "file");
    writeFileSync(file, "");
    await expect(openDataDirectory(file)).rejects.toMatchObject({ code: "CONCORD_STORAGE_FAILED" });
    writeFileSync(join(root, "lock"), "this is not the lock of a data directory, but somebody's text of some length");
    await expect(openDataDirectory(root)).rejects.toMatchObject({ code: "CONCORD_STORAGE_FAILED" });
  });
});

describe("the files of a replica", () => {
  async function writeLog(clusterId: string): Promise<void> {
    const identity = { groupId: 0, clusterId, memberId: "00000000000000a1", memberName: "logged" };
    const log = createLog(new NodeDisk(), join(root, "log"), identity);
    await new Promise((resolve) => log.close(resolve));
  }

  it("are not data while it has only waited, and a restore removes them", async () => {
    for (const note of ["name", "seen-cluster", "member-id"]) writeFileSync(join(root, note), "noted\n");
    expect([hasData(root), replicaName(root)]).toEqual([false, "noted"]);
    await writeLog("");
    const restored = await openRestoredDirectory(root);
    restored.finish();
    restored.close();
    expect(readdirSync(root).filter((name) => !name.startsWith("lock"))).toEqual([]);
  });

  it("stop a restore once it is a member, and give it the name in its log", async () => {
    await writeLog("00000000000000c1");
    await expect(openRestoredDirectory(root)).rejects.toThrow("is not empty: it contains log");
    expect(replicaName(root)).toBe("logged");
  });
});

describe("a note", () => {
  it.each<[note: string, text: string, expected: RegExp, form?: string]>([
    ["member-id", "00000000000000a1 00000000000000a2", /^00000000000000a1 00000000000000a2$/],
    ["name", "höst-1", /^höst-1$/],
    ["former-id", "00000000000000a1", /^00000000000000a1$/],
    ["former-id", "", /^$/],
    ["former-id", "00000000000000a1", /^[\da-f]{16}$/, "plain"],
    ["former-id", "", /^$/, "plain"],
  ])("keeps its meaning with any flipped bit: %s %s %s", (note, text, expected, form = "") => {
    const notes = new NoteFiles(new NodeDisk(), root);
    if (form === "plain") writeFileSync(join(root, note), `${text}\n`);
    else notes.write(note, text);
    const bytes = readFileSync(join(root, note));
    for (let bit = 0; bit < 8 * bytes.length; bit += 1) {
      writeFileSync(join(root, note), bytes.with(bit >> 3, bytes[bit >> 3]! ^ (1 << (bit % 8))), { flag: "r+" });
      expect(notes.read(note)).toMatch(expected);
    }
  });

  it("is reported when both of its copies are damaged", () => {
    writeFileSync(join(root, "name"), "a 00000000\na 00000000\n");
    expect(() => replicaName(root)).toThrow(`The file "${join(root, "name")}" is damaged`);
  });
});
