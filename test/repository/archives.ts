import { execFileSync } from "node:child_process";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { buildArchive } from "../../tools/release/archive.ts";
import { PLATFORMS } from "../../tools/release/platforms.ts";

export const THIS_PLATFORM = PLATFORMS.find(({ os, cpu }) => os === process.platform && cpu === process.arch);

/** Builds this machine's archive from dist/, unpacks it in an empty folder, and returns its root. */
export async function unpackArchive(folder: string): Promise<string> {
  if (THIS_PLATFORM === undefined) throw new Error(`There is no archive for ${process.platform}-${process.arch}`);
  const archive = await buildArchive(THIS_PLATFORM, folder);
  execFileSync("tar", ["-xzf", archive, "-C", folder]);
  rmSync(archive);
  return join(folder, ...readdirSync(folder));
}
