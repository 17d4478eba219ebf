// Builds the package concord-client in dist/concord-client/. It needs the declarations of `build:types`.
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "rolldown";
import { dts } from "rolldown-plugin-dts";
import { ROOT } from "./bundle.ts";
import { buildExports } from "./library.ts";
import { licenceNotices, packageFolders } from "./licences.ts";

const DIRECTORY = "concord-client";
const output = (name: string): string => join(ROOT, "dist", DIRECTORY, name);

/** Bundles the declarations with those that they use of typebox, which would be most of an install as a dependency. */
async function bundleTypes(): Promise<string[]> {
  const built = await build({
    cwd: ROOT,
    input: { client: "dist/node/client/index.d.ts", hub: "dist/hub/client/index.d.ts" },
    platform: "node",
    treeshake: { moduleSideEffects: false },
    checks: { bundlerTimings: false },
    plugins: [dts({ dtsOnly: true, tsconfig: false })],
    output: { dir: output("."), format: "esm" },
  });
  return built.output.flatMap((each) => (each.type === "chunk" ? each.moduleIds : []));
}

function manifest(): object {
  const main = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as Record<string, unknown>;
  const { version, license, repository, homepage, bugs } = main;
  return {
    name: "concord-client",
    version,
    description: "The clients of Concord's key-value store and messaging hub, without native code",
    license,
    repository,
    homepage,
    bugs,
    type: "module",
    engines: { node: ">=20.19" },
    exports: {
      ".": { types: "./client.d.ts", default: "./client.js" },
      "./hub": { types: "./hub.d.ts", node: "./hub.js", default: "./hub.browser.js" },
    },
  };
}

const modules = [...(await buildExports(DIRECTORY)), ...(await bundleTypes())];
writeFileSync(output("package.json"), `${JSON.stringify(manifest(), null, 2)}\n`);
writeFileSync(output("THIRD-PARTY-NOTICES.txt"), licenceNotices(packageFolders(modules)));
copyFileSync(join(ROOT, "LICENSE"), output("LICENSE"));
copyFileSync(join(ROOT, "tools/build/client-readme.md"), output("README.md"));
