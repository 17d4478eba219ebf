// Large libraries are bundled once, into dist/program/shared-*.cjs. The programs and the library load them from there.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Plugin } from "rolldown";
import { ROOT } from "./root.ts";

/**
 * The shared libraries, each with the packages that the sources import from it. Add a library here if it is large and
 * no ordinary start needs it. The clients cannot use one, because the package concord-client has no shared files.
 */
const LIBRARIES: Readonly<Record<string, RegExp>> = {
  aws: /^@(aws-sdk|smithy)\//,
  express: /^express$/,
  grpc: /^@grpc\/grpc-js$/,
  tracing: /^@opentelemetry\//,
  x509: /^@peculiar\//,
};

const ENTRY = "\0shared-entry:";
const USED = "\0shared-used:";
const STAND_IN = "\0shared-stand-in:";
const FILE = "\0shared-file:";

/** Matches a static import with its bindings, and a call of `import` or `require`. */
const IMPORT = /^(?:import|export) (?!type )([^;"]*?) from "([^".][^"]*)"|\b(?:import|require)\("([^".][^"]*)"\)/gm;

const libraryOf = (specifier: string): string | undefined =>
  Object.entries(LIBRARIES).find(([, packages]) => packages.test(specifier))?.[0];

export const SHARED_ENTRIES: Readonly<Record<string, string>> = Object.fromEntries(
  Object.keys(LIBRARIES).map((library) => [`shared-${library}`, `${ENTRY}${library}.cjs`]),
);

/** Returns the names that the sources import from each shared package. `*` stands for the whole package. */
function importedNames(): ReadonlyMap<string, ReadonlySet<string>> {
  const imported = new Map<string, Set<string>>();
  const sources = globSync("{common,node,operator,hub}/**/*.ts", { cwd: ROOT, exclude: ["**/*.test.ts"] });
  for (const path of sources.toSorted())
    for (const [, bindings = "", from, called = ""] of readFileSync(join(ROOT, path), "utf8").matchAll(IMPORT)) {
      const specifier = from ?? called;
      if (libraryOf(specifier) === undefined) continue;
      const names = bindings.startsWith("{") ? (bindings.match(/(?<=[{,]\s*)(?!type )[\w$]+/g) ?? []) : ["*"];
      for (const name of names) imported.getOrInsertComputed(specifier, () => new Set()).add(name);
    }
  return imported;
}

/**
 * Generates the entries of the shared libraries. An entry has a function for each package, which evaluates the package
 * and returns what the sources import from it. The bundler leaves out the rest.
 */
export function sharedEntries(): Plugin {
  const imported = importedNames();
  return {
    name: "shared-entries",
    resolveId: { filter: { id: /^\0shared-/ }, handler: (id) => id },
    load: {
      filter: { id: /^\0shared-/ },
      handler(id) {
        const name = id.slice(id.indexOf(":") + 1, id.lastIndexOf("."));
        if (id.startsWith(USED)) return `export { ${[...(imported.get(name) ?? [])].join(", ")} } from "${name}";`;
        return [...imported]
          .filter(([specifier]) => libraryOf(specifier) === name)
          .map(([specifier, names]) => {
            const source = names.has("*") ? specifier : `${USED}${specifier}.mjs`;
            return `exports["${specifier}"] = () => require(${JSON.stringify(source)});`;
          })
          .join("\n");
      },
    },
  };
}

/**
 * Replaces each shared package that a source file imports with a module that gets it from the shared file.
 *
 * @param folder - the path of dist/program from the files of the bundle
 */
export const sharedImports = (folder: string, format: "esm" | "cjs"): Plugin => ({
  name: "shared-imports",
  resolveId: {
    filter: { id: [...Object.values(LIBRARIES), /^\0shared-/, /\/shared-\w+\.cjs$/] },
    handler(id, importer = "") {
      if (id.startsWith(FILE)) return id;
      if (id.startsWith(`${folder}/shared-`)) return { id, external: true };
      // A small library keeps its own copy, so that prom-client, for example, does not load the tracing libraries.
      return importer.includes("/node_modules/") ? null : `${STAND_IN}${id}.cjs`;
    },
  },
  load: {
    filter: { id: /^\0shared-/ },
    handler(id) {
      const specifier = id.slice(id.indexOf(":") + 1, id.lastIndexOf("."));
      const file = `${folder}/shared-${libraryOf(specifier)}.cjs`;
      if (id.startsWith(FILE)) return `export { default as "module.exports" } from "${file}";`;
      // In an ES module, `require` must become a static import, which an application's bundler can follow.
      const source = format === "cjs" ? file : `${FILE}${specifier}.mjs`;
      return `module.exports = require(${JSON.stringify(source)})["${specifier}"]();`;
    },
  },
});
