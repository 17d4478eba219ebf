import { afterAll, expect } from "vitest";
import type { NodeInfo } from "../../node/runtime/node-api.ts";
import type { PodObject } from "./support/cluster.ts";
import { ExampleApp, finish } from "./support/example.ts";
import { inject, numberOf } from "./support/faults.ts";
import { kubectl, pollFor } from "./support/kubectl.ts";
import type { Load } from "./support/load.ts";
import { type Figures, scenario } from "./support/scenario.ts";

// These scenarios run the Deployment of docs/operate/joining-kubernetes.md, which needs no operator or volume.

const app = new ExampleApp("concord-e2e-joining");
const { kubectl: here, pods } = app;

afterAll(() => app.remove());

let deployed: Promise<void> | undefined;

async function deploy(): Promise<void> {
  await app.deploy("kubernetes.yaml");
  await settled(3);
}

/** Waits until exactly the pods that run are members, with three voters, and returns the leader's view. */
async function settled(replicas: number, crashedNode?: string): Promise<NodeInfo> {
  await here("rollout", "status", "deployment/app", "--timeout=100s");
  return pollFor(`${replicas} members, of which 3 vote`, 90_000, async () => {
    const running = (await pods()).filter(({ spec }) => spec.nodeName !== crashedNode);
    expect(running.map(({ status }) => status.containerStatuses?.[0]?.restartCount)).toEqual(Array(replicas).fill(0));
    const views = await Promise.all(running.map(({ metadata }) => app.statusOf(metadata.name)));
    const leader = views.find(({ role }) => role === "leader");
    const ids = views.map(({ memberId }) => memberId).sort();
    expect(leader?.members.map(({ id }) => id).sort()).toEqual(ids);
    expect(leader?.members.filter(({ learner }) => !learner)).toHaveLength(3);
    return leader;
  });
}

/** Runs `work` under load while a node is off. Requests fail until Kubernetes stops routing to the lost pods. */
async function crashing(node: string, work: (load: Load) => Promise<void>): Promise<Figures> {
  // The load must not run on the node that crashes.
  await kubectl("cordon", node);
  const load = await app.startLoad().finally(() => kubectl("uncordon", node));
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
  const load = await app.startLoad();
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
      // Kubernetes may have stopped another pod too, which only its events show.
      const events = await here("get", "events", "--sort-by=.lastTimestamp", "--field-selector=reason!=Unhealthy");
      const story = `${JSON.stringify(after.departures)}\n${events}`;
      expect(after.departures.at(-1), story).toMatchObject({ id: before.memberId, reason: "silent" });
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
    await pollFor("the loss of the leader", 60_000, async () => (await app.statusOf(survivor)).leaderId === "");

    const startedAt = Date.now();
    await app.recoverFrom(survivor);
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
