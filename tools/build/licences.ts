import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

export interface PackageInfo {
  readonly name: string;
  readonly version: string;
  readonly license?: string;
}

export const packageInfo = (folder: string): PackageInfo =>
  JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as PackageInfo;

/** Returns the sorted folders of the packages that contain these modules. */
export function packageFolders(moduleIds: readonly string[]): string[] {
  // The ids of a bundler's virtual modules start with a zero byte.
  const folders = moduleIds.flatMap((id) => /^[^\0]*\/node_modules\/(?:@[^/]+\/)?[^/]+(?=\/)/.exec(id) ?? []);
  return [...new Set(folders)].sort();
}

/** Returns each package's licence and notice files, which must accompany a copy of its code. */
export function licenceTexts(folders: readonly string[]): string[] {
  return folders.map((folder) => {
    const { name, version, license } = packageInfo(folder);
    const texts = readdirSync(folder, { withFileTypes: true })
      .filter((entry) => entry.isFile() && /^(licen[cs]e|notice)/i.test(entry.name))
      .map((entry) => readFileSync(join(folder, entry.name), "utf8").trim());
    return [`Includes ${name} ${version} (${license ?? "see below"})`, ...texts].join("\n\n");
  });
}

/** Returns the text of THIRD-PARTY-NOTICES.txt. */
export function licenceNotices(folders: readonly string[]): string {
  const notices = ["Concord includes code of the following packages.", ...licenceTexts(folders)];
  return `${notices.join(`\n\n${"-".repeat(80)}\n\n`)}\n`;
}
