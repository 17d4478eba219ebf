import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { build, type Plugin } from "vite";
import { withBuildLock } from "./build-lock.ts";
import { licenceTexts, packageFolders } from "./licences.ts";
import { buildWidget, MARKDOWN_ALIASES } from "./widget.ts";
import { ROOT } from "./root.ts";

// Builds the store's and the hub's console, each as one flat folder with a compressed copy of each file.

export const CONSOLE_FILES = join(ROOT, "dist/console");

/** These are the first versions with `light-dark()`, which all colours use. */
const BROWSERS = ["chrome123", "edge123", "firefox124", "safari17.5"];

/** Adds the licence texts that the console links to, and collects the bundled modules in `modules`. */
const licences = (modules: string[]): Plugin => ({
  name: "licences",
  generateBundle(_options, bundle) {
    modules.push(...Object.values(bundle).flatMap((each) => (each.type === "chunk" ? each.moduleIds : [])));
    const source = [
      "The console is part of Concord, under the Apache License 2.0.",
      ...licenceTexts(packageFolders(modules)),
    ];
    this.emitFile({ type: "asset", fileName: "licences.txt", source: `${source.join("\n\n")}\n` });
  },
});

/** Builds both consoles and the chat widget, and returns the modules in them. */
export async function buildConsole(): Promise<string[]> {
  const hubFiles = join(ROOT, "dist/hub-console");
  const hub = [...(await buildPages("hub/console", hubFiles)), ...(await buildWidget(hubFiles))];
  return [...hub, ...(await buildPages("node/console", CONSOLE_FILES))];
}

async function buildPages(source: string, outDir: string): Promise<string[]> {
  const modules: string[] = [];
  await build({
    configFile: false,
    root: join(ROOT, source),
    // Relative addresses work behind any path prefix.
    base: "./",
    // Tests build the console too, and must get the same files.
    mode: "production",
    logLevel: "warn",
    plugins: [licences(modules)],
    oxc: { jsx: { development: false } },
    resolve: { alias: MARKDOWN_ALIASES },
    build: {
      outDir,
      emptyOutDir: true,
      assetsDir: "",
      target: BROWSERS,
      modulePreload: { polyfill: false },
      reportCompressedSize: false,
      rolldownOptions: {
        output: {
          // Each group takes its modules and their imports from those that are left. Few files compress better than
          // many.
          codeSplitting: {
            groups: [
              { name: "frame", tags: ["$initial"] },
              { name: "overview", test: /pages[\\/]overview/ },
              { name: "pages", test: /pages[\\/]/ },
            ],
          },
          chunkFileNames: ({ facadeModuleId }) =>
            `${/pages\/(\w+)\/page/.exec(facadeModuleId ?? "")?.[1] ?? "[name]"}-[hash].js`,
        },
      },
    },
  });
  for (const name of readdirSync(outDir)) {
    const path = join(outDir, name);
    writeFileSync(`${path}.gz`, gzipSync(readFileSync(path), { level: 9 }));
  }
  return modules;
}

if (import.meta.main) await withBuildLock(buildConsole);
