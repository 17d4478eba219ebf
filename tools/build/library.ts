// Builds the package's exports. Unlike the executable, they also run on other runtimes and inside applications'
// bundles: see node/adr/0057. Their types come from `build:types`.
import { join } from "node:path";
import { build, type Plugin } from "rolldown";
import { withBuildLock } from "./build-lock.ts";
import { bundle, clean, LIBRARY_TARGET, licencesIn, separateMember, withoutRequire } from "./bundle.ts";
import { packageInfo } from "./licences.ts";
import { minified } from "./minify.ts";
import { ROOT } from "./root.ts";
import { sharedImports } from "./shared.ts";
import { separateCommands } from "./store-commands.ts";

const CLIENTS = {
  client: "node/client/index.ts",
  hub: "hub/client/index.ts",
  keyv: "node/adapters/keyv.ts",
  openfeature: "node/adapters/openfeature.ts",
};
/** The hub's program consists largely of the embedded store and history, so it shares their files. */
const SERVERS = { index: "node/index.ts", history: "hub/history/index.ts", "hub-program": "hub/main.ts" };

/** Nearly every entry needs these small modules and their imports. */
const BASICS = [
  "common/assert.ts",
  "common/base64.ts",
  "common/certificates/tls-failure.ts",
  "common/concurrency.ts",
  "common/in-flight.ts",
  "common/rejections.ts",
  "common/text/file-text.ts",
  "common/text/truncate.ts",
  "common/timers.ts",
  "node/client/client-tls.ts",
  "node/client/credentials.ts",
  "node/client/store/checks.ts",
  "node/client/store/warnings.ts",
  "node/contract/rest-limits.ts",
  "helpers/esm/usingCtx.js",
];
/** Each file adds about 0.5 ms to a start, and by default the bundler gives most of these modules a file of their own. */
const GROUPS = [
  { name: "basics", test: (id: string) => BASICS.some((path) => id.endsWith(`/${path}`)), priority: 1 },
  { name: "message-model", test: /\/hub\/history\/(model\/(author|row|size|parts\/chunks)|client\/transcript)\.ts$/ },
];

/** The provider must use the application's own copy of OpenFeature's SDK. */
const peers: Plugin = {
  name: "peers",
  resolveId: (id) => (id === "@openfeature/server-sdk" ? { id, external: true } : null),
};

/** The embedded store and history start with this check. Bun and Deno report a version of Node.js that they imitate. */
export const NODE_CHECK =
  "if (!process.versions.bun && !process.versions.deno && parseInt(process.versions.node) < 26) " +
  "throw new Error(`Concord needs Node.js 26 or newer, but this is ${process.version}: upgrade Node.js`);\n";

/** The clients start with this check, because a bundler may have put them into a page. */
const CLIENT_CHECK =
  "if (globalThis.process?.getBuiltinModule === undefined) throw new Error(`Concord's clients need Node.js 26 or " +
  "newer, Bun or Deno. Only the hub's client runs in a browser`);\n";

/** Starts each file with a check of the runtime. The files that a client can load get the weaker one. */
const runtimeChecks: Plugin = {
  name: "runtime-checks",
  renderChunk(code, { fileName }, _, { chunks }) {
    const ofClients = new Set(Object.keys(CLIENTS).map((name) => `${name}.js`));
    for (const name of ofClients)
      for (const imported of [...(chunks[name]?.imports ?? []), ...(chunks[name]?.dynamicImports ?? [])])
        ofClients.add(imported);
    return (ofClients.has(fileName) ? CLIENT_CHECK : NODE_CHECK) + code;
  },
};

/** Safari lacks the symbols of `using`. Compilers then look for these registered ones, also in an application. */
const disposalSymbols: Plugin = {
  name: "disposal-symbols",
  transform: (code) =>
    code.replace(/\[(Symbol\.(?:asyncDispose|dispose))\]/g, (_, name: string) => `[${name} ?? Symbol.for("${name}")]`),
};

