import { mkdirSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { type AuditLine, chained, newChain } from "../../../node/audit/line.ts";
import { type Client, connect } from "../../../node/client/connect.ts";
import { runCommand } from "../../support/command.ts";
import { freeUrl } from "../../support/free-port.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { Child } from "../../support/child.ts";

describe("the audit log of a process", () => {
  let directory: string;
  let dataDir: string;
  let url: string;
  let peerUrl: string;
  let child: Child;
  let store: Client;

  async function start(...flags: string[]): Promise<void> {
    const locationFlags = [`--data-dir=${dataDir}`, `--listen-client-urls=${url}`, `--listen-peer-urls=${peerUrl}`];
    child = Child.concord(["node", ...locationFlags, ...flags]);
    await child.printed(/ready to serve client requests/);
    store = await connect({ endpoints: [url], timeoutMs: 60_000 });
  }

  async function end(signal: "SIGKILL" | "SIGTERM"): Promise<void> {
    await Promise.all([child.stop(signal), store.close()]);
  }

  async function written(): Promise<number> {
    const metrics = await (await fetch(`${url}/metrics`)).text();
    return Number(/^concord_audit_written_total (\d+)/m.exec(metrics)?.[1]);
  }

  beforeEach(async () => {
    directory = temporaryFolder();
    dataDir = join(directory, "data");
    url = await freeUrl();
    peerUrl = await freeUrl();
  });

  afterEach(async () => {
    await end("SIGKILL");
  });

  it("remains one chain after a kill under load, survives a restore, and reveals a single changed byte [C106]", async () => {
    const folder = join(dataDir, "audit");
    await start("--audit=writes");
    const load = Promise.allSettled(
      Array.from({ length: 32 }, async () => {
        for (;;) await store.put("load", "v");
      }),
    );
    await expect.poll(written).toBeGreaterThan(500);
    await end("SIGKILL");
    await load;
    expect((await runCommand(["audit", "verify", folder])).status).toBe(0);

    await start("--audit=all", "--audit-keys=plain");
    const { revision } = await store.put("after", "a secret value");
    await store.get("after");
    const backup = join(directory, "backup");
    expect((await runCommand(["snapshot", "save", backup, "--timeout=60000"], { endpoints: url })).status).toBe(0);
    // A stopping member waits only one second for its last lines to be written.
    await expect
      .poll(async () => (await runCommand(["audit", "query", folder, "--event=admin"])).out)
      .toContain("snapshot");
    await end("SIGTERM");
    for (const name of readdirSync(dataDir)) if (name !== "audit") rmSync(join(dataDir, name), { recursive: true });
    expect(await runCommand(["snapshot", "restore", backup, `--data-dir=${dataDir}`])).toMatchObject({ status: 0 });

    const { out } = await runCommand(["audit", "query", folder, "--for-key=after", "-o", "json"]);
    expect(out).not.toContain("secret");
    expect((JSON.parse(out) as { lines: AuditLine[] }).lines).toMatchObject([
      { event: "write", operation: "put", keys: ["after"], outcome: "ok", revision },
      { event: "read", operation: "range", keys: ["after"], outcome: "ok", revision },
    ]);
    const verified = await runCommand(["audit", "verify", folder, "-o", "json"]);
    expect(JSON.parse(verified.out)).toMatchObject({ intact: true, torn: [], chains: [{ firstSeq: 1 }] });

    const file = join(folder, "0000000001.jsonl");
    const lines = readFileSync(file, "utf8").split("\n");
    writeFileSync(file, lines.with(99, lines[99]!.replace("127.0.0.1", "127.0.0.2")).join("\n"));
    const changed = { status: 1, out: `${file}:100: this line was changed\n` };
    expect(await runCommand(["audit", "verify", folder])).toMatchObject(changed);
  });

  it("reports when a member no longer has the start of the period", async () => {
    const first = chained(newChain(), '"time":"2020-01-01T00:00:00.000Z","member":"default"');
    const second = chained(first, '"time":"2020-01-02T00:00:00.000Z","member":"default"');
    const [oldest, newest] = [join(dataDir, "audit/0000000001.jsonl"), join(dataDir, "audit/0000000002.jsonl")];
    await start();
    mkdirSync(join(dataDir, "audit"), { recursive: true });
    writeFileSync(oldest, `${first.text}\n`);
    utimesSync(oldest, new Date("2020-01-01"), new Date("2020-01-01"));
    writeFileSync(newest, `${second.text}\n`);
    const query = (...flags: string[]): Promise<unknown> =>
      runCommand(["audit", "query", "--timeout=60000", ...flags], { endpoints: url });
    expect(await query("--since=2020-01-01T12:00:00Z")).toMatchObject({ status: 0, err: "" });

    rmSync(oldest);
    const err =
      'Member "default" no longer has its lines from before 2020-01-02T00:00:00.000Z: search an earlier export\n';
    expect(await query("--since=2020-01-01T00:00:00Z")).toMatchObject({ status: 1, err });
    expect(await query()).toMatchObject({ status: 0, err });
    expect(await query("--since=1h")).toMatchObject({ status: 0, err: "" });
  });

  it("can go to standard output, where a reader that pauses or exits does not block writes", async () => {
    await start("--audit=writes", "--audit-sink=stdout", "--audit-keys=plain");
    const stdout = child.process.stdout!.pause();
    await Promise.all(Array.from({ length: 1_000 }, async () => store.put("k".repeat(500), "v")));
    expect(await written()).toBeLessThan(1_000);
    stdout.resume();
    await expect.poll(() => child.out.split("\n").length).toBeGreaterThan(1_001);
    expect((await runCommand(["audit", "verify", "-"], { stdin: Buffer.from(child.out) })).status).toBe(0);
    expect((await runCommand(["audit", "query", "--timeout=60000"], { endpoints: url })).err).toContain(
      "to standard output",
    );
    expect(readdirSync(dataDir)).not.toContain("audit");

    stdout.destroy();
    await store.put("k", "v");
    await end("SIGTERM");
    expect(child.process.exitCode).toBe(0);
  });
});
