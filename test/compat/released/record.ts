import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { loadAll } from "js-yaml";
import { FakeCluster } from "../../support/fake-apiserver/index.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { until } from "../../support/wait.ts";
import { attemptsOf, compactAt, CONTINUED_KEY, questionsAbout, writesOf } from "./data.ts";
import { sendHttp, GrpcClient, type HttpRequest, SessionClient } from "./apis.ts";
import { get, put } from "./http-requests.ts";
import {
  chartNames,
  commandNames,
  flagNames,
  httpNames,
  metricNames,
  resourceNames,
  type ResourceDefinition,
} from "./interfaces.ts";
import { libraryNames } from "./library-names.ts";
import { ReleasedProgram, SLOW, startMember } from "./program.ts";
import { recordAccess } from "./record-access.ts";
import { recordHub } from "./record-hub.ts";
import { recordJoining } from "./record-joining.ts";
import { recordVersion3 } from "./record-version3.ts";
import { moveIntoCheckpoint, Recorder, revisionAt, ship, writeAll } from "./recorder.ts";
import { Release } from "./release.ts";
import { ADMIN, responseOfCommand, COMMANDS, ETCD, GATEWAY, REST, SESSION } from "./sessions.ts";

// node test/compat/released/record.ts <checkout> [name]
//
// Records a release's data, backups, responses and public names, using the program that is built in that checkout. See
// README.md.

const checkout = resolve(process.argv[2] ?? "");
if (!existsSync(join(checkout, "dist/program"))) throw new Error(`Nothing is built in ${checkout}: npm run build`);
const manifest = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8")) as { readonly version: string };
const version = process.argv[3] ?? manifest.version;
const program = new ReleasedProgram(checkout);
const release = new Release(version);
const commit = execFileSync("git", ["rev-parse", "HEAD"], { cwd: checkout, encoding: "utf8" }).trim();
const recorded = existsSync(release.path("release.json")) ? release.json("release.json") : { commit };
if ((recorded as { readonly commit: string }).commit !== commit)
  throw new Error(`${version} is already recorded and must not change. Raise the version in ${checkout}/package.json`);
const work = temporaryFolder();
const recorder = new Recorder(release);
for (const name of ["data", "backups", "doors"]) {
  rmSync(release.path(name), { recursive: true, force: true });
  mkdirSync(release.path(name), { recursive: true });
}

/** Copies a hand-written file from the previous release, as a starting point. */
function takeOver(name: string): void {
  const last = Release.all()
    .filter((each) => each.version !== version && existsSync(each.path(name)))
    .at(-1);
  if (!existsSync(release.path(name)) && last !== undefined) cpSync(last.path(name), release.path(name));
}

/** Records a member's data directory after a graceful stop and after a later kill, and its backups. */
async function recordData(): Promise<void> {
  const directory = join(work, "data");
  const describe = async (url: string, name: string, round: 1 | 2, since: number): Promise<void> => {
    const revision = await revisionAt(url);
    const compacted = since + Math.floor((revision - since) / 3);
    await writeAll(url, [compactAt(compacted)]);
    const query = (request: HttpRequest) => sendHttp(url, request);
    await recorder.record(`data/${name}.jsonl`, url, questionsAbout(round, compacted, revision), query);
    await recorder.record(`data/${name}-attempts.jsonl`, url, attemptsOf(round), query);
  };

  let member = await startMember(program, directory);
  await writeAll(member.url, writesOf(1));
  await moveIntoCheckpoint(member.url, directory);
  await describe(member.url, "stopped", 1, 0);
  const stoppedAt = await revisionAt(member.url);
  await member.child.stop("SIGTERM");
  recorder.archive(directory, "data/stopped");

  member = await startMember(program, directory);
  const folder = release.path("backups/shipped");
  const stopShipping = await ship(program, folder, [`--endpoints=${member.url}`]);
  await writeAll(member.url, writesOf(2));
  await describe(member.url, "killed", 2, stoppedAt);
  for (const name of ["whole.snap", "whole.snap.zst"]) {
    const { status, err } = await program.concord(["snapshot", "save", release.path("backups", name)], member);
    if (status !== 0) throw new Error(err);
  }
  const revision = await revisionAt(member.url);
  await stopShipping(revision);
  await member.child.stop("SIGKILL");
  recorder.archive(directory, "data/killed");
  writeFileSync(release.path("data/revisions.json"), `${JSON.stringify({ stopped: stoppedAt, killed: revision })}\n`);
}

