import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

/** The version, inlined by the library build, so that the library also loads from a bundle that lacks its package. */
declare const BUILT_VERSION: string | undefined;

let root: string | undefined;

export const VERSION =
  typeof BUILT_VERSION === "string"
    ? BUILT_VERSION
    : (JSON.parse(readFileSync(packagePath("package.json"), "utf8")) as { readonly version: string }).version;

/** Resolves a path relative to the folder that contains package.json. */
export function packagePath(path: string): string {
  return join((root ??= findRoot()), path);
}

/** Loads a dependency with native code from where it is installed. An application's bundler does not follow this. */
export function requireInstalled(name: string): unknown {
  return createRequire(packagePath("package.json"))(name);
}

function findRoot(): string {
  // An application's CommonJS bundle may have no URL.
  const url = import.meta.url as string | undefined;
  const here = url?.startsWith("file:") === true ? fileURLToPath(url) : resolve(process.argv[1] ?? "main.js");
  const found = rootAbove(here) ?? installedFor(here) ?? installedFor(resolve("main.js"));
  if (found === undefined)
    throw new Error(
      `Cannot find the files of the package concord-kv from ${here}. Reinstall it. If Concord is part of a bundle, ` +
        "install the package where the bundle runs",
    );
  return found;
}

/** The package root is one level above a file in a checkout, and two levels above it in a build. */
function rootAbove(file: string): string | undefined {
  return ["..", "../.."]
    .map((up) => join(dirname(file), up))
    .find((folder) => existsSync(join(folder, "node/cli/concord.js")));
}

/** Returns the root of the package that a file would get if it imported Concord. */
function installedFor(file: string): string | undefined {
  try {
    return rootAbove(createRequire(file).resolve("concord-kv"));
  } catch {
    return undefined;
  }
}
