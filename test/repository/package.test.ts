import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, globSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { type AddressInfo, createServer } from "node:net";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { runInNewContext } from "node:vm";
import { gzipSync } from "node:zlib";
import { minifySync } from "rolldown/utils";
import { describe, expect, test } from "vitest";
import { Child } from "../support/child.ts";
import { IS_DEEP } from "../support/depth.ts";
import { temporaryFolder } from "../support/folder.ts";
import { buildTypes, tsc } from "./built-types.ts";
import { FILES, ROOT, textOf } from "./documents.ts";
import { LEVEL_BINDING, OPTIONAL, OUTSIDE } from "../../tools/build/bundle.ts";
import { NODE_CHECK } from "../../tools/build/library.ts";
import { omitUnusedDeclarations } from "../../tools/build/published-types.ts";

test("the package depends only on what is not bundled, and on typebox for its types", () => {
  const { dependencies, optionalDependencies } = JSON.parse(textOf("package.json")) as Record<string, object>;
  expect(Object.keys(dependencies!)).toEqual(["classic-level", "typebox"]);
  // An install succeeds on platforms for which these have no build.
  expect(Object.keys(optionalDependencies!)).toEqual(["@duckdb/node-bindings", "node-unix-socket"]);
  expect(Object.keys({ ...dependencies, ...optionalDependencies })).toEqual(expect.arrayContaining([...OUTSIDE]));
});

/** Returns the text of each bundled file of the executable and the library. */
const bundledCode = (): string[] =>
  globSync(join(ROOT, "dist/{program,library}/*")).map((path) => readFileSync(path, "utf8"));

