import { cpSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect } from "vitest";
import type { NodeInfo } from "../../node/runtime/node-api.ts";
import { ROOT, shellBlock } from "../repository/documents.ts";
import { temporaryFolder } from "../support/folder.ts";
import type { PodObject } from "./support/cluster.ts";
import { inject, numberOf } from "./support/faults.ts";
import { kubectl, list, pollFor, run } from "./support/kubectl.ts";
import { Load, type LoadResult } from "./support/load.ts";
import { type Figures, scenario } from "./support/scenario.ts";

// These scenarios run the Deployment of docs/operate/joining-recipes.md, which needs no operator or volume.

const NAMESPACE = "concord-e2e-joining";
const PAGE = "docs/operate/joining-recipes.md";
const EXAMPLE = join(ROOT, "examples/cluster");
const IMAGE = `concord-example:${Date.now()}`;

const here = (...args: string[]): Promise<string> => kubectl("-n", NAMESPACE, ...args);
const shell = (script: string, input = ""): Promise<string> =>
  run("sh", ["-ec", `kubectl() { command kubectl -n ${NAMESPACE} "$@"; }\n${script}`], { input, timeoutMs: 300_000 });
const pods = () => list<PodObject>(NAMESPACE, "pods", "app=app");

afterAll(() => kubectl("delete", "namespace", NAMESPACE, "--wait=false", "--ignore-not-found"));

/** Builds the example's Dockerfile, with this checkout's library as the installed package. */
async function buildImage(): Promise<void> {
  const context = temporaryFolder();
  const copy = (from: string, to: string): void => cpSync(join(ROOT, from), join(context, to), { recursive: true });
  cpSync(EXAMPLE, context, { recursive: true });
  for (const path of ["package.json", "dist/library", "dist/program", "node/cli/concord.js"])
    copy(path, `node_modules/concord-kv/${path}`);
  mkdirSync(join(context, "node_modules/.bin"));
  symlinkSync("../concord-kv/node/cli/concord.js", join(context, "node_modules/.bin/concord"));
  const native = JSON.parse(await run("npm", ["query", "--prefix", ROOT, "#classic-level, #classic-level *"])) as {
    location: string;
  }[];
  for (const { location } of native) copy(location, location);
  await inject("image", IMAGE, context);
}

let deployed: Promise<void> | undefined;

async function deploy(): Promise<void> {
  await buildImage();
  await kubectl("delete", "namespace", NAMESPACE, "--wait", "--ignore-not-found", "--timeout=100s");
  await kubectl("create", "namespace", NAMESPACE);
  const objects = readFileSync(join(EXAMPLE, "kubernetes.yaml"), "utf8").replace("image: app:1", `image: ${IMAGE}`);
  await shell(shellBlock(PAGE, "kubectl create secret").replace("kubernetes.yaml", "-"), objects);
  await settled(3);
}

/** Waits until exactly the pods that run are members, with three voters, and returns the leader's view. */
async function settled(replicas: number, crashedNode?: string): Promise<NodeInfo> {
  await here("rollout", "status", "deployment/app", "--timeout=100s");
  return pollFor(`${replicas} members, of which 3 vote`, 90_000, async () => {
    const running = (await pods()).filter(({ spec }) => spec.nodeName !== crashedNode);
    expect(running.map(({ status }) => status.containerStatuses?.[0]?.restartCount)).toEqual(Array(replicas).fill(0));
    const views = await Promise.all(running.map(({ metadata }) => statusOf(metadata.name)));
    const leader = views.find(({ role }) => role === "leader");
    const ids = views.map(({ memberId }) => memberId).sort();
    expect(leader?.members.map(({ id }) => id).sort()).toEqual(ids);
    expect(leader?.members.filter(({ learner }) => !learner)).toHaveLength(3);
    return leader;
  });
}

async function statusOf(pod: string): Promise<NodeInfo> {
  const path = `/api/v1/namespaces/${NAMESPACE}/pods/${pod}:3000/proxy/status`;
  return JSON.parse(await kubectl("get", "--raw", path)) as NodeInfo;
}

const startLoad = (): Promise<Load> =>
  Load.run<LoadResult>(NAMESPACE, IMAGE, {
    file: "example-load-generator.ts",
    args: ["http://app"],
    volume: { emptyDir: {} },
  });

async function finish(load: Load): Promise<Figures & Pick<LoadResult, "errors">> {
  await load.writes(100);
  const { lost, lostCount, acknowledged, failed, longestGapMs, errors } = await load.stop();
  expect(lost).toEqual([]);
  return { lostWrites: lostCount, writes: acknowledged, failed, longestGapMs, errors };
}

