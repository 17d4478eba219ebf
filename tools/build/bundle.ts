import { readdirSync, readFileSync, rmSync } from "node:fs";
import { isBuiltin } from "node:module";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { build, type Plugin, type RenderedChunk } from "rolldown";

// `npm run build:program`: the executable and the library, from the sources and the packages that they use. Few files, of which a
// command loads those that it needs, and nothing to install for those who embed a store but its storage engine.

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** Packages with native code, which they load from their own folders. */
export const OUTSIDE: readonly string[] = ["classic-level", "@duckdb/node-api"];
/** Only a small part of these packages is used, and they do not declare that the rest may be left out. */
const WITHOUT_SIDE_EFFECTS = /\/node_modules\/(@kubernetes\/client-node|@platformatic\/kafka)\//;
const BUILTIN = "\0node:";
/** Commander could start programs as commands. None of ours is one, and the module costs a start 15 ms. */
const LAZY_SPAWN = "\0lazy-spawn";

/**
 * An `import` of a module of Node.js reads all of its exports. Some are made at that moment: those of `node:http` load a client
 * that nobody here uses, 100 ms of each start, and those of `node:process` open the standard streams. So only what is used
 * is read.
 */
let importCount = 0;
const quickBuiltins: Plugin = {
  name: "quick-builtins",
  resolveId(id, importer, { kind }) {
    if (!isBuiltin(id)) return null;
    if (id === "node:child_process" && importer?.includes("/node_modules/commander/") === true) return LAZY_SPAWN;
    // What rolldown adds for packages with `require` needs this one before anything else is read.
    if (kind === "require-call" || id === "node:module") return { id, external: true };
    // One for each file that asks: what another one reads is not read for it.
    return `${BUILTIN}${id.replace(/^node:/, "")}?${(importCount += 1)}`;
  },
  load(id) {
    if (id === LAZY_SPAWN)
      return 'export default { spawn: (...argv) => process.getBuiltinModule("node:child_process").spawn(...argv) };';
    if (!id.startsWith(BUILTIN)) return null;
    const name = id.slice(1, id.indexOf("?"));
    const builtin = process.getBuiltinModule(name);
    if (builtin === undefined) throw new Error(`Node.js has no module ${name}`);
    const names = Object.keys(builtin).filter((key) => /^\w+$/.test(key) && key !== "default");
    return [
      `const builtin = process.getBuiltinModule("${name}");`,
      "const read = (key) => builtin[key];",
      "export default builtin;",
      ...names.map((key) => `const $${key} = /* @__PURE__ */ read("${key}");\nexport { $${key} as ${key} };`),
    ].join("\n");
  },
};

/**
 * Modules that load packages by a `require` of their own, which a bundler does not follow: with the plain one, the packages become
 * part of the build, and are still loaded no sooner than they are needed.
 */
const followedRequires: Plugin = {
  name: "followed-requires",
  transform(code, id) {
    if (id.endsWith("/node/certificates/x509-library.ts") || id.endsWith("/node/query/pattern.ts"))
      return code.replace("const require = createRequire(import.meta.url);", "");
    if (id.includes("/@opentelemetry/otlp-grpc-exporter-base/"))
      return code.replaceAll('__require("@grpc/grpc-js")', 'require("@grpc/grpc-js")');
    return null;
  },
};

/** Matches the URL by which a source file names a sibling that it starts as a worker thread or a child process. */
export const STARTED_FILE = /new URL\(\s*"(\.\/[a-z-]+\.ts)",\s*import\.meta\.url,?\s*\)/g;

/** Makes each started file an entry of the bundle. All files of a bundle are in one folder, so the URL stays relative. */
const startedFiles: Plugin = {
  name: "started-files",
  transform(code, id) {
    if (!id.startsWith(join(ROOT, "hub/"))) return null;
    return code.replace(STARTED_FILE, (_, path: string) => {
      const fileName = `${basename(path, ".ts")}.js`;
      this.emitFile({ type: "chunk", id: join(dirname(id), path), fileName });
      return `new URL("./${fileName}", import.meta.url)`;
    });
  },
};

