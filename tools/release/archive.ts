// Builds the archive that runs without a checkout or Node.js: see node/adr/0071.
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import {
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, relative, resolve } from "node:path";
import { build } from "rolldown";
import { VERSION } from "../../common/package.ts";
import { licencesIn } from "../build/bundle.ts";
import { ROOT } from "../build/root.ts";
import { copyShipped } from "../build/shipped.ts";
import { installPackages } from "./packages.ts";
import { type Platform, platformName, PLATFORMS } from "./platforms.ts";
import { fail, run } from "./run.ts";

/** The files of a package that Node.js loads, and its licences. The rest are sources, tests and documentation. */
const PACKAGE_FILE = /\.(?:c?js|json|node|so|dylib)$|\/(?:licen[cs]e|copying|notice)[^/]*$/i;
const UNUSED_PACKAGE_FILE = /\/(?:tests?\/|\.)|\.musl\.node$/;

/** Packs the build in dist/ into the destination folder, and returns the archive's path. */
export async function buildArchive(platform: Platform, destination: string): Promise<string> {
  const name = `concord-${VERSION}-${platformName(platform)}`;
  const archive = resolve(destination, `${name}.tar.gz`);
  const work = mkdtempSync(join(tmpdir(), "concord-archive-"));
  // A failed program ends this process at once.
  const clean = (): void => rmSync(work, { recursive: true, force: true });
  process.once("exit", clean);

  const root = join(work, name);
  copyShipped(root);
  installPackages(platform, work);
  moveRuntime(platform, work, root);
  movePackages(platform, work, root);
  writeLauncher(platform, root);
  await addExamples(root);
  const sums = filesIn(root).map((path) => `${hash("sha256", readFileSync(join(root, path)))}  ${path}\n`);
  writeFileSync(join(root, "SHA256SUMS"), sums.join(""));
  mkdirSync(destination, { recursive: true });
  pack(work, name, archive);
  clean();
  return archive;
}

function filesIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(folder, join(entry.parentPath, entry.name)))
    .sort();
}

function moveRuntime({ node }: Platform, work: string, root: string): void {
  const folder = join(work, "node_modules", node.name);
  mkdirSync(join(root, "runtime"));
  for (const path of ["bin/node", "LICENSE"]) renameSync(join(folder, path), join(root, "runtime", basename(path)));
  run("chmod", "+x", join(root, "runtime/node"));
  rmSync(folder, { recursive: true });
}

function movePackages({ os, cpu }: Platform, work: string, root: string): void {
  const folder = join(root, "node_modules");
  renameSync(join(work, "node_modules"), folder);
  // classic-level has the binaries of all platforms, in folders such as linux-x64 and darwin-x64+arm64.
  for (const path of globSync("classic-level/prebuilds/*", { cwd: folder }))
    if (!path.includes(`/${os}-`) || !path.includes(cpu)) rmSync(join(folder, path), { recursive: true });
  for (const path of filesIn(folder))
    if (!PACKAGE_FILE.test(`/${path}`) || UNUSED_PACKAGE_FILE.test(`/${path}`)) rmSync(join(folder, path));
}

/** The launcher requires all files that are in the archive at this point. */
function writeLauncher({ uname, loader = "" }: Platform, root: string): void {
  const files = filesIn(root).map((path) => `'${path}'`);
  const script = readFileSync(join(import.meta.dirname, "launcher.sh"), "utf8")
    .replaceAll("@UNAME@", uname)
    .replaceAll("@LOADER@", loader)
    .replace("@FILES@", () => files.join(" \\\n  "));
  mkdirSync(join(root, "bin"));
  writeFileSync(join(root, "bin/concord"), script, { mode: 0o755 });
  symlinkSync("concord", join(root, "bin/kubectl-concord"));
}

/** Adds the files that docs/operate/three-servers.md and docs/hub/one-server.md use with systemd. */
async function addExamples(root: string): Promise<void> {
  cpSync(join(ROOT, "examples/three-servers"), join(root, "examples/three-servers"), { recursive: true });
  cpSync(join(ROOT, "examples/one-server"), join(root, "examples/one-server"), {
    recursive: true,
    // Compose builds its images from a checkout.
    filter: (path) => !/(?:compose\.yaml|Dockerfile)$/.test(path),
  });
  await build({
    cwd: ROOT,
    input: "examples/support-bot.ts",
    platform: "node",
    output: { file: join(root, "examples/support-bot.js"), codeSplitting: false, banner: licencesIn },
  });
}

/** When root unpacks an archive, it keeps the owners and modes, so these must not depend on who built it. */
function pack(work: string, name: string, archive: string): void {
  run("chmod", "-R", "u=rwX,go=rX", join(work, name));
  const isGnu = execFileSync("tar", ["--version"], { encoding: "utf8" }).includes("GNU");
  const flags = isGnu ? ["--owner=0", "--group=0", "--sort=name"] : ["--uid=0", "--gid=0", "--no-mac-metadata"];
  run("tar", "-czf", archive, ...flags, "--numeric-owner", "--no-xattrs", "-C", work, name);
}

if (import.meta.main) {
  const names = process.argv.length > 2 ? process.argv.slice(2) : [`${process.platform}-${process.arch}`];
  const platforms = names.map(
    (name) =>
      PLATFORMS.find((each) => platformName(each) === name) ??
      fail(`There is no archive for "${name}". Name one of ${PLATFORMS.map(platformName).join(", ")}.`),
  );
  process.chdir(ROOT);
  run("npm", "run", "--silent", "build:bundles");
  for (const platform of platforms) {
    const archive = await buildArchive(platform, "release");
    console.log(`${hash("sha256", readFileSync(archive))}  ${relative(ROOT, archive)}`);
  }
}
