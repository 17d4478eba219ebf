import { rmSync, writeFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { basename, dirname, join } from "node:path";
import { build, type CodeSplittingGroup, type Plugin, type RenderedChunk } from "rolldown";
import { withBuildLock } from "./build-lock.ts";
import { licenceTexts, packageFolders } from "./licences.ts";
import { minified } from "./minify.ts";
import { ROOT } from "./root.ts";
import { SHARED_ENTRIES, sharedEntries, sharedImports } from "./shared.ts";
import { COMMANDS_ENTRY, commandsEntry } from "./store-commands.ts";

// Bundles the executable and the library with the packages that they use. A command then loads only the few files that
// it needs, and an install needs only the packages with native code.

/** These packages have native code, which they load from their own folders. */
export const OUTSIDE: readonly string[] = ["classic-level", "@duckdb/node-bindings"];
/** Applications' bundlers and test runners parse the library again, and some lack newer syntax such as `using`. */
export const LIBRARY_TARGET = "es2023";
/** Only a small part of these packages is used, and they do not declare that the rest may be left out. */
const WITHOUT_SIDE_EFFECTS = /\/node_modules\/(@exodus\/bytes|@kubernetes\/client-node|@platformatic\/kafka)\//;
/** This module loads files from the installed package, in a way that an application's bundler must not follow. */
const PACKAGE_FILES = join(ROOT, "common/package.ts");
export const LEVEL_BINDING = "classic-level/binding.js";
const BUILTIN = "\0node:";
/** Commander can spawn subcommands. Concord has none, and `node:child_process` would add 15 ms to each start. */
const LAZY_SPAWN = "\0lazy-spawn";
const CACHED = "cached:";

// A filter spares the bundler a call into JavaScript for each of the other modules.
const exactly = (id: string): RegExp => new RegExp(`^${id}$`);

const outside: Plugin = {
  name: "outside",
  resolveId: { filter: { id: OUTSIDE.map(exactly) }, handler: (id) => ({ id, external: true }) },
};

/**
 * Importing a Node.js module evaluates all of its exports, and some are expensive: those of `node:http` load an unused
 * client (100 ms per start), and those of `node:process` open the standard streams. This plugin reads only the exports
 * that are used.
 */
let importCount = 0;
const quickBuiltins: Plugin = {
  name: "quick-builtins",
  resolveId(id, importer, { kind }) {
    if (!isBuiltin(id)) return null;
    if (id === "node:child_process" && importer?.includes("/node_modules/commander/") === true) return LAZY_SPAWN;
    // Rolldown's `require` shim needs `node:module` before anything else is evaluated.
    if (kind === "require-call" || (id === "node:module" && importer !== PACKAGE_FILES)) return { id, external: true };
    // Each importer gets its own copy, so that it does not pay for the exports that another one uses.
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
 * Removes the private `require` of modules that load packages lazily. The bundler follows only the plain `require`,
 * with which those packages become part of the build and are still loaded on demand.
 */
const followedRequires: Plugin = {
  name: "followed-requires",
  transform: {
    filter: { id: /\/(common\/certificates\/x509-library|node\/query\/pattern)\.ts$|\/otlp-grpc-exporter-base\// },
    handler: (code, id) =>
      id.includes("/node_modules/")
        ? code.replaceAll("(/* @__PURE__ */ __require())(", "require(")
        : code.replace("const require = createRequire(import.meta.url);", ""),
  },
};

/** Bundled packages use these if they are installed. */
export const OPTIONAL: readonly string[] = ["bufferutil", "supports-color", "utf-8-validate"];
const REQUIRED = "\0required:";

/**
 * Replaces the `require` calls that are left in bundled CommonJS packages. They would need
 * `createRequire(import.meta.url)`, which fails in a CommonJS bundle of an application.
 */
export const withoutRequire: Plugin = {
  name: "without-require",
  resolveId(id, _, { kind }) {
    if (kind !== "require-call") return null;
    if (OUTSIDE.includes(id)) return `${REQUIRED}${id}.mjs`;
    // Each importer gets its own copy, because a shared one would become a file of its own.
    return isBuiltin(id) || OPTIONAL.includes(id) ? `${REQUIRED}${id}#${(importCount += 1)}.cjs` : null;
  },
  load(id) {
    if (!id.startsWith(REQUIRED)) return null;
    const name = id.slice(REQUIRED.length).replace(/(#\d+)?\.[cm]js$/, "");
    if (OUTSIDE.includes(name)) return `export { default as "module.exports" } from "${name}";`;
    if (OPTIONAL.includes(name)) return `module.exports = {};\nthrow new Error("${name} is not part of the build");`;
    return `module.exports = process.getBuiltinModule("node:${name.replace(/^node:/, "")}");`;
  },
  transform: {
    filter: { id: /\/pino\/lib\/transport\.js$/ },
    handler: (code) => code.replaceAll("require.main", "process.mainModule"),
  },
};

/** Matches the URL by which a source file names a sibling that it starts as a worker thread or a child process. */
export const STARTED_FILE = /new URL\(\s*"(\.\/[a-z-]+\.ts)",\s*import\.meta\.url,?\s*\)/g;

/** Makes each started file an entry of the bundle. All files of a bundle are in one folder, so the URL stays relative. */
const startedFiles: Plugin = {
  name: "started-files",
  transform: {
    filter: { code: "import.meta.url" },
    handler(code, id) {
      if (!id.startsWith(join(ROOT, "hub/"))) return null;
      return code.replace(STARTED_FILE, (_, path: string) => {
        const fileName = `${basename(path, ".ts")}.js`;
        this.emitFile({ type: "chunk", id: join(dirname(id), path), fileName });
        return `new URL("./${fileName}", import.meta.url)`;
      });
    },
  },
};

/** Generates the entry that the launcher imports. It loads a CommonJS bundle with the code cache: see node/adr/0070. */
const cachedEntries: Plugin = {
  name: "cached-entries",
  resolveId: (id) => (id.startsWith(CACHED) ? id : null),
  load(id) {
    if (!id.startsWith(CACHED)) return null;
    return [
      `import { loadBundle } from ${JSON.stringify(join(ROOT, "node/cli/code-cache.ts"))};`,
      `export const load = (cache) => loadBundle(import.meta.dirname + "/${id.slice(CACHED.length)}.cjs", cache);`,
    ].join("\n");
  },
};

/** The programs load the member from its own bundle. */
export const separateMember = (folder: string): Plugin => ({
  name: "separate-member",
  resolveId: {
    filter: { id: /^\.\/member-command\.ts$/ },
    handler: () => ({ id: `${folder}/member.cjs`, external: true }),
  },
});

/** Bundles the thirty JavaScript files of classic-level, and loads only its native code from the installed package. */
const bundledLevel: Plugin = {
  name: "bundled-level",
  resolveId: (id) => (id === LEVEL_BINDING ? { id, external: true } : null),
  transform(code, id) {
    if (id.endsWith("/node/storage/level/database.ts"))
      return code.replace('requireInstalled("classic-level")', 'require("classic-level/index.js")');
    if (id.endsWith("/classic-level/binding.js")) return `module.exports = require("${LEVEL_BINDING}");`;
    return null;
  },
};

/**
 * The large packages that a library imports for features that Concord does not use: Express's parsers of request bodies,
 * and the HTTP client of the Kubernetes library, of which the operator takes only the credentials.
 */
const UNUSED: Readonly<Record<string, string>> = { "body-parser": "express", undici: "@kubernetes/client-node" };
const EMPTY = "\0empty.cjs";

const withoutUnusedPackages: Plugin = {
  name: "without-unused-packages",
  resolveId: {
    filter: { id: Object.keys(UNUSED).map(exactly) },
    handler: (id, importer = "") => (importer.includes(`/node_modules/${UNUSED[id]}/`) ? EMPTY : null),
  },
  load: { filter: { id: /^\0empty\.cjs$/ }, handler: () => "module.exports = {};" },
};

/** Fails on a relative import that does not resolve, which would otherwise fail only at run time. */
const strictResolution: Plugin = {
  name: "whole",
  async resolveId(id, importer) {
    if (!id.startsWith(".") || importer === undefined) return null;
    return (
      (await this.resolve(id, importer, { skipSelf: true })) ??
      this.error(`${importer} imports ${id}, which does not exist`)
    );
  },
};

export function licencesIn({ moduleIds }: RenderedChunk): string {
  return licenceTexts(packageFolders(moduleIds))
    .map((text) => `/*!\n${text.replaceAll("*/", "* /").replaceAll("©", "(c)")}\n*/\n`)
    .join("");
}

/**
 * Each file adds about 0.5 ms to a start, and by default the bundler spreads a client command over twenty. A group
 * includes the imports of its modules, unless an earlier group has them.
 */
const PROGRAM_GROUPS = [
  { name: "command-line", test: /\/(node\/cli\/program|common\/package|common\/text\/file-text)\.ts$/, priority: 1 },
  { name: "client", test: /\/node\/(cli\/commands\/kv|client\/connect)\.ts$/ },
];
const MEMBER_GROUPS = [
  { name: "member-settings", test: /\/node\/cli\/commands\/node\.ts$/, priority: 1 },
  { name: "member-server", test: /\/node\/server\.ts$/ },
];

interface BundleOptions {
  /** These run before the plugins that all bundles share. */
  readonly plugins?: readonly Plugin[];
  readonly groups?: CodeSplittingGroup[];
  readonly format?: "esm" | "cjs";
  readonly target?: string;
  readonly define?: Record<string, string>;
}

/** Bundles entries for Node.js into a folder of `dist/`, and returns the modules in them. */
export async function bundle(
  directory: string,
  input: Readonly<Record<string, string>>,
  { plugins = [], groups = [], format = "esm", target = "node26", define = {} }: BundleOptions,
): Promise<string[]> {
  const extension = format === "cjs" ? "cjs" : "js";
  const { output } = await build({
    cwd: ROOT,
    input: { ...input },
    platform: "node",
    // This variant contains its WebAssembly, which the other one reads from the package's folder.
    resolve: { alias: { "@platformatic/wasm-utils": "@platformatic/wasm-utils/bundled" } },
    treeshake: { moduleSideEffects: (id) => !WITHOUT_SIDE_EFFECTS.test(id) },
    plugins: [
      ...plugins,
      outside,
      withoutUnusedPackages,
      quickBuiltins,
      followedRequires,
      startedFiles,
      strictResolution,
    ],
    transform: { target, define },
    // The hub's commands import some modules at once that the store's load on demand.
    checks: { ineffectiveDynamicImport: format === "cjs" },
    output: {
      dir: join(ROOT, "dist", directory),
      format,
      strict: format === "cjs",
      dynamicImportInCjs: false,
      entryFileNames: `[name].${extension}`,
      chunkFileNames: `[name]-[hash].${extension}`,
      codeSplitting: { groups },
      postBanner: licencesIn,
      // Even the default, which only removes dead code, would join statements across the modules of `minified`.
      minify: false,
      // One character beyond ASCII makes Node.js convert the whole file to UTF-16 and back at each start.
      charset: "ascii",
      comments: { jsdoc: false },
    },
  });
  return output.flatMap((each) => (each.type === "chunk" ? each.moduleIds : []));
}

export const clean = (directory: string): void =>
  rmSync(join(ROOT, "dist", directory), { recursive: true, force: true });

/** Builds the executable, and returns the modules in it. */
export async function buildProgram(): Promise<string[]> {
  clean("program");
  for (const name of ["node", "operator"])
    await bundle("program", { [name]: CACHED + name }, { plugins: [cachedEntries] });
  const shared = await bundle("program", SHARED_ENTRIES, {
    plugins: [sharedEntries(), withoutRequire, minified],
    format: "cjs",
    target: LIBRARY_TARGET,
  });
  const member = await bundle(
    "program",
    { member: "node/member-command.ts" },
    { plugins: [sharedImports(".", "cjs"), bundledLevel, minified], groups: MEMBER_GROUPS, format: "cjs" },
  );
  const store = await bundle(
    "program",
    { node: "node/main.ts", operator: "operator/main.ts", commands: COMMANDS_ENTRY },
    {
      plugins: [sharedImports(".", "cjs"), separateMember("."), commandsEntry, minified],
      groups: PROGRAM_GROUPS,
      format: "cjs",
    },
  );
  writeFileSync(join(ROOT, "dist/program/hub.js"), 'export { main } from "../library/hub-program.js";\n');
  return [...shared, ...member, ...store];
}

if (import.meta.main) await withBuildLock(buildProgram);
