import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** Folders above this file: one in a checkout, two in a build, whether it lies in files as the sources do or in one. */
const ROOT = rootOf(["..", "../.."]);

/** Version of Concord. */
export const VERSION = (JSON.parse(readFileSync(packagePath("package.json"), "utf8")) as { readonly version: string })
  .version;

/** Where a file of the package lies. @param path from the folder with its package.json */
export function packagePath(path: string): string {
  return fileURLToPath(new URL(path, ROOT));
}

function rootOf(candidates: readonly string[]): URL {
  const roots = candidates.map((candidate) => new URL(`${candidate}/`, new URL(".", import.meta.url)));
  const root = roots.find((each) => existsSync(new URL("node/cli/concord.js", each)));
  if (root === undefined)
    throw new Error("The Concord package is incomplete: node/cli/concord.js is missing. Reinstall it");
  return root;
}
