import { readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { connect } from "../../../node/client/connect.ts";
import { Concord } from "../../../node/index.ts";
import { runCommand } from "../../support/command.ts";
import { temporaryFolder } from "../../support/folder.ts";

let folder = "";
beforeEach(() => void (folder = temporaryFolder()));

const guarded = () => ({ dataDir: folder, listenClientUrls: [`unix://${folder}/s`], auth: "on" as const });
const concord = (...argv: string[]) => runCommand(argv, { endpoints: `unix://${folder}/s` });
const asRoot = (...argv: string[]) => concord(...argv, "--token-file", join(folder, "root-token"));

test("a client and the program share the store", async () => {
  await using store = await Concord.open({ memory: true, listenClientUrls: ["http://127.0.0.1:0"] });
  await using client = await connect({ endpoints: [...store.clientUrls] });
  await client.put("k", "v");
  expect(store.get("k")?.text()).toBe("v");
});

test("auth can be turned on for existing data, and the program keeps all permissions", async () => {
  {
    await using store = await Concord.open({ dataDir: folder });
    await store.put("k", "before");
  }
  {
    await using store = await Concord.open(guarded());
    expect((await stat(join(folder, "s"))).mode & 0o777).toBe(0o600);
    expect((await concord("get", "k")).status).toBe(77);
    expect((await asRoot("get", "k")).out).toContain("before");
    expect(await asRoot("role", "add", "app")).toMatchObject({ status: 0 });
    await store.put("k", "with auth");
  }
  const token = await readFile(join(folder, "root-token"), "utf8");
  {
    await using store = await Concord.open({ dataDir: folder });
    expect(store.get("k")?.text()).toBe("with auth");
    await store.put("k", "without options");
  }
  await using _store = await Concord.open(guarded());
  expect(await readFile(join(folder, "root-token"), "utf8")).toBe(token);
  expect((await asRoot("get", "k")).out).toContain("without options");
  expect((await runCommand(["audit", "query", join(folder, "audit")])).out).toContain("app");
});

test("auth that was disabled is enabled again at the next start", async () => {
  {
    await using _store = await Concord.open(guarded());
    expect(await asRoot("auth", "disable")).toMatchObject({ status: 0 });
  }
  await using _store = await Concord.open(guarded());
  expect((await concord("user", "list")).status).toBe(77);
  expect((await asRoot("user", "list")).status).toBe(0);
});

test.each([
  [{ listenClientUrls: ["http://0.0.0.0:0"] }, "run concord node with TLS"],
  [{ listenClientUrls: ["https://127.0.0.1:0"] }, "run concord node with TLS"],
  [{ listenClientUrls: ["nonsense"] }, "expected URLs like"],
  [{ listenClientUrls: [`unix:///${"x".repeat(103)}`] }, "at most 103 bytes"],
  [{ listenClientUrls: "http://127.0.0.1:0" }, "an array"],
  [{ auth: true }, "expected one of"],
])("%j is rejected, and the directory is unlocked", async (options, message) => {
  await expect(Concord.open({ dataDir: folder, ...(options as object) })).rejects.toMatchObject({
    code: "CONCORD_CONFIGURATION_INVALID",
    message: expect.stringContaining(message) as string,
  });
  await (await Concord.open({ dataDir: folder })).close();
});

test("auth requires a data directory for the root token", async () => {
  await expect(Concord.open({ memory: true, auth: "on" })).rejects.toThrow("requires a dataDir");
});
