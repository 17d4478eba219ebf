import { rmSync } from "node:fs";
import { describe, expect, it, onTestFinished } from "vitest";
import { traceOf } from "./calls.ts";
import { scratchDirectory } from "./image.ts";
import { record, whyNoRecorder } from "./record.ts";
import { crashStates } from "./states.ts";
import { hideSyncs, type Trace } from "./trace.ts";

const missing = whyNoRecorder();

function recorded(script: string): Promise<Trace> {
  const directory = scratchDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const prelude = `
    import fs from "node:fs";
    import { mark } from "${new URL("mark.ts", import.meta.url).href}";
    const at = (name) => "${directory}/" + name;
    const sync = (name) => fs.fsyncSync(fs.openSync(at(name)));`;
  return record({ directory, command: [process.execPath, "--input-type=module", "-e", prelude + script] });
}

/** Lists the states, with one character for each sector of a file. */
function statesOf(trace: Trace, from?: string): string[] {
  const { states } = crashStates(trace, { seed: "1", perCut: 100, ...(from === undefined ? {} : { from }) });
  const sectors = (bytes: Uint8Array): string =>
    String.fromCharCode(...bytes.filter((_, offset) => offset % 512 === 0)).replaceAll("\0", "0");
  return [...states]
    .map(({ image }) => [...image].map(([path, bytes]) => (bytes === "directory" ? path : `${path}=${sectors(bytes)}`)))
    .map((files) => files.sort().join(" "))
    .sort();
}

describe.skipIf(missing !== undefined)(`the model of power cuts${missing === undefined ? "" : ` (${missing})`}`, () => {
  it("keeps or loses each unsynced name, size and sector", async () => {
    const trace = await recorded(`fs.writeFileSync(at("f"), "a".repeat(512) + "b");`);
    expect(statesOf(trace)).toEqual(["", "f=", "f=00", "f=0b", "f=a0", "f=ab"]);
  });

  it("needs both syncs for an atomic replacement", async () => {
    const trace = await recorded(`
      fs.writeFileSync(at("f"), "a"); sync("f"); sync(""); mark("old");
      await fs.promises.writeFile(at("t"), "b"); sync("t"); fs.renameSync(at("t"), at("f")); sync(""); mark("new");`);
    expect(statesOf(trace, "old")).toEqual(["f=a", "f=a t=", "f=a t=0", "f=a t=b", "f=b"]);
    expect(statesOf(trace, "new")).toEqual(["f=b"]);
    const withoutFile = hideSyncs(trace, (path) => path === "t");
    expect(statesOf(withoutFile, "new")).toEqual(["f=", "f=0", "f=b"]);
    const withoutDirectory = hideSyncs(trace, (_, kind) => kind === "directory");
    expect(statesOf(withoutDirectory, "new")).toEqual(["", "f=a", "f=a t=b", "f=b", "t=b"]);
  });

  it("makes only its own bytes durable with O_DSYNC", async () => {
    const trace = await recorded(`
      fs.writeFileSync(at("f"), "a".repeat(1024)); sync("f"); sync("");
      fs.writeSync(fs.openSync(at("f"), "r+"), "b", 0);
      fs.writeSync(fs.openSync(at("f"), fs.constants.O_WRONLY | fs.constants.O_DSYNC), "c", 512); mark("done");`);
    expect(statesOf(trace, "done")).toEqual(["f=ac", "f=bc"]);
  });

  it("does not count a write during a sync as synced", () => {
    const write = (text: string) => ({ type: "write", node: 1, offset: 0, bytes: Buffer.from(text) }) as const;
    const sync = { type: "sync", node: 1, path: "f", kind: "file", began: 1 } as const;
    const events = [write("b"), write("c"), sync, { type: "mark", text: "done" } as const];
    expect(statesOf({ initial: new Map([["f", Buffer.from("a")]]), events }, "done")).toEqual(["f=b", "f=c"]);
  });

  it("rejects a call that it does not know", async () => {
    await expect(recorded(`fs.symlinkSync(at("a"), at("b"));`)).rejects.toThrow("does not know the effect of symlink");
  });

  it("rejects a trace that does not reproduce the directory", async () => {
    // Reads are not traced, so the position of this write is wrong.
    const script = `fs.writeFileSync(at("f"), "ab"); const f = fs.openSync(at("f"), "r+");
      fs.readSync(f, Buffer.alloc(1)); fs.writeSync(f, "c");`;
    await expect(recorded(script)).rejects.toThrow("does not reproduce f");
  });
});

it("orders a call after the concurrent call that created its directory", () => {
  const hex = (text: string): string => Buffer.from(text).toString("hex");
  const calls = [
    { name: "openat", args: `"${hex("/data/a/b")}", O_RDONLY`, result: "3", began: 0 },
    { name: "fsync", args: `3<${hex("/data/a/b")}>`, result: "0", began: 1 },
    { name: "mkdir", args: `"${hex("/data/a/b")}", 0777`, result: "0", began: 0 },
    { name: "mkdir", args: `"${hex("/data/a")}", 0777`, result: "0", began: 0 },
  ];
  const { events } = traceOf(calls, { initial: new Map(), events: [] }, "/data", undefined);
  expect(events.filter(({ type }) => type !== "create")).toMatchObject([
    { what: "create a" },
    { what: "create a/b" },
    { type: "sync", path: "a/b" },
  ]);
});
