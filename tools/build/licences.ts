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

/** Returns the licence and notice files that must accompany a copy of the packages' code. Equal texts appear once. */
export function licenceTexts(folders: readonly string[]): string[] {
  return [...Map.groupBy(folders, licenceText)].map(([text, sharing]) => {
    const titles = sharing
      .map(packageInfo)
      .map(({ name, version, license }) => `Includes ${name} ${version} (${license ?? "see below"})`);
    return `${titles.join("\n")}\n\n${text}`.trim();
  });
}

const licenceText = (folder: string): string =>
  readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isFile() && /^(licen[cs]e|notice)/i.test(entry.name))
    .map((entry) => readFileSync(join(folder, entry.name), "utf8").trim())
    .join("\n\n");

/** Returns the text of THIRD-PARTY-NOTICES.txt. */
export function licenceNotices(folders: readonly string[]): string {
  const notices = ["Concord includes code of the following packages.", ...licenceTexts(folders)];
  return `${notices.join(`\n\n${"-".repeat(80)}\n\n`)}\n`;
}
