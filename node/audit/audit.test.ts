import { appendFileSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { SILENT_LOGGER } from "../../test/support/silent-logger.ts";
import { CopyReader, textLines } from "./copies.ts";
import { auditFiles, FileSink, type FileSizes } from "./file-sink.ts";
import { type AuditEvent, type AuditLine, chained, type Link, newChain, readLine } from "./line.ts";
import { AuditLog } from "./log.ts";
import { type Verification, verify } from "./verify.ts";
import { temporaryFolder } from "../../test/support/folder.ts";

const GRACE_PERIOD_MS = 120_000;
const LARGE_SIZES: FileSizes = { bytesMax: 1 << 30, reserveBytes: 0 };
const PUT: AuditEvent = { event: "write", operation: "put", outcome: "ok" };
const REJECTION: AuditEvent = { event: "refusal", operation: "read", outcome: "denied" };

const check = (copy: string | Buffer): Promise<Verification> =>
  verify(new CopyReader(() => undefined).read("f", textLines([Buffer.from(copy)])));
const times = (length: number, event: AuditEvent): AuditEvent[] => Array.from({ length }, () => event);

describe("the file-based audit log", () => {
  let directory: string;
  beforeEach(() => void (directory = temporaryFolder()));

  const paths = async (): Promise<string[]> => (await auditFiles(directory)).map(({ path }) => path);
  const text = async (): Promise<string> => (await paths()).map((path) => readFileSync(path, "utf8")).join("");
  const lines = async (): Promise<AuditLine[]> => (await text()).split("\n").flatMap((each) => readLine(each) ?? []);

  /** Simulates one run of a member, from start to shutdown. */
  async function run(events: readonly AuditEvent[], sizes = LARGE_SIZES): Promise<AuditLog> {
    const log = new AuditLog("a", new FileSink(directory, sizes), SILENT_LOGGER);
    for (const each of events) log[each.event === "refusal" ? "recordFolded" : "record"](each);
    await log.close(GRACE_PERIOD_MS);
    return log;
  }

  it("[C97] stays within its size limit, is private, and keeps one chain across files and restarts", async () => {
    for (let life = 0; life < 12; life += 1) await run(times(8, PUT), { ...LARGE_SIZES, bytesMax: 16_000 });
    expect((await text()).length).toBeLessThanOrEqual(16_000);
    expect((await text()).length).toBeGreaterThan(12_000);
    for (const path of await paths()) expect(statSync(path).mode & 0o777).toBe(0o600);
    expect(await check(await text())).toMatchObject({ flaw: undefined, chains: [{ lastSeq: 120 }] });
  });

  it.each(["0000000001.jsonl", "0000000002.jsonl"])("continues after a torn line in %s", async (name) => {
    await run([PUT]);
    appendFileSync(join(directory, name), (await text()).slice(0, 90));
    expect(await check(await text())).toMatchObject({ flaw: undefined, torn: ["f:4"] });
    await run([PUT]);
    expect(await check(await text())).toMatchObject({ flaw: undefined, torn: [], chains: [{ lastSeq: 6 }] });
  });

  it("drops and counts a flood of writes, still records a later login, and can be read in pages", async () => {
    const flood = times(1_000, { ...PUT, keys: ["k".repeat(10_000)] });
    const log = await run([...flood, { event: "login", operation: "login" }]);
    const all = await lines();
    const dropped = 1_000 - all.filter(({ event }) => event === "write").length;
    expect(dropped).toBeGreaterThan(300);
    expect(log.counts).toEqual({ dropped, written: all.length });
    expect(all.slice(-3).map(({ operation }) => operation)).toEqual(["login", "dropped", "stop"]);
    let page = await log.read({});
    const pages = [page.lines];
    while (page.more) pages.push((page = await log.read({ cursor: page.next })).lines);
    expect(Math.max(...pages.map((each) => each.join("").length))).toBeLessThanOrEqual(512 << 10);
    const chains = [{ dropped, firstSeq: 1, lastSeq: all.length }];
    expect(await check(pages.flat().join("\n"))).toMatchObject({ flaw: undefined, chains });
    expect((await log.read({ sinceMs: Date.now() + 60_000 })).lines).toEqual([]);
    await expect(log.read({ cursor: "../x" })).rejects.toMatchObject({ code: "CONCORD_INVALID_ARGUMENT" });
  });

  it("can be read backward across files and lines longer than a page, skipping a torn last line", async () => {
    const sizes = { ...LARGE_SIZES, bytesMax: 16 << 20 };
    await run([...times(150, { ...PUT, keys: ["k".repeat(10_000)] }), { ...PUT, keys: ["k".repeat(1 << 20)] }], sizes);
    const log = await run([PUT], sizes);
    const whole = await text();
    appendFileSync((await paths()).at(-1)!, whole.slice(0, 90));
    let page = await log.read({ backward: true });
    const pages = [page.lines];
    while (page.more) pages.unshift((page = await log.read({ backward: true, cursor: page.next })).lines);
    expect(pages.length).toBeGreaterThan(4);
    expect(`${pages.flat().join("\n")}\n` === whole).toBe(true);
    expect((await log.read({ backward: true, untilMs: 1 })).next).toMatch(/^1-/);
    expect(await log.read({ backward: true, sinceMs: Date.now() + 60_000 })).toMatchObject({ lines: [], more: false });
  });

  it("[C97] reserves the remaining disk space for the store, and resumes writing when space is freed", async () => {
    const sizes = { ...LARGE_SIZES, reserveBytes: Infinity };
    const errors: string[] = [];
    const logger = { ...SILENT_LOGGER, error: (message: string) => void errors.push(message) };
    const log = new AuditLog("a", new FileSink(directory, sizes), logger);
    log.record(PUT);
    await expect.poll(() => errors).toEqual(["Cannot write the audit log"]);
    expect(await text()).toBe("");
    sizes.reserveBytes = 0;
    await expect.poll(() => log.counts).toEqual({ written: 2, dropped: 0 });
    await log.close(GRACE_PERIOD_MS);
  });

  it("closes even if its directory is unusable", async () => {
    rmSync(directory, { recursive: true });
    writeFileSync(directory, "");
    expect((await run([PUT])).counts.written).toBe(0);
  });

  it("[C96] aggregates rejected requests without losing any, even if they all differ", async () => {
    const different = times(3_000, REJECTION).map((each, at) => ({ ...each, keys: [String(at)] }));
    await run([...times(500, { ...REJECTION, user: "web" }), ...different]);
    const rejections = (await lines()).filter(({ event }) => event === "refusal");
    expect(rejections.filter(({ user }) => user === "web").map(({ count }) => count)).toEqual([undefined, 499]);
    expect(rejections).toHaveLength(1_003);
    expect(rejections.reduce((sum, { count = 1 }) => sum + count, 0)).toBe(3_500);
  });

  it("[C96] writes any name as printable ASCII, and never writes a token", async () => {
    const user = 'é\r\n\u001b[2J\u009b{"audit":1,';
    await run([{ ...PUT, user, keys: [`cnc_0123456789ab_${"5".repeat(64)}`] }]);
    expect(await text()).toMatch(/^([ -~]+\n){3}$/);
    expect((await lines())[1]).toMatchObject({ user, keys: ["cnc_0123456789ab"] });
    expect(await check(await text())).toMatchObject({ flaw: undefined, torn: [] });
  });
});

describe("[C106] verifying a copy", () => {
  const next = (previous: Link, user = "web"): ReturnType<typeof chained> => chained(previous, `"user":"${user}"`);
  const a = next(newChain());
  const b = next(a);
  const c = next(b);
  const d = next(c);
  const copyOf = (lines: readonly { readonly text: string }[]): string => lines.map(({ text }) => text).join("\n");

  it.each([
    ["removed", "f:2", [a, c, d]],
    ["moved", "f:4", [a, c, d, b]],
    ["moved", "f:2", [b, a, c]],
    ["moved", "f:3", [a, b, b, c]],
    ["changed", "f:2", [a, next(a, "other"), c]],
    ["removed", "f:3", [a, { text: b.text.slice(0, 40) }, c]],
  ])("finds a line that was %s at %s", async (kind, place, lines) => {
    expect((await check(copyOf(lines))).flaw).toMatchObject({ kind, place });
  });

  it("reports a start without a preceding stop, even in a new chain", async () => {
    let last: Link = newChain();
    const lines = ["a start", "b start", "a stop", "a start", "a start", "new chain", "b start"].flatMap((step) => {
      const [member, operation] = step.split(" ");
      if (member === "new") {
        last = newChain();
        return [];
      }
      const line = chained(last, `"member":"${member}","event":"log","operation":"${operation}"`);
      last = line;
      return line;
    });
    expect(await check(copyOf(lines))).toMatchObject({ flaw: undefined, crashes: ["f:5", "f:6"] });
  });

  it("reports the line of any changed byte", async () => {
    const copy = copyOf([a, b, c]);
    for (let at = 0; at < copy.length; at += 1) {
      const changed = Buffer.from(copy);
      changed[at] = copy[at] === "x" ? 0xff : 0x78;
      const place = `f:${copy.slice(0, at).split("\n").length}`;
      expect((await check(changed)).flaw, `byte ${at}`).toMatchObject({ kind: "changed", place });
    }
  });

  it.each(["utf8", "utf16le"] as const)(
    "reads %s with a byte order mark, CRLF, unrelated lines and a restart",
    async (encoding) => {
      const restart = d.text.slice(0, 50) + next(newChain()).text;
      const lines = [a.text, "", '{"level":"info"}', `2026-12-20T12:00:00Z stdout F ${b.text}`, c.text, restart, ""];
      const found = await check(Buffer.from(`\ufeff${lines.join("\r\n")}`, encoding));
      expect(found).toMatchObject({ flaw: undefined, torn: ["f:6"], chains: [{ lastSeq: 3 }, { lastSeq: 1 }] });
    },
  );
});
