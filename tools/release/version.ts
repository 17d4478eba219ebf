import { readFileSync } from "node:fs";
import { load } from "js-yaml";

export const CHARTS = ["charts/concord-operator", "charts/concord-hub"];

const read = (path: string): string => readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");

/** Returns the changelog's section for a version, or undefined if it has none. */
export function releaseNotes(version: string): string | undefined {
  const section = read("CHANGELOG.md")
    .split(/^## /m)
    .find((each) => each.startsWith(`${version}\n`));
  // Relative links would not resolve on the release's page.
  const base = `https://github.com/concord-kv/concord/blob/v${version}/`;
  return section
    ?.slice(version.length)
    .trimStart()
    .replaceAll(/\]\((?![a-z]+:)/g, `](${base}`);
}

/** Returns a message for each file that disagrees with the version. */
export function versionProblems(version: string): string[] {
  const declared = [
    ...["package.json", "package-lock.json"].map((path) => ({ path, field: "version", parse: JSON.parse })),
    ...CHARTS.flatMap((chart) =>
      ["version", "appVersion"].map((field) => ({ path: `${chart}/Chart.yaml`, field, parse: load })),
    ),
  ];
  const problems = declared.flatMap(({ path, field, parse }) => {
    const actual = (parse(read(path)) as Record<string, unknown>)[field];
    return actual === version ? [] : [`${path} has ${field} ${String(actual)}. Set it to ${version}.`];
  });
  if (!read("charts/concord-operator.yaml").includes(`/concord:${version}\n`))
    problems.push(`charts/concord-operator.yaml does not use the image of ${version}. Run npm run generate.`);
  if (releaseNotes(version) === undefined) problems.push(`CHANGELOG.md has no section "## ${version}". Add it.`);
  return problems;
}