test("the bundles load no package that is not installed with them", () => {
  // A call after a backtick or a bracket is text, in ajv's templates or AWS's advice. One after a dot is a method.
  const loads = /(?:(?<![`.[\w])(?:require|requireInstalled|import)\(|^import .* from )["`]([^"`./$][^"`]*)["`]/gm;
  const requested = bundledCode().flatMap((text) => [...text.matchAll(loads)].map(([, name = ""]) => name));
  const outside = new Set(requested.filter((name) => !isBuiltin(name) && !OPTIONAL.includes(name)));
  expect([...outside].toSorted()).toEqual([...OUTSIDE, LEVEL_BINDING, "@openfeature/server-sdk"].toSorted());
});

test("a large library is bundled only once", () => {
  // The bundler starts each module with a comment that has its path.
  const modules = bundledCode().flatMap((text) => [
    ...text.matchAll(/^\/\/ (.*node_modules\/(@[^/]+|[^/]+)\/.*)\n(.*)/gm),
  ]);
  const repeatedBytes = new Map<string, number>();
  const seen = new Set<string>();
  for (const [, path = "", library = "", code = ""] of modules)
    if (seen.has(path)) repeatedBytes.set(library, (repeatedBytes.get(library) ?? 0) + code.length);
    else seen.add(path);
  expect(repeatedBytes.get("typebox")).toBeGreaterThan(0);
  const large = [...repeatedBytes].filter(([library, bytes]) => library !== "typebox" && bytes > 250_000);
  expect(large, "Add these to the libraries in tools/build/shared.ts").toEqual([]);
});

test("a stack trace names Concord's functions, and leads to a short line", () => {
  const program = `
    import { Concord } from ${JSON.stringify(pathToFileURL(join(ROOT, "dist/library/index.js")).href)};
    await using store = await Concord.open({ memory: true });
    await store.put(7, "a key is no number").catch((error) => console.log(error.stack));`;
  const stack = execFileSync(process.execPath, ["--input-type=module", "--eval", program], { encoding: "utf8" });
  expect(stack).toMatch(/ at (async )?Concord\.put /);
  const [, file = "", line] = /\((file:.+):(\d+):\d+\)/.exec(stack) ?? [];
  expect(readFileSync(new URL(file), "utf8").split("\n")[Number(line) - 1]).toMatch(/^.{0,200}ConcordError.{0,200}$/);
});

test("the library names the Node.js that it needs", () => {
  const load = (version: string): unknown =>
    runInNewContext(NODE_CHECK, { process: { version: `v${version}`, versions: { node: version } }, Error });
  expect(() => load("24.21.0")).toThrow("Concord needs Node.js 26 or newer, but this is v24.21.0");
  expect(() => load("26.0.0")).not.toThrow();
});

const LIBRARY = join(ROOT, "dist/library");
const builtText = (name: string): string => readFileSync(join(LIBRARY, name), "utf8");
const minified = (name: string): string => minifySync(name, builtText(name), { module: true }).code;

/** The `lib` setting in hub/widget/tsconfig.json already rejects the newer methods of sets, maps and iterators. */
const NEWER_THAN_BROWSERS = new RegExp(
  [
    /Promise\.(?:withResolvers|try)|(?:Object|Map)\.groupBy|Array\.fromAsync|RegExp\.escape|Error\.isError/,
    /\.transferToFixedLength|[bB]uffer\.transfer\(|new (?:(?:Async)?DisposableStack|URLPattern)|\bnavigator\./,
  ]
    .map(({ source }) => source)
    .join("|"),
  "g",
);

test("the clients use nothing that a CommonJS bundle or, in a page, an older browser lacks", () => {
  const files = readdirSync(LIBRARY).filter((name) => builtText(name).includes("Concord's clients need"));
  expect(files).toEqual(expect.arrayContaining(["client.js", "hub.js"]));
  expect(files).not.toContain("index.js");
  const found = [...files, "hub.browser.js", "hub.bots.js"].flatMap((name) => {
    const code = minified(name);
    const tooNew = files.includes(name) ? null : code.match(NEWER_THAN_BROWSERS);
    const uses = [...(tooNew ?? []), ...(code.match(/import\.meta|createRequire/g) ?? [])];
    return uses.map((use) => `${name}: ${use}`);
  });
  expect(found).toEqual([]);
});

test("the hub's client for browsers uses nothing of Node.js, and is below 20 KB", () => {
  const code = minified("hub.browser.js");
  expect(code.match(/(?:from|import\(?)["`]node:\w+|(?<![.\w])(?:Buffer|process)\.\w+|\bsetImmediate\(/g)).toBeNull();
  expect(gzipSync(code).length).toBeLessThan(20_000);
});

test("the embedded store runs in memory without its package, and names the package when it needs its files", () => {
  const directory = temporaryFolder();
  cpSync(LIBRARY, directory, { recursive: true });
  writeFileSync(join(directory, "package.json"), '{"type": "module"}');
  const program = `
      import { Concord } from "./index.js";
      await using store = await Concord.open({ memory: true });
      console.log((await store.put("greeting", "hello")).revision > 0);
      await Concord.open({ dataDir: "data", readyTimeoutMs: 600_000 }).catch((error) => console.log(error.message));`;
  writeFileSync(join(directory, "program.js"), program);
  // A failed `open` must not keep the process alive until its timeout.
  const options = { cwd: directory, encoding: "utf8", timeout: 120_000 } as const;
  const output = execFileSync(process.execPath, ["program.js"], options);
  expect(output).toMatch(/^true\n.*install the package where the bundle runs/);
});

/** A minimal user of the package. */
const PROGRAM = `
import { Concord } from "concord-kv";
import { connect, ConcordError } from "concord-kv/client";
const store = await Concord.open({ dataDir: "data" });
await store.put("greeting", "hello");
console.log(store.get("greeting").text(), typeof connect, typeof ConcordError);
await store.close();
`;

/** Compiles only if the types are complete without this repository's development dependencies. */
const TYPED_PROGRAM = `
import { Concord } from "concord-kv";
import type { JsonView } from "concord-kv/client";
import type { Connector } from "concord-kv/connector";
import type {} from "concord-kv/chat";
import type {} from "concord-kv/keyv";
import { connect, type Hub } from "concord-kv/hub";
import { History, type Message } from "concord-kv/history";
const ports: JsonView<number> = (await Concord.open({ memory: true })).json<number>("ports/");
// @ts-expect-error A connector needs more than a name.
const connector: Connector = { name: "sms" };
const hub: Hub = await connect({ url: "http://127.0.0.1:8480", token: "secret" });
const history = await History.open({ memory: true });
const message: Message | undefined = await history.get("ann", "m1");
const position: number | undefined = message?.position;
// @ts-expect-error A text is a string.
await history.append("ann", { text: position ?? 0 });
`;

/** SQL runs in a child process with DuckDB, so this checks the started files and the optional dependency. */
const HISTORY_PROGRAM = `
import { History } from "concord-kv/history";
const history = await History.open({ dataDir: "chats" });
await history.append("ann", { role: "user", text: "Where is Oslo?" });
console.log((await history.sql("ann", "select text from messages")).rows[0].text);
await history.close();
`;

/** Returns what `du` reports on ext4, where each file and folder takes whole blocks of 4 KiB. */
function diskBytes(folder: string): number {
  const paths = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return paths.reduce((sum, path) => sum + Math.ceil(statSync(join(folder, path)).size / 4096) * 4096, 0);
}

describe("outside the checkout", () => {
  const directory = temporaryFolder();
  const run = (folder: string, command: string, ...argv: readonly string[]): string =>
    execFileSync(command, argv, {
      cwd: join(directory, folder),
      encoding: "utf8",
      env: { ...process.env, NODE_ENV: "", CONCORD_TEST_DEPTH: "" },
    });

  /** The hub reads its console and its .proto files from the package, and has only the bundled libraries. */
  async function expectHubWorks(folder: string): Promise<void> {
    const argv = ["hub", "--listen=127.0.0.1:0", "--listen-grpc=127.0.0.1:0", "--log-level=error"];
    // The exporter of traces loads its gRPC client only when it first sends.
    let connections = 0;
    await using collector = createServer((socket) => {
      connections += 1;
      socket.destroy();
    }).listen(0, "127.0.0.1");
    await once(collector, "listening");
    const env = {
      ...process.env,
      OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${(collector.address() as AddressInfo).port}`,
      OTEL_EXPORTER_OTLP_PROTOCOL: "grpc",
      OTEL_TRACES_SAMPLER: "always_on",
      OTEL_BSP_SCHEDULE_DELAY: "10",
    };
    const hub = new Child("node_modules/.bin/concord", argv, { cwd: join(directory, folder), env });
    const [, url] = await hub.printed(/ready at (.+)\n/);
    for (const path of ["console/", "widget.js"]) expect((await fetch(`${url}/${path}`)).status).toBe(200);
    const plain = await fetch(`${url}/widget.js`, { headers: { "accept-encoding": "identity" } });
    expect(await plain.text()).toContain("Concord's chat widget");
    const send = ["hub", "send", "sandbox", "ann", "Hello", "--wait", `--url=${url}`];
    expect(run(folder, "node_modules/.bin/concord", ...send)).toMatch(/sandbox:ann: (sent|read)/);
    await expect.poll(() => connections).toBeGreaterThan(0);
    await hub.stop("SIGTERM");
  }

  async function expectWorks(folder: string): Promise<void> {
    const { version } = JSON.parse(textOf("package.json")) as { version: string };
    writeFileSync(join(directory, folder, "program.mjs"), PROGRAM);
    expect(run(folder, process.execPath, "program.mjs")).toBe("hello function function\n");
    expect(run(folder, "node_modules/.bin/concord", "--version")).toContain(version);
    expect(run(folder, "node_modules/.bin/concord", "operator", "--help")).toContain("--leader-election");
    expect(run(folder, "node_modules/.bin/concord", "cert", "ca")).toContain("ca.crt");
    expect(run(folder, "node_modules/.bin/concord", "hub", "--help")).toContain("--flush-after");
    // This command is in the hub's program, and loads the others from the store's.
    expect(run(folder, "node_modules/.bin/concord", "completion", "bash")).toContain("--flush-after");
    writeFileSync(join(directory, folder, "history.mjs"), HISTORY_PROGRAM);
    expect(run(folder, process.execPath, "history.mjs")).toBe("Where is Oslo?\n");
    writeFileSync(join(directory, folder, "typed.mts"), TYPED_PROGRAM);
    const types = ["--types", "node", "--typeRoots", join(ROOT, "node_modules/@types")];
    // An application may compile for an older language than Concord does.
    const flags = ["--noEmit", "--strict", "--module", "nodenext", "--target", "es2022", "--skipDefaultLibCheck"];
    expect(await tsc(join(directory, folder), ...flags, ...types, "typed.mts").output()).toBe("");
    const installed = readdirSync(join(directory, folder, "node_modules")).filter((name) => !name.startsWith("."));
    expect(installed.length).toBeLessThan(20);
    const shipped = (name: string) =>
      readFileSync(join(directory, folder, "node_modules/concord-kv/dist", name), "utf8");
    for (const name of ["ws", "preact", "swagger-ui-dist"]) {
      expect(shipped("concord.cdx.json")).toContain(`"pkg:npm/${name}@`);
      expect(shipped("THIRD-PARTY-NOTICES.txt")).toContain(`Includes ${name} `);
    }
    await expectHubWorks(folder);
  }

  function install(folder: string, ...source: readonly string[]): void {
    mkdirSync(join(directory, folder));
    writeFileSync(join(directory, folder, "package.json"), "{}");
    run(folder, "npm", "install", "--no-audit", "--no-fund", "--prefer-offline", ...source);
  }

  test("the package works when installed from an archive, and takes at most 30 MB", async () => {
    await buildTypes();
    omitUnusedDeclarations();
    // npm 10 ignores `--ignore-scripts` here, and a build would replace the files that other tests are running.
    const pack = ["CONCORD_PREPARING=yes", "npm", "pack", "--silent", "--ignore-scripts", ROOT];
    const archive = run(".", "env", ...pack).trim();
    install("from-archive", join(directory, archive));
    await expectWorks("from-archive");
    expect(diskBytes(join(directory, "from-archive/node_modules/concord-kv"))).toBeLessThanOrEqual(30 * 2 ** 20);
  });

  // npm installs all development dependencies and builds the package for this, which takes minutes.
  test.runIf(IS_DEEP)("the package works when installed from a Git URL", async () => {
    // A separate repository holds the working tree as it is now.
    for (const path of FILES) {
      mkdirSync(dirname(join(directory, "repository", path)), { recursive: true });
      cpSync(join(ROOT, path), join(directory, "repository", path));
    }
    const git = (...argv: readonly string[]): string =>
      run("repository", "git", "-c", "user.name=test", "-c", "user.email=test@localhost", ...argv);
    git("init", "--quiet");
    git("add", "--all");
    git("commit", "--quiet", "--message=all");
    install("from-git", `--cache=${join(directory, "cache")}`, `git+file://${join(directory, "repository")}`);
    await expectWorks("from-git");
  });
});
