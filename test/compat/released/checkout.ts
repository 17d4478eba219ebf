import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Release } from "./release.ts";

export const ROOT = join(import.meta.dirname, "../../..");

/** Extracts a release's sources from this repository's history, and installs its dependencies. */
export function checkOut(release: Release, directory: string): string {
  const { commit } = release.json("release.json") as { readonly commit: string };
  mkdirSync(directory);
  const input = execFileSync("git", ["archive", commit], { cwd: ROOT, maxBuffer: 1 << 28 });
  execFileSync("tar", ["-x"], { cwd: directory, input });
  // Releases that bundle their dependencies list them as development dependencies, so all are needed to run the sources.
  execFileSync("npm", ["ci", "--include=dev", "--ignore-scripts", "--prefer-offline", "--no-audit"], {
    cwd: directory,
  });
  return directory;
}
