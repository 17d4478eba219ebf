// Builds the package concord-client in dist/concord-client/. It needs the declarations of `build:types`, and also
// chooses those that the package concord-kv contains.
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { bundleDeclarations } from "./declarations.ts";
import { buildExports } from "./library.ts";
import { licenceNotices, packageFolders } from "./licences.ts";
import { omitUnusedDeclarations } from "./published-types.ts";
import { ROOT } from "./root.ts";

const DIRECTORY = "concord-client";
const TYPES = {
  client: "node/client/index.d.ts",
  hub: "hub/client/index.d.ts",
  chat: "hub/chat/index.d.ts",
  keyv: "node/adapters/keyv.d.ts",
  openfeature: "node/adapters/openfeature.d.ts",
};
const output = (name: string): string => join(ROOT, "dist", DIRECTORY, name);

function manifest(): object {
  const main = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as Record<string, unknown>;
  const { version, license, repository, homepage, bugs, peerDependencies, peerDependenciesMeta } = main;
  return {
    name: "concord-client",
    version,
    description: "The clients of Concord's key-value store and messaging hub, without native code",
    license,
    repository,
    homepage,
    bugs,
    type: "module",
    engines: { node: ">=26" },
    exports: {
      ".": { types: "./types/client.d.ts", default: "./client.js" },
      "./hub": { types: "./types/hub.d.ts", node: "./hub.js", default: "./hub.browser.js" },
      "./chat": { types: "./types/chat.d.ts", default: "./chat.js" },
      "./keyv": { types: "./types/keyv.d.ts", default: "./keyv.js" },
      "./openfeature": { types: "./types/openfeature.d.ts", default: "./openfeature.js" },
    },
    peerDependencies,
    peerDependenciesMeta,
  };
}

const modules = [...(await buildExports(DIRECTORY)), ...(await bundleDeclarations(`${DIRECTORY}/types`, TYPES))];
writeFileSync(output("package.json"), `${JSON.stringify(manifest(), null, 2)}\n`);
writeFileSync(output("THIRD-PARTY-NOTICES.txt"), licenceNotices(packageFolders(modules)));
copyFileSync(join(ROOT, "LICENSE"), output("LICENSE"));
copyFileSync(join(ROOT, "tools/build/client-readme.md"), output("README.md"));
omitUnusedDeclarations();
