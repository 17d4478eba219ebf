import { execFileSync } from "node:child_process";
import { cpSync, existsSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { cachePath } from "../support/cache.ts";
import { temporaryFolder } from "../support/folder.ts";

export const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const CACHE = cachePath("cost-baseline");

/** Returns a folder with a commit that is built with the current dependencies. The build is cached for both. */
export function checkOut(revision: string): string {
  const git = (...args: string[]): Buffer => execFileSync("git", args, { cwd: ROOT, maxBuffer: 1 << 28 });
  const commit = git("rev-parse", `${revision}^{commit}`).toString().trim();
  const checkout = temporaryFolder();
  execFileSync("tar", ["-x"], { cwd: checkout, input: git("archive", commit) });
  symlinkSync(join(ROOT, "node_modules"), join(checkout, "node_modules"));
  const dependencies = git("hash-object", "package-lock.json").toString().slice(0, 12);
  const [dist, cached] = [join(checkout, "dist"), join(CACHE, `${commit}-${dependencies}`)];
  if (existsSync(cached)) cpSync(cached, dist, { recursive: true });
  else {
    execFileSync("npm", ["run", "--silent", "build:program"], { cwd: checkout });
    // Other builds are of no more use, and the rename keeps an interrupted copy from being taken for a build.
    rmSync(CACHE, { recursive: true, force: true });
    cpSync(dist, `${cached}.partial`, { recursive: true });
    renameSync(`${cached}.partial`, cached);
  }
  return checkout;
}
