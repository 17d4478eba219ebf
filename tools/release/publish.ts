// The steps of .github/workflows/release.yml that come before and after it pushes the image and the charts.
import { spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { VERSION } from "../../common/package.ts";
import { checkPublishing, type NpmPackage, publish, publishedVersions } from "./npm.ts";
import { pullProblems } from "./pulls.ts";
import { fail, run } from "./run.ts";
import { CHARTS, distTag, isPrerelease } from "./version.ts";

const ORGANIZATION = "concord-kv";
const REPOSITORY = `${ORGANIZATION}/concord`;
const TAG = `v${VERSION}`;
const npmPackage = (name: string): NpmPackage => ({
  registry: "https://registry.npmjs.org",
  name,
  version: VERSION,
  path: `./release/${name}-${VERSION}.tgz`,
});
const MAIN_PACKAGE = npmPackage("concord-kv");
const PACKAGES = [MAIN_PACKAGE, npmPackage("concord-client")];
const STEPS = new Map([
  ["check", check],
  ["finish", finish],
]);

const step = STEPS.get(process.argv[2] ?? "") ?? fail("Usage: node tools/release/publish.ts check|finish");
if (process.env["GITHUB_REPOSITORY"] !== REPOSITORY)
  fail(`Only the release workflow of ${REPOSITORY} can publish. See tools/release/README.md.`);
await step().catch((error: unknown) => fail((error as Error).message));

async function check(): Promise<void> {
  // The GitHub release is created last, so it marks a complete release, whose image must not be replaced.
  if (spawnSync("gh", ["api", `repos/${REPOSITORY}/releases/tags/${TAG}`]).status === 0)
    fail(`${TAG} is already released. Raise the version, and push a new tag.`);
  for (const each of PACKAGES) await checkPublishing(each, process.env);
}

async function finish(): Promise<void> {
  const repositories = [REPOSITORY, ...CHARTS.map((chart) => `${ORGANIZATION}/${chart}`)];
  const problems = await pullProblems("https://ghcr.io", repositories, VERSION);
  if (problems.length > 0) fail(problems.join("\n"));

  const isLatest = distTag(VERSION, await publishedVersions(MAIN_PACKAGE)) === "latest";
  for (const each of PACKAGES) console.log(await publish(each, process.env));
  const flags = ["--verify-tag", `--prerelease=${isPrerelease(VERSION)}`, `--latest=${isLatest}`];
  const files = readdirSync("release").flatMap((name) => (name === "NOTES.md" ? [] : [`release/${name}`]));
  run("gh", "release", "create", TAG, ...flags, "--notes-file=release/NOTES.md", ...files);
}