/** Runs `work` under load while a node is off. Requests fail until Kubernetes stops routing to the lost pods. */
async function crashing(node: string, work: (load: Load) => Promise<void>): Promise<Figures> {
  // The load must not run on the node that crashes.
  await kubectl("cordon", node);
  const load = await startLoad().finally(() => kubectl("uncordon", node));
  const crashedAt = Date.now();
  await inject("node", "crash", numberOf(node));
  try {
    await work(load);
    const tookMs = Date.now() - crashedAt;
    return { ...(await finish(load)), tookMs };
  } finally {
    await inject("node", "start", numberOf(node));
    await kubectl("wait", "--for=condition=Ready", `node/${node}`, "--timeout=100s");
  }
}

async function votersNodes({ members }: NodeInfo): Promise<string[]> {
  const votes = ({ metadata }: PodObject): boolean =>
    members.some(({ name, learner }) => !learner && name.startsWith(metadata.name));
  return (await pods()).filter(votes).map(({ spec }) => spec.nodeName ?? "");
}

scenario("a Deployment without volumes scales 3, 7, 3 and is deployed three times", { needs: "faults" }, async () => {
  await (deployed ??= deploy());
  const { clusterId } = await settled(3);
  const load = await startLoad();
  for (const replicas of [7, 3]) {
    await here("scale", "deployment/app", `--replicas=${replicas}`);
    await settled(replicas);
  }
  const before = (await pods()).map(({ metadata }) => metadata.name);
  for (const release of [1, 2, 3]) {
    // Each deploy begins while the pods of the previous one are still stopping.
    await here("set", "env", "deployment/app", `RELEASE=${release}`);
    await here("rollout", "status", "deployment/app", "--timeout=100s");
  }
  const after = await settled(3);
  expect(after.clusterId).toBe(clusterId);
  expect((await pods()).filter(({ metadata }) => before.includes(metadata.name))).toEqual([]);
  // No member was removed for its silence, so each one handed over before it stopped, or to a better placed spare.
  const reasons = after.departures.map(({ reason }) => reason).filter((reason) => reason !== "surplus");
  expect(new Set(reasons)).toEqual(new Set(["closed"]));
  const figures = await finish(load);
  expect(figures.errors).toEqual({});
  return figures;
});

scenario(
  "a Deployment without volumes repairs itself after its leader's node crashes",
  { needs: "faults" },
  async () => {
    await (deployed ??= deploy());
    const before = await settled(3);
    const all = await pods();
    expect(new Set(all.map(({ spec }) => spec.nodeName)).size).toBe(3);
    const node = all.find(({ metadata }) => before.memberName.startsWith(metadata.name))?.spec.nodeName ?? "";
    return crashing(node, async () => {
      await pollFor("a pod in place of the lost one", 90_000, async () => (await pods()).length === 4);
      const after = await settled(3, node);
      expect(after.clusterId).toBe(before.clusterId);
      expect(after.departures.at(-1)).toMatchObject({ id: before.memberId, reason: "silent" });
    });
  },
);

scenario(
  "the manual's commands recover a Deployment from its last pod",
  { level: "full", needs: "faults" },
  async () => {
    await (deployed ??= deploy());
    const before = await settled(3);
    const [survivor = "", ...lost] = (await pods()).map(({ metadata }) => metadata.name);
    const request = (init: string): Promise<string> => {
      const script = `fetch("http://127.0.0.1:3000/flag", ${init}).then((reply) => reply.text()).then(console.log)`;
      return here("exec", "deployment/app", "--", "node", "-e", script);
    };
    await request(`{ method: "PUT", body: "on" }`);
    await here("delete", "pod", ...lost, "--grace-period=1");
    await pollFor("the loss of the leader", 60_000, async () => (await statusOf(survivor)).leaderId === "");

    const startedAt = Date.now();
    await shell(`SURVIVOR=${survivor}\n${shellBlock(PAGE, "kubectl debug")}`);
    expect((await settled(3)).clusterId).not.toBe(before.clusterId);
    expect(await request("{}")).toBe("on\n");
    return { tookMs: Date.now() - startedAt };
  },
);

for (const position of [1, 2, 3])
  scenario(
    `six replicas keep writing while node ${position} of 3 is off`,
    { level: "full", needs: "faults" },
    async () => {
      await (deployed ??= deploy());
      await here("scale", "deployment/app", "--replicas=6");
      // As the manual says, only a deploy brings pods back to a node that was off.
      if (position > 1) await here("rollout", "restart", "deployment/app");
      const { clusterId } = await settled(6);
      const nodes = await pollFor("a voter on each node", 60_000, async () => {
        const used = new Set(await votersNodes(await settled(6)));
        return used.size === 3 && [...used].sort();
      });
      const node = nodes[position - 1] ?? "";
      return crashing(node, async (load) => {
        await load.writes(100);
        await pollFor("pods in place of the lost ones", 90_000, async () => (await pods()).length === 8);
        expect((await settled(6, node)).clusterId).toBe(clusterId);
      });
    },
  );