/** Matches the two statuses among the parameters, arguments and fields of the table's rows. */
const STATUSES = /(?<=["'],)\s+\d{3},\s+\d+,?| http: number, grpc: number,|\s(?:http|grpc)(?:: \d+)?,/g;

/** Only servers read the HTTP and gRPC statuses in the table of errors, so pages need not download them. */
const withoutStatuses: Plugin = {
  name: "without-statuses",
  transform: (code, id) => (id.endsWith("common/errors.ts") ? code.replace(STATUSES, "") : code),
  renderChunk(code) {
    if (/\.(http|grpc)\b|: failed\(.*, \d/.test(code))
      this.error("The client still has or reads an error's status. Correct the plugin without-statuses");
  },
};

/** The errors that a browser's client creates without a message. Those of the hub arrive with their own. */
const DEFAULT_MESSAGES = ["INTERNAL", "TOKEN_INVALID", "PERMISSION_DENIED", "CANCELLED", "STOPPED", "UNHEALTHY"];

/** The other rows of the table describe the store's errors. In a page, their code stands in for their message. */
const withoutMessages: Plugin = {
  name: "without-messages",
  transform: (code, id) =>
    id.endsWith("common/errors.ts")
      ? code
          .replace(/(CONCORD_(\w+): (?:failed\(|\{\s+message:)\s*)(["']).*?\3/g, (row, start: string, name: string) =>
            DEFAULT_MESSAGES.includes(name) ? row : `${start}""`,
          )
          .replace("ERROR_TABLE[code].message", "(ERROR_TABLE[code].message || code)")
      : code,
};

/** Matches the rows that say only that a request has failed for good, and those of features that a hub does not use. */
const PLAIN_ROWS =
  /CONCORD_(?:\w+: failed\(\s*"",?\s*\)|(?:ELECTION|LEARNER|WOULD|TRANSFER|CHANGE)_\w+: failed\([^)]*\)),/g;
const LOOKUPS = {
  "ERROR_TABLE[code]": '(ERROR_TABLE[code] ?? failed(""))',
  "ERROR_TABLE[this.code]": '(ERROR_TABLE[this.code] ?? failed(""))',
  "isErrorCode(code)": "/^CONCORD_/.test(code)",
  ".find(isErrorCode)":
    '.find((code) => isErrorCode(code) || (/^CONCORD_/.test(code) && problem.outcome === "failed" && !problem.retryable))',
};

/** A page needs no row for an error that the response itself describes as a plain failure. */
const withoutPlainRows: Plugin = {
  name: "without-plain-rows",
  transform: (code) =>
    Object.entries(LOOKUPS).reduce((text, [old, now]) => text.replaceAll(old, now), code.replace(PLAIN_ROWS, "")),
};

export const BROWSER_PLUGINS: Plugin[] = [disposalSymbols, withoutMessages, withoutStatuses, withoutPlainRows];

/** Bundles an export for runtimes without the modules of Node.js, and returns the modules in it. */
async function bundleForBrowsers(directory: string, input: string, name: string): Promise<string[]> {
  const { output } = await build({
    cwd: ROOT,
    input,
    platform: "browser",
    plugins: BROWSER_PLUGINS,
    transform: { target: "es2022" },
    // The code of bots imports what it shares from the entry, so a page needs only that one file.
    preserveEntrySignatures: "allow-extension",
    output: {
      dir: join(ROOT, "dist", directory),
      entryFileNames: name,
      chunkFileNames: "hub.bots.js",
      format: "esm",
      banner: licencesIn,
      comments: { jsdoc: false },
    },
  });
  return output.flatMap((chunk) => (chunk.type === "chunk" ? chunk.moduleIds : []));
}

/** Builds the clients and further entries into a folder of `dist/`, and returns the modules in them. */
export async function buildExports(
  directory: string,
  further: Record<string, string> = {},
  plugins: readonly Plugin[] = [],
): Promise<string[]> {
  clean(directory);
  // With `esbuildDetection`, undici leaves out its experimental second parser, as it does in Node.js.
  const define = { BUILT_VERSION: JSON.stringify(packageInfo(ROOT).version), esbuildDetection: "1" };
  // The exports share their files, so that each class exists once and `instanceof` works across them.
  const modules = await bundle(
    directory,
    { ...CLIENTS, ...further },
    {
      plugins: [peers, ...plugins, withoutRequire, runtimeChecks],
      groups: GROUPS,
      target: LIBRARY_TARGET,
      define,
    },
  );
  const client = await bundleForBrowsers(directory, "hub/client/browser.ts", "hub.browser.js");
  return [...modules, ...client, ...(await bundleForBrowsers(directory, "hub/chat/index.ts", "chat.js"))];
}

/** Builds the library and the hub's program. Both load some parts from the files of `buildProgram`. */
export const buildLibrary = (): Promise<string[]> =>
  buildExports("library", SERVERS, [
    separateMember("../program"),
    separateCommands,
    sharedImports("../program", "esm"),
    minified,
  ]);

if (import.meta.main) await withBuildLock(buildLibrary);
