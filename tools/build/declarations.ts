// Bundles the declarations that the clients need. They derive their types from typebox, whose declarations are hundreds
// of small files that would be larger on disk than all the rest.
import { isBuiltin } from "node:module";
import { join } from "node:path";
import { build, type Plugin } from "rolldown";
import { dts } from "rolldown-plugin-dts";
import { ROOT } from "./root.ts";

/** Matches the namespaces of typebox that have the name of a type parameter, where they are imported, exported or used. */
const NAMESPACES = /\b(Extends)?Result(?=\.T\w|(?:[ ,][^\n=]*)? from ["'])/g;
/** Matches the global type `Record`, whose name typebox also gives to a function. */
const GLOBAL_RECORD = /(?<!function )\bRecord</g;

/** TypeScript keeps types, values and namespaces of one name apart, but the bundler takes them for the same thing. */
const distinctNames: Plugin = {
  name: "distinct-names",
  transform: {
    filter: { id: /\/node_modules\/typebox\// },
    handler: (code) => code.replace(NAMESPACES, "$&Module").replace(GLOBAL_RECORD, "globalThis.$&"),
  },
};

/** Bundles declarations of `dist/` into a folder there, and returns the source files. */
export async function bundleDeclarations(directory: string, input: Record<string, string>): Promise<string[]> {
  const { output } = await build({
    cwd: join(ROOT, "dist"),
    input,
    external: (id) => isBuiltin(id) || id === "@openfeature/server-sdk",
    plugins: [distinctNames, dts({ dtsOnly: true, tsconfig: false })],
    checks: { bundlerTimings: false },
    // The clients support `await using`, whose types a project for browsers does not have by default.
    output: { dir: directory, postBanner: '/// <reference lib="esnext.disposable" />' },
  });
  return output.flatMap((each) => (each.type === "chunk" ? each.moduleIds : []));
}