/** What leads nowhere would else be left as it is, and found by those who run it. */
const strictResolution: Plugin = {
  name: "whole",
  async resolveId(id, importer) {
    if (!id.startsWith(".") || importer === undefined) return null;
    return (
      (await this.resolve(id, importer, { skipSelf: true })) ??
      this.error(`${importer} imports ${id}, which is not there`)
    );
  },
};

/** What the licences of the packages of these modules ask for: their texts. */
export function licenceTexts(moduleIds: readonly string[]): string[] {
  const folders = moduleIds.map((id) => /^.*\/node_modules\/(@[^/]+\/)?[^/]+\//.exec(id)?.[0]);
  return [...new Set(folders)].sort().flatMap((folder) => {
    if (folder === undefined) return [];
    const file = readdirSync(folder).find((name) => /^licen[cs]e/i.test(name));
    const about = JSON.parse(readFileSync(`${folder}package.json`, "utf8")) as { name: string; license?: string };
    const text = file === undefined ? `Licence: ${about.license}` : readFileSync(`${folder}${file}`, "utf8").trim();
    return `In parts ${about.name}\n${text}`;
  });
}

function licencesIn({ moduleIds }: RenderedChunk): string {
  return licenceTexts(moduleIds)
    .map((text) => `/*!\n${text.replaceAll("*/", "* /")}\n*/\n`)
    .join("");
}

/** The library is loaded by programs that may run on an older Node.js: it says so before anything else fails. */
export const NODE_CHECK =
  'if (Number(process.versions.node.split(".")[0]) < 24) ' +
  "throw new Error(`Concord needs Node.js 24 or newer, this is ${process.version}`);\n";

/**
 * Each file costs a start about half a millisecond, and left alone the bundler spreads a client command over twenty. A group
 * takes what its modules import, unless an earlier group has it.
 */
const PROGRAM_GROUPS = [
  { name: "command-line", test: /\/node\/cli\/program\.ts$/, priority: 1 },
  { name: "client", test: /\/node\/(cli\/commands\/kv|client\/connect)\.ts$/ },
];

async function bundle(
  directory: string,
  input: Readonly<Record<string, string>>,
  banner: (chunk: RenderedChunk) => string,
  groups: typeof PROGRAM_GROUPS = [],
): Promise<void> {
  await build({
    cwd: ROOT,
    input: { ...input },
    platform: "node",
    external: [...OUTSIDE],
    // This variant contains its WebAssembly, which the other one reads from the package's folder.
    resolve: { alias: { "@platformatic/wasm-utils": "@platformatic/wasm-utils/bundled" } },
    treeshake: { moduleSideEffects: (id) => !WITHOUT_SIDE_EFFECTS.test(id) },
    plugins: [quickBuiltins, followedRequires, startedFiles, strictResolution],
    // Node.js 20 has to be able to read it, up to the sentence that says which one is needed.
    transform: { target: "es2023" },
    output: {
      dir: join(ROOT, "dist", directory),
      format: "esm",
      chunkFileNames: "[name]-[hash].js",
      codeSplitting: { groups },
      banner,
    },
  });
}

const clean = (directory: string): void => rmSync(join(ROOT, "dist", directory), { recursive: true, force: true });

/** The executable. */
export async function buildProgram(): Promise<void> {
  clean("program");
  await bundle("program", { node: "node/main.ts", operator: "operator/main.ts" }, licencesIn, PROGRAM_GROUPS);
  // In one bundle with the hub, the code of a member would be split into more files, and it would start slower.
  await bundle("program", { hub: "hub/main.ts" }, licencesIn, PROGRAM_GROUPS);
}

/** What programs import. Its types are those of the sources. */
export async function buildLibrary(): Promise<void> {
  const entries = { index: "node/index.ts", client: "node/client/index.ts", history: "hub/history/index.ts" };
  clean("library");
  await bundle("library", entries, (chunk) => licencesIn(chunk) + NODE_CHECK);
}

if (import.meta.main) {
  await buildProgram();
  await buildLibrary();
}
