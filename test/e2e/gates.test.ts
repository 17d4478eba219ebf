import { expect } from "vitest";
import { annotated } from "./support/cluster.ts";
import { kubectl, pollFor } from "./support/kubectl.ts";
import { inject } from "./support/faults.ts";
import type { Load } from "./support/load.ts";
import { type Figures, scenario, Stage, underLoad } from "./support/scenario.ts";

/** The operator defers or rejects these changes, so that they never cost the quorum, the leader or data. */
const stage = new Stage("concord-e2e-gates", async () => {
  await stage.cluster().create({ replicas: 3 });
  await stage.cluster().waitReady();
});
const cluster = stage.cluster();

const names = async (): Promise<readonly string[]> => (await cluster.status()).members?.map(({ name }) => name) ?? [];

/** Keeps a follower's pod unschedulable while `work` runs, as after the loss of its machine. */
async function withoutFollower(work: (member: string, load: Load) => Promise<void>): Promise<Figures> {
  const { name: member } = await cluster.follower();
  const pod = (await cluster.pods()).find(({ metadata }) => metadata.name === `${member}-0`);
  const node = pod?.spec.nodeName ?? "";
  return underLoad(cluster, async (load) => {
    await kubectl("cordon", node);
    try {
      await kubectl("-n", stage.namespace, "delete", "pod", `${member}-0`, "--wait=false");
      await pollFor("the member to be missed", 60_000, async () =>
        (await cluster.status()).members?.some(({ name, state }) => name === member && state !== "Ready"),
      );
      await work(member, load);
    } finally {
      await kubectl("uncordon", node);
    }
    await cluster.waitReady(300_000);
  });
}

scenario("a rollout waits while a member is down", { level: "full" }, async () => {
  const before = await cluster.incarnations();
  const figures = await withoutFollower(async (member, load) => {
    await cluster.patch(annotated("while one is down"));
    await pollFor("the one that is down to have the new template", 60_000, async () =>
      (await cluster.pods()).some(({ metadata }) => JSON.stringify(metadata).includes("while one is down")),
    );
    await load.writes(500);
    expect(await cluster.restartedSince(before)).toEqual([`${member}-0`]);
  });
  expect(await cluster.restartedSince(before)).toHaveLength(3);
  return figures;
});

scenario("a cluster scales down while a member is down", { level: "full" }, async () => {
  await cluster.patch({ replicas: 5 });
  await cluster.waitReady(300_000);
  const figures = await withoutFollower(async (member) => {
    await cluster.patch({ replicas: 3 });
    await cluster.waitReady(300_000);
    expect(await names()).not.toContain(member);
  });
  expect(await names()).toHaveLength(3);
  return figures;
});

scenario("scaling down keeps the leader, whichever member it is", { level: "full" }, async () => {
  await cluster.patch({ replicas: 5 });
  await cluster.waitReady(300_000);
  const newest = (await names()).at(-1) ?? "";
  await cluster.order("to-the-newest", { transferLeader: { to: newest } });
  const figures = await underLoad(cluster, async () => {
    await cluster.patch({ replicas: 3 });
    await cluster.waitReady(300_000);
  });
  expect(await names()).toHaveLength(3);
  expect((await cluster.status()).leader).toBe(newest);
  return figures;
});

scenario("the operator stops acting on a cluster whose id does not match", { level: "full" }, async () => {
  const { clusterID } = await cluster.status();
  const record = (id: string | undefined) => {
    const status = JSON.stringify({ status: { clusterID: id } });
    const args = ["patch", "concordcluster", cluster.name, "--subresource=status", "--type=merge", "-p", status];
    return kubectl("-n", stage.namespace, ...args);
  };
  const before = await cluster.incarnations();
  return underLoad(cluster, async (load) => {
    await record("00000000000000cc");
    await cluster.conditionBecomes("Available", "False", "ClusterIDMismatch");
    await cluster.patch(annotated("while it is frozen"));
    await load.writes(500);
    expect(await cluster.restartedSince(before)).toEqual([]);
    await record(clusterID);
    await cluster.waitReady(300_000);
    expect(await cluster.restartedSince(before)).toHaveLength(3);
  });
});

scenario(
  "patch and minor upgrades work, and skipping a minor version or downgrading is rejected",
  { level: "full", needs: "faults" },
  async () => {
    const repository = stage.image.replace(/:[^:/]*$/, "");
    const versions = ["1.4.2", "1.4.3", "1.5.0"];
    for (const version of versions) await inject("image", `${repository}:${version}`, ".");
    return underLoad(cluster, async (load) => {
      for (const tag of versions) {
        await cluster.patch({ image: { tag } });
        await cluster.waitReady(300_000);
        for (const pod of await cluster.pods()) expect(JSON.stringify(pod.spec)).toContain(`${repository}:${tag}`);
      }
      const before = await cluster.incarnations();
      for (const [tag, why] of [
        ["1.4.3", "older"],
        ["1.7.0", "upgrade to 1.6 first"],
      ] as const) {
        await cluster.patch({ image: { tag } });
        await pollFor(`${tag} to be rejected`, 60_000, async () => {
          const stalled = await cluster.condition("Stalled");
          return stalled?.reason === "SupportedVersion" && stalled.message.includes(why);
        });
        await load.writes(200);
      }
      expect(await cluster.restartedSince(before)).toEqual([]);
      await cluster.patch({ image: null });
      await cluster.waitReady(300_000);
    });
  },
);
