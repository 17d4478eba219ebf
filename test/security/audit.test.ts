import { hash } from "node:crypto";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { AuditLine } from "../../node/audit/line.ts";
import { AdminClient } from "../../node/client/admin-client.ts";
import { connect } from "../../node/client/connect.ts";
import { SILENT_LOGGER } from "../../node/observability/log.ts";
import { type CommandResult, runCommand } from "../support/command.ts";
import { ServerCluster } from "../support/server-cluster.ts";

const PASSWORD = "correct horse battery";

describe("the audit log of a cluster with default settings", () => {
  let cluster: ServerCluster;
  let root: AdminClient;
  const tokens = { root: "", web: "", auditor: "" };
  const idOf = (token: string): string | undefined => token.split("_")[1];

  const audit = (argv: readonly string[], user: keyof typeof tokens = "auditor"): Promise<CommandResult> =>
    runCommand(["audit", ...argv, "--timeout=60000", `--user=${user}:${tokens[user]}`], { endpoints: cluster.urls[0] });
  const query = async (...argv: string[]): Promise<AuditLine[]> =>
    (JSON.parse((await audit(["query", "-o", "json", ...argv])).out) as { lines: AuditLine[] }).lines;
  const gateway = async (path: string, body: object): Promise<boolean> =>
    (await fetch(`${cluster.urls[2]}/v3/${path}`, { method: "POST", body: JSON.stringify(body) })).ok;

  beforeAll(async () => {
    cluster = await ServerCluster.start(SILENT_LOGGER);
    await using admin = new AdminClient(cluster.urls[0]!);
    await admin.access.putRole("auditor", { capabilities: ["audit"] });
    await admin.access.putRole("web", { permissions: [{ keyText: "own", verbs: ["read", "write"] }] });
    for (const user of ["root", "web", "auditor"] as const) {
      await admin.access.putUser(user, { roles: [user] });
      tokens[user] = (await admin.access.tokens.create({ user })).token;
    }
    await admin.access.setAuth({ mode: "on" });
    root = new AdminClient(cluster.urls[0]!, { credentials: { token: tokens.root }, timeoutMs: 60_000 });
  });

  afterAll(async () => {
    await root.close();
    await cluster.stop();
  });

  it("begins when auth is switched on, and has administration but no look at the status", async () => {
    await root.status();
    await root.alarms();
    await root.access.putUser("ann", { roles: ["web"], password: PASSWORD });
    await expect(root.remove("00000000000000b1")).rejects.toThrow();
    await (await root.snapshot()).toArray();
    const ann = { action: "create", kind: "user", name: "ann", roles: ["web"], passwordChanged: true };
    await expect
      .poll(async () => (await root.audit()).lines.slice(0, 5).map((line): unknown => JSON.parse(line)))
      .toMatchObject([
        { operation: "start" },
        { target: { changes: [{ name: "auth", value: "on" }] } },
        { user: "root", token: idOf(tokens.root), from: "127.0.0.1", outcome: "ok", target: { changes: [ann] } },
        { operation: "removeMember", outcome: "failed", target: { member: "00000000000000b1" } },
        { operation: "snapshot", outcome: "ok" },
      ]);
  });

  it("has one line for equal refusals, and none for what is allowed", async () => {
    const store = await connect({
      endpoints: [cluster.urls[1]!],
      credentials: { token: tokens.web },
      timeoutMs: 60_000,
    });
    await store.put("own", "v");
    await store.get("own");
    for (let tries = 0; tries < 3; tries += 1) await expect(store.put("other", "v")).rejects.toThrow("denied");
    await expect(store.get("other")).rejects.toThrow("denied");
    await store.close();
    const refusal = { event: "refusal", outcome: "denied", keys: [hash("sha256", "other")] };
    await expect
      .poll(() => query("--by=web"))
      .toMatchObject([
        { ...refusal, operation: "write" },
        { ...refusal, operation: "read" },
      ]);
    expect(await query("--for-key=other", "--since=1h", "--limit=1")).toMatchObject([{ operation: "read" }]);
    expect(await query("--until=2020-01-01T00:00:00Z")).toEqual([]);
  });

  it("[C16] has logins, and no secret, not even a password that was given as a name", async () => {
    expect(await gateway("auth/authenticate", { name: "ann", password: PASSWORD })).toBe(true);
    expect(await gateway("auth/authenticate", { name: PASSWORD, password: "ann" })).toBe(false);
    await expect
      .poll(async () => (await query("--event=login")).filter(({ user }) => user !== "auditor"))
      .toMatchObject([
        { member: "c", user: "ann", outcome: "ok" },
        { member: "c", outcome: "denied", code: "CONCORD_LOGIN_FAILED" },
      ]);
    const { out } = await audit(["export"]);
    for (const secret of [PASSWORD, "argon2", "cnc_"]) expect(out).not.toContain(secret);
    const verified = await runCommand(["audit", "verify", "-", "-o", "json"], { stdin: Buffer.from(out) });
    expect(JSON.parse(verified.out)).toMatchObject({ intact: true, chains: [{}, {}, {}] });
  });

  it("[C49] is for those with the capability", async () => {
    expect((await audit(["export"], "web")).err).toContain("lacks the capability audit");
    expect(await query("--by=auditor", "--outcome=denied")).toEqual([]);
  });

  it("ends with who switched auth off, and says when a member is missing", async () => {
    await root.access.setAuth({ mode: "off" });
    await expect.poll(async () => (await audit(["query", "--by=root", "--limit=1"])).out).toContain('"value":"off"');
    await cluster.servers[2]!.stop();
    expect(await audit(["verify"])).toMatchObject({ status: 1, err: "c does not answer, so its lines are missing\n" });
  });
});