/** Records a backup that a restored cluster has continued in the folder of the cluster that it replaces. */
async function recordAncestry(): Promise<void> {
  const [directory, folder] = [join(work, "restored"), release.path("backups/continued")];
  cpSync(release.path("backups/shipped"), folder, { recursive: true });
  const restored = await program.concord(["snapshot", "restore", folder, "--name=n1", `--data-dir=${directory}`]);
  if (restored.status !== 0) throw new Error(restored.err);
  const { url, child } = await startMember(program, directory);
  const stopShipping = await ship(program, folder, [`--endpoints=${url}`]);
  await writeAll(url, [put(CONTINUED_KEY, "after the restore")]);
  await stopShipping(await revisionAt(url));
  await child.stop("SIGKILL");
}

/** Records the responses of each API, and returns the machine version of a new cluster. */
async function recordApis(): Promise<number> {
  const member = await startMember(program, join(work, "doors"));
  const { url } = member;
  for (const name of ["rpc", "lock", "election"])
    cpSync(join(checkout, `node/api/etcd/${name}.proto`), release.path(`doors/${name}.proto`));
  const http = (request: HttpRequest) => sendHttp(url, request);
  await recorder.record("doors/rest.jsonl", url, REST, http);
  await recorder.record("doors/admin.jsonl", url, ADMIN, http);
  await recorder.record("doors/gateway.jsonl", url, GATEWAY, http);
  using etcd = new GrpcClient(url, release.path("doors"));
  await recorder.record("doors/etcd.jsonl", url, ETCD, (request) => etcd.ask(request));
  using session = new SessionClient(url);
  await recorder.record("doors/session.jsonl", url, SESSION, (step) => session.ask(step));
  await recorder.record("doors/commands.jsonl", url, COMMANDS, async ({ argv, stdin = "" }) =>
    responseOfCommand(await program.concord(argv, { url, stdin })),
  );
  const checked = await program.concord(["config", "check", release.path("node.yaml")]);
  if (checked.status !== 0) throw new Error(checked.err);
  const { out: completion } = await program.concord(["completion", "bash"]);
  const { out: help } = await program.concord(["operator", "--help"]);
  const definitions = readdirSync(join(checkout, "crds"))
    .filter((name) => name.startsWith("concord"))
    .flatMap((name) => loadAll(readFileSync(join(checkout, "crds", name), "utf8")) as ResourceDefinition[]);
  const names = {
    charts: chartNames(checkout),
    commands: [...commandNames(completion), ...flagNames(help).map((flag) => `concord operator ${flag}`)],
    http: httpNames((await http(get("/api/openapi.json"))).body as object),
    metrics: metricNames((await http(get("/metrics"))).body as readonly string[]),
    resources: resourceNames(definitions),
  };
  writeFileSync(release.path("names.json"), JSON.stringify(names));
  const { machineVersion } = (await http(get("/admin/v1/status"))).body as { readonly machineVersion: number };
  await member.child.stop("SIGKILL");
  return machineVersion;
}

/** Checks the output of the programs in `program.md`, and lists all of the library's exports in `names.md`. */
async function recordLibrary(): Promise<void> {
  const examples = [...release.text("program.md").matchAll(/^```ts\n([\s\S]*?)^```$/gm)];
  for (const [, code = ""] of examples) {
    const expected = [...code.matchAll(/console\.log\(.*\); \/\/ (.+)$/gm)].map(([, line = ""]) => line);
    if (expected.length === 0) continue;
    const out = await program.library(code);
    if (out.trimEnd() !== expected.join("\n"))
      throw new Error(`A program in program.md printed unexpected output: ${out}`);
  }
  const title = `# Library exports in ${version}\n\nThis code compiles as long as all of them exist.\n`;
  const blocks = libraryNames(checkout).map((code) => `\n\`\`\`ts\n${code}\`\`\`\n`);
  writeFileSync(release.path("names.md"), title + blocks.join(""));
}

