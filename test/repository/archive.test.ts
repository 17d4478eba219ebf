import { execFileSync } from "node:child_process";
import { chmodSync, globSync, mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { VERSION } from "../../common/package.ts";
import { nativePackages } from "../../tools/release/packages.ts";
import { PLATFORMS } from "../../tools/release/platforms.ts";
import { Child, type ChildOptions } from "../support/child.ts";
import { FakeCluster } from "../support/fake-apiserver/index.ts";
import { reachableFolder } from "../support/folder.ts";
import { freePort, freeUrl } from "../support/free-port.ts";
import { THIS_PLATFORM, unpackArchive } from "./archives.ts";
import { textOf } from "./documents.ts";

test.each(PLATFORMS)("the archive for $uname has its own DuckDB, and no other platform's packages", (platform) => {
  const own = `-${platform.os}-${platform.cpu}`;
  const names = [...nativePackages(platform).keys()].filter((name) => /linux|darwin|win32/.test(name));
  expect(names.filter((name) => name !== `node-unix-socket${own}-gnu`)).toEqual([`@duckdb/node-bindings${own}`]);
});

test("every archive has the major version of Node.js that the package requires", () => {
  const { engines } = JSON.parse(textOf("package.json")) as { engines: { node: string } };
  expect([...new Set(PLATFORMS.map(({ node }) => `>=${parseInt(node.version, 10)}`))]).toEqual([engines.node]);
});

describe.skipIf(THIS_PLATFORM?.os !== "linux")("the archive, read-only and in a path with spaces", () => {
  /** Root may write to any folder, so under root the commands run as a user that has no account. */
  const user = process.geteuid?.() === 0 ? { uid: 54321, gid: 54321 } : {};
  let root: string;
  let links: string;

  beforeAll(async () => {
    const folder = reachableFolder();
    [root, links] = [await unpackArchive(join(folder, "my programs")), join(folder, "links")];
    mkdirSync(links);
    symlinkSync(root, join(folder, "current"));
    for (const name of ["concord", "kubectl-concord"]) symlinkSync(`../current/bin/${name}`, join(links, name));
    execFileSync("chmod", ["a+rx", links, join(root, "..")]);
    execFileSync("chmod", ["-R", "a-w", root]);
  });
  afterAll(() => void execFileSync("chmod", ["-R", "u+w", root]));

  const sharedFolder = (): string => reachableFolder(0o1777);

  /** The PATH has only the links, so there is no other Node.js. */
  function start(command: string, args: string[], { env, cwd = sharedFolder() }: ChildOptions = {}): Child {
    return new Child(command, args, { ...user, cwd, env: { PATH: links, TMPDIR: String(cwd), ...env } });
  }

  const statusOf = async (url: string): Promise<number> => (await fetch(url, { method: "HEAD" })).status;

  test("has intact files, the licences, and all commands", async () => {
    execFileSync("sha256sum", ["--check", "--quiet", "SHA256SUMS"], { cwd: root });
    const licences = ["LICENSE", "runtime/LICENSE", "dist/THIRD-PARTY-NOTICES.txt", "node_modules/**/snappy/COPYING"];
    expect(globSync(licences, { cwd: root })).toHaveLength(4);
    expect(await start("concord", ["--version"]).output()).toBe(`${VERSION}\n`);
    expect(await start("concord", ["operator", "--help"]).output()).toContain("operator");
    expect(await start("kubectl-concord", ["report", "--help"]).output()).toContain("report");
  });

  test("runs a member in the process that was started, with its console", async () => {
    const url = await freeUrl();
    const member = start("concord", ["node", `--listen-client-urls=${url}`, `--listen-peer-urls=${await freeUrl()}`]);
    await expect.poll(() => statusOf(`${url}/readyz`)).toBe(200);
    expect(readFileSync(`/proc/${member.pid}/cmdline`, "utf8")).toContain(`${root}/runtime/node`);
    await start("concord", ["put", "a key", "a value", `--endpoints=${url}`]).output();
    expect(await start("concord", ["get", "a key", `--endpoints=${url}`]).output()).toContain("a value");
    expect(await statusOf(`${url}/console/`)).toBe(200);
    expect(await member.stop("SIGTERM")).toMatchObject({ status: 0 });
  });

  test("runs a hub with SQL, gRPC, its console and a connector in TypeScript", async () => {
    const [cwd, port] = [sharedFolder(), await freePort()];
    writeFileSync(join(cwd, "sms.mts"), textOf("examples/sms-connector.mjs"), { mode: 0o644 });
    const flags = [`--listen=127.0.0.1:${port}`, `--listen-grpc=127.0.0.1:${await freePort()}`];
    const hub = start("concord", ["hub", ...flags, "--connectors=./sms.mts"], { cwd });
    await hub.printed(/The hub is ready/);
    const url = `http://127.0.0.1:${port}`;
    const command = (...args: string[]) => start("concord", ["hub", ...args, `--url=${url}`], { cwd }).output();
    await command("say", "ann", "Where is my parcel?");
    await expect.poll(() => command("sql", "--all", "select upper(text) from messages")).toContain("MY PARCEL");
    expect(await statusOf(`${url}/console/`)).toBe(200);
    expect(await hub.stop("SIGTERM")).toMatchObject({ status: 0 });
  });

  test("runs an operator that brings a cluster up", async () => {
    const fake = await FakeCluster.open({ port: 2379 });
    onTestFinished(() => fake.close());
    const cwd = sharedFolder();
    writeFileSync(join(cwd, "kubeconfig"), fake.kubeconfig, { mode: 0o644 });
    const flags = ["--image=concord:1", "--leader-election=false", "--metrics-address=127.0.0.1:0"];
    const operator = start("concord", ["operator", ...flags], { cwd, env: { KUBECONFIG: join(cwd, "kubeconfig") } });
    fake.createCluster("demo", { replicas: 1 });
    await expect.poll(() => fake.isReady("demo")).toBe(true);
    expect(await operator.stop("SIGTERM")).toMatchObject({ status: 0 });
  });

  test("keeps Node.js from opening a compile cache that others may write to", async () => {
    const [cache, cwd] = [sharedFolder(), sharedFolder()];
    await start("concord", ["--version"], { env: { NODE_COMPILE_CACHE: cache } }).output();
    expect(globSync("*", { cwd: cache })).toEqual([]);
    await start("concord", ["--version"], { cwd, env: { NODE_COMPILE_CACHE: "own" } }).output();
    expect(globSync("own/*/node.cjs-*", { cwd })).toHaveLength(1);
  });

  test.each(["/bin/sh", "/bin/bash"])("passes on the name of the typed program under %s", async (shell) => {
    const env = { _: "/usr/bin/concord", NODE_OPTIONS: "--import=data:text/javascript,console.log(process.env._)" };
    const output = await start(shell, [join(links, "concord"), "--version"], { env }).output();
    expect(output).toBe(`/usr/bin/concord\n${VERSION}\n`);
  });

  test.each(["runtime/node", "dist/library/sql-process.js", "node_modules/@duckdb/*/libduckdb.so"])(
    "says in one sentence that %s is missing",
    async (pattern) => {
      const [path = ""] = globSync(pattern, { cwd: root }).map((each) => join(root, each));
      chmodSync(join(path, ".."), 0o755);
      renameSync(path, `${path}.moved`);
      onTestFinished(() => renameSync(`${path}.moved`, path));
      const err = `Concord's file ${path} is missing or unreadable: unpack the whole archive again.\n`;
      expect(await start("concord", ["--version"]).exited).toMatchObject({ status: 69, out: "", err });
    },
  );

  test.each([
    [0, /^macOS has quarantined this archive, .* run: xattr -dr com\.apple\.quarantine '.+'\n$/],
    [1, /^$/],
  ])("on macOS, warns of a quarantine if xattr exits with %i, and starts anyway", async (status, warning) => {
    const launcher = join(root, "bin/concord");
    const script = readFileSync(launcher, "utf8")
      .replace("$(command -p uname -sm)", "'Darwin arm64'")
      .replaceAll(THIS_PLATFORM?.uname ?? "", "Darwin arm64");
    const exit = await start("/bin/sh", ["-c", `xattr() { return ${status}; }\n${script}`, launcher, "--version"])
      .exited;
    expect(exit).toMatchObject({ status: 0, err: expect.stringMatching(warning) });
  });

  test.each([
    [THIS_PLATFORM?.uname, "Darwin arm64", /^This Concord archive is for Darwin arm64, but this system is Linux .*\n$/],
    [THIS_PLATFORM?.loader, "/lib/absent.so", /^This Concord archive needs glibc, .*\n$/],
  ])("says in one sentence that it is for another system than one with %s", async (own = "", other, message) => {
    const script = readFileSync(join(root, "bin/concord"), "utf8").replaceAll(own, other);
    const exit = await start("/bin/sh", ["-c", script]).exited;
    expect(exit).toMatchObject({ status: 69, out: "", err: expect.stringMatching(message) });
  });
});
