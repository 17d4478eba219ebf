import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { cachePath } from "../../support/cache.ts";
import type { Release } from "./release.ts";

export const ROOT = join(import.meta.dirname, "../../..");
const CACHE = cachePath("releases");

/** Returns the folder in which a release is built from this repository's history. The build is cached. */
export function checkOut(release: Release): string {
  const { commit } = release.json("release.json") as { readonly commit: string };
  const checkout = join(CACHE, `${commit}-${process.platform}-${process.arch}`);
  if (existsSync(checkout)) return checkout;
  const cwd = `${checkout}.${process.pid}.partial`;
  mkdirSync(cwd, { recursive: true });
  try {
    const input = execFileSync("git", ["archive", commit], { cwd: ROOT, maxBuffer: 1 << 28 });
    execFileSync("tar", ["-x"], { cwd, input });
    execFileSync("npm", ["ci", "--include=dev", "--ignore-scripts", "--prefer-offline", "--no-audit"], { cwd });
    // Releases before 0.2.0 have other build steps, and run from their sources.
    if (existsSync(join(cwd, "tools/build/bundle.ts"))) execFileSync("npm", ["run", "build:program"], { cwd });
    useOwnNode(cwd);
    // Another test file may have built the same release meanwhile.
    if (!existsSync(checkout)) renameSync(cwd, checkout);
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
  return checkout;
}

/** Up to 0.6.0, a release came with Node.js 24. Its launcher switches to that, without changing its process id. */
function useOwnNode(cwd: string): void {
  if (!existsSync(join(cwd, "node_modules/node"))) return;
  execFileSync("npm", ["rebuild", "node"], { cwd });
  const launcher = join(cwd, "node/cli/concord.js");
  const change = `const ownNode = import.meta.dirname + "/../../node_modules/node/bin/node";
if (parseInt(process.versions.node) > 24) process.execve(ownNode, [ownNode, ...process.execArgv, ...process.argv.slice(1)]);
`;
  writeFileSync(launcher, readFileSync(launcher, "utf8").replace("\n", `\n${change}`));
}