/** Copies the TypeScript examples of the README and the manual, which the tests of the documents compile and run. */
function recordManual(): void {
  const pages = readdirSync(join(checkout, "docs"), { recursive: true, encoding: "utf8" }).filter((name) =>
    name.endsWith(".md"),
  );
  const blocks = ["README.md", ...pages.sort().map((name) => `docs/${name}`)].flatMap(
    (path) => readFileSync(join(checkout, path), "utf8").match(/^```ts\n[\s\S]*?^```$/gm) ?? [],
  );
  writeFileSync(release.path("manual.md"), `# The examples in the manual of ${version}\n\n${blocks.join("\n\n")}\n`);
}

/** Records the operator's StatefulSets for `resources.yaml`. Later operators must not restart those pods. */
async function recordOperator(): Promise<void> {
  const fake = await FakeCluster.open({ port: 2379 });
  writeFileSync(join(work, "kubeconfig"), fake.kubeconfig);
  const flags = ["--image=concord:1", "--leader-election=false", "--metrics-address=127.0.0.1:0", "--log-level=warn"];
  const operator = program.start(["operator", ...flags], { KUBECONFIG: join(work, "kubeconfig") });
  const clusters = (
    loadAll(release.text("resources.yaml")) as { kind: string; metadata: { name: string }; spec: never }[]
  )
    .filter(({ kind, spec }) => kind === "ConcordCluster" && !("bootstrap" in spec) && !("paused" in spec))
    .map(({ metadata, spec }) => ({ name: metadata.name, spec }));
  for (const { name, spec } of clusters) fake.createCluster(name, spec);
  await until(() => clusters.every(({ name }) => fake.isReady(name)), SLOW);
  const members = fake.server.storage.list("apps/statefulsets").flatMap(({ apiVersion, kind, metadata, spec }) => {
    const labels = metadata["labels"] as Readonly<Record<string, string>>;
    const object = { apiVersion, kind, metadata: { name: metadata.name, labels }, spec };
    return "concord.io/member" in labels ? [{ cluster: labels["concord.io/cluster"], object }] : [];
  });
  recorder.writeLines("operator.jsonl", members);
  await operator.stop("SIGTERM");
  await fake.close();
}

const HAND_WRITTEN = ["program.md", "resources.yaml", "node.yaml", "joining.yaml", "cluster-secret.txt"];
const HAND_WRITTEN_FOR_HUB = ["config.yaml", "connector.js", "customers.csv", "secret.txt", "variables.json"];
/** Only the last release keeps these files. The others are stored data, or are needed to open it. */
const PROGRAMS = [
  ...["doors", "manual.md", "names.json", "names.md", "node.yaml", "program.md"],
  ...["customers.csv", "hub.proto", "names.json", "protocol.txt", "requests.jsonl", "variables.json"].map(
    (name) => `hub/${name}`,
  ),
];

for (const name of [...HAND_WRITTEN, ...HAND_WRITTEN_FOR_HUB.map((each) => `hub/${each}`)]) takeOver(name);
await recordLibrary();
recordManual();
const machineVersion = await recordApis();
await recordData();
await recordAncestry();
await recordAccess(program, recorder, join(work, "access"));
await recordVersion3(program, recorder, join(work, "version3"));
await recordJoining(program, recorder, join(work, "joining"));
await recordOperator();
await recordHub(program, recorder, join(work, "hub"));
writeFileSync(release.path("release.json"), JSON.stringify({ version, commit, machineVersion, timeMs: Date.now() }));
for (const earlier of Release.all().filter((each) => each.version !== Release.last().version))
  for (const name of PROGRAMS) rmSync(earlier.path(name), { recursive: true, force: true });
execFileSync("node_modules/.bin/oxfmt", [release.path()], {
  cwd: resolve(import.meta.dirname, "../../.."),
  stdio: "inherit",
});
