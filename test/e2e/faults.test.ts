import { expect } from "vitest";
import type { TestCluster } from "./support/cluster.ts";
import { CommandPod } from "./support/command-pod.ts";
import { kubectl, list, pollFor } from "./support/kubectl.ts";
import { inject, numberOf } from "./support/faults.ts";
import type { Load } from "./support/load.ts";
import { OPERATOR_NAMESPACE } from "./support/operator.ts";
import { type Figures, scenario, Stage, underLoad } from "./support/scenario.ts";

/** These scenarios break pods, volumes and nodes of one cluster under load. */
const stage = new Stage("concord-e2e-faults", async () => {
  await stage.cluster().create({ replicas: 3 });
  await stage.cluster().waitReady();
});
const cluster = stage.cluster();

const kill = (...pods: string[]) =>
  kubectl("-n", stage.namespace, "delete", "pod", ...pods, "--grace-period=0", "--force");

/** Returns a node that runs one member and nothing else that the scenario needs. */
async function nodeOfOne(): Promise<string> {
  const nodes = (await cluster.pods()).map(({ spec }) => spec.nodeName ?? "");
  return nodes.find((name) => nodes.filter((each) => each === name).length === 1) ?? "";
}

/** Waits until another member has replaced this one in the same cluster. */
async function isReplaced(before: Awaited<ReturnType<TestCluster["status"]>>, id: string | undefined): Promise<void> {
  const after = await pollFor("another member in its place", 300_000, async () => {
    const status = await cluster.status();
    const ids = status.members?.map((member) => member.id) ?? [];
    return ids.length === 3 && !ids.includes(id) && !ids.includes(undefined) ? status : undefined;
  });
  expect(after.clusterID).toBe(before.clusterID);
  await cluster.waitReady(300_000);
}

scenario("no write is lost when the leader's pod is killed", {}, async () => {
  const leader = await cluster.leaderPod();
  return underLoad(cluster, async (load) => {
    await load.writes(200);
    await kill(leader);
    await load.writes(500);
    await cluster.waitReady();
  });
});

scenario("no write is lost when a follower's pod is killed", { level: "full" }, () =>
  underLoad(cluster, async (load) => {
    await kill(`${(await cluster.follower()).name}-0`);
    await load.writes(500);
    await cluster.waitReady();
  }),
);

scenario("a cluster recovers by itself when a majority is killed and returns", {}, () =>
  underLoad(cluster, async (load) => {
    const [first = "", second = ""] = (await cluster.pods()).map(({ metadata }) => metadata.name);
    await kill(first, second);
    await load.writes(200);
    await cluster.waitReady();
    expect((await cluster.condition("Stalled"))?.status).toBe("False");
  }),
);

scenario("a cluster recovers when all pods are killed at once", { level: "full" }, () =>
  underLoad(cluster, async (load) => {
    await kill(...(await cluster.pods()).map(({ metadata }) => metadata.name));
    await load.writes(200);
    await cluster.waitReady();
  }),
);

scenario("a member whose volume is wiped is replaced", {}, async () => {
  const before = await cluster.status();
  const victim = await cluster.follower();
  const pod = `${victim.name}-0`;
  const wipe =
    "require('node:fs').readdirSync('/var/lib/concord').forEach((name)=>" +
    "require('node:fs').rmSync('/var/lib/concord/'+name,{recursive:true,force:true}))";
  return underLoad(cluster, async () => {
    await kubectl("-n", stage.namespace, "exec", pod, "--", "node", "-e", wipe);
    await kill(pod);
    await isReplaced(before, victim.id);
  });
});

scenario("a member whose volume claim is deleted is replaced", { level: "full" }, async () => {
  const before = await cluster.status();
  const victim = await cluster.follower();
  return underLoad(cluster, async () => {
    await kubectl("-n", stage.namespace, "delete", "pvc", victim.volumeClaimName, "--wait=false");
    await isReplaced(before, victim.id);
  });
});

scenario("a member that crashes on a damaged log is replaced", { level: "full" }, async () => {
  const before = await cluster.status();
  const victim = await cluster.follower();
  const pod = `${victim.name}-0`;
  const damage = `const fs=require("node:fs");const d="/var/lib/concord/log/";
    for(const f of fs.readdirSync(d))if(fs.statSync(d+f).size>4096)fs.writeFileSync(d+f,Buffer.alloc(4096,7),{flag:"r+"})`;
  return underLoad(cluster, async () => {
    await kubectl("-n", stage.namespace, "exec", pod, "--", "node", "-e", damage);
    await kill(pod);
    await isReplaced(before, victim.id);
  });
});

/** Runs `work` on this node while clients write from other nodes. */
async function withoutClientsOn(node: string, work: (load: Load) => Promise<unknown>): Promise<Figures> {
  await kubectl("cordon", node);
  try {
    return await underLoad(cluster, async (load) => {
      await kubectl("uncordon", node);
      await work(load);
      await cluster.waitReady(300_000);
    });
  } finally {
    await kubectl("uncordon", node);
  }
}

const crash = (node: string): Promise<Figures> =>
  withoutClientsOn(node, async (load) => {
    await inject("node", "crash", numberOf(node));
    try {
      await load.writes(500);
    } finally {
      await inject("node", "start", numberOf(node));
    }
  });

scenario("a cluster survives a node that crashes and returns", { needs: "faults" }, async () =>
  crash(await nodeOfOne()),
);

scenario("a partitioned leader is replaced", { level: "full", needs: "faults" }, async () => {
  const leader = await cluster.leaderPod();
  const node = (await cluster.pods()).find(({ metadata }) => metadata.name === leader)?.spec.nodeName ?? "";
  const others = ["1", "2", "3"].filter((each) => each !== numberOf(node));
  const figures = await withoutClientsOn(node, async (load) => {
    await inject("partition", numberOf(node), ...others);
    try {
      await load.writes(200);
      await pollFor("the old leader to be reported as unreachable", 60_000, async () =>
        (await cluster.status()).members?.some(({ name, state }) => `${name}-0` === leader && state === "Unreachable"),
      );
    } finally {
      await inject("heal");
    }
    // This check comes after the partition heals, since the operator may be on the old leader's side.
    await pollFor("another leader in the status", 90_000, async () => {
      const { leader: current } = await cluster.status();
      return current !== undefined && `${current}-0` !== leader;
    });
  });
  expect(figures.elections).toBeGreaterThan(0);
  return figures;
});

/** Evicts one cluster's members as far as the disruption budget allows. */
const drain = (node: string, name: string): Promise<string> =>
  kubectl(
    ...["drain", node, "--ignore-daemonsets", "--delete-emptydir-data"],
    ...[`--pod-selector=concord.io/cluster=${name}`, "--timeout=120s"],
  );

scenario("nodes can be drained one by one", { level: "full", needs: "faults" }, () =>
  underLoad(cluster, async (load) => {
    const nodes = await list("default", "nodes");
    const [loaded] = await list(stage.namespace, "pods", "app.kubernetes.io/name=concord-e2e");
    const busy = (loaded?.spec as { nodeName?: string } | undefined)?.nodeName;
    for (const { metadata } of nodes.filter((node) => node.metadata.name !== busy)) {
      await drain(metadata.name, cluster.name);
      await load.writes(200);
      await kubectl("uncordon", metadata.name);
      await cluster.waitReady(300_000);
    }
  }),
);

scenario("a single-member cluster does not block a drain", { level: "full" }, async () => {
  const single = stage.cluster("single");
  await single.create({ replicas: 1 });
  await single.waitReady();
  const node = (await single.pods())[0]?.spec.nodeName ?? "";
  await drain(node, single.name);
  await kubectl("uncordon", node);
  await single.waitReady();
  await kubectl("-n", stage.namespace, "delete", "concordcluster", single.name);
  return undefined;
});

scenario("a cluster survives losing two of five members at once", { level: "full", needs: "faults" }, async () => {
  await cluster.patch({ replicas: 5 });
  await cluster.waitReady(300_000);
  const nodes = (await cluster.pods()).map(({ spec }) => spec.nodeName ?? "");
  const figures = await crash(nodes.find((name) => nodes.filter((each) => each === name).length === 2) ?? "");
  await cluster.patch({ replicas: 3 });
  await cluster.waitReady(300_000);
  return figures;
});

scenario("a cluster tolerates a member that stalls repeatedly", { level: "full", needs: "faults" }, async () => {
  const node = await nodeOfOne();
  return withoutClientsOn(node, async (load) => {
    for (let pauses = 0; pauses < 5; pauses += 1) {
      await inject("node", "pause", numberOf(node));
      try {
        await load.writes(100);
      } finally {
        await inject("node", "resume", numberOf(node));
      }
      await load.writes(100);
    }
  });
});

scenario("a cluster survives an outage of its members' DNS names", { level: "full" }, () =>
  underLoad(cluster, async (load) => {
    // The operator would otherwise restore them immediately.
    await cluster.patch({ paused: true });
    await kubectl("-n", stage.namespace, "delete", "service", `${cluster.name}-peers`);
    await load.writes(500);
    await kill(`${(await cluster.follower()).name}-0`);
    await load.writes(500);
    await cluster.patch({ paused: false });
    await cluster.waitReady(300_000);
  }),
);

/** Returns NODE_OPTIONS that shift each member's clock by the hours given for its hostname. */
function skewedBy(hours: Readonly<Record<string, number>>): string {
  const program = `import{hostname}from"node:os";
    const by=3600000*(${JSON.stringify(hours)}[hostname()]??0),now=Date.now;Date.now=()=>now()+by;
    globalThis.Date=class extends Date{constructor(...given){given.length?super(...given):super(Date.now())}}`;
  return `--import=data:text/javascript,${encodeURIComponent(program)}`;
}

scenario("a cluster tolerates hours of clock skew between members", { level: "full" }, async () => {
  const commands = await CommandPod.start(stage.namespace, cluster.name, stage.image);
  const [first = "", second = ""] = (await cluster.pods()).map(({ metadata }) => metadata.name);
  const env = [{ name: "NODE_OPTIONS", value: skewedBy({ [first]: 5, [second]: -5 }) }];
  await cluster.patch({ podTemplate: { spec: { containers: [{ name: "concord", env }] } } });
  await cluster.waitReady(300_000);
  const clock = await kubectl("-n", stage.namespace, "exec", first, "--", "node", "-p", "Date.now()");
  expect(Number(clock) - Date.now()).toBeGreaterThan(4 * 3_600_000);
  const figures = await underLoad(cluster, async (load) => {
    const startedAt = performance.now();
    await commands.run("put", "short", "v", "--ttl", "30");
    for (const { name } of (await cluster.status()).members ?? []) {
      if (name !== (await cluster.status()).leader)
        await cluster.order(`lead-${name}`, { transferLeader: { to: name } });
      await load.writes(200);
      // A leader with a skewed clock must not expire the key early.
      if (performance.now() - startedAt < 25_000) expect((await commands.run("get", "short")).trim()).toBe("v");
    }
    await pollFor("the row to end", 60_000, async () => (await commands.run("get", "short", "--count")).trim() === "0");
    expect(performance.now() - startedAt).toBeGreaterThan(30_000);
  });
  await cluster.patch({ podTemplate: null });
  await cluster.waitReady(300_000);
  await commands.stop();
  return figures;
});

scenario("a lost quorum is recovered from a survivor, and a wrong confirmation is rejected", {}, async () => {
  const before = await cluster.status();
  const confirmClusterID = before.clusterID ?? "";
  const [survivor, ...lost] = before.members ?? [];
  const load = await stage.startLoad(cluster);
  await load.writes(200);
  await load.stop();
  await expect(cluster.order("early", { recoverQuorum: { confirmClusterID } })).rejects.toThrow("QuorumPresent");
  // Both must go at once, or the operator would replace the first in between.
  await cluster.patch({ paused: true });
  for (const { name, volumeClaimName } of lost) {
    await kubectl("-n", stage.namespace, "delete", "pvc", volumeClaimName, "--wait=false");
    await kill(`${name}-0`);
  }
  await pollFor("two volumes to be gone", 60_000, async () => {
    const claims = await list(stage.namespace, "persistentvolumeclaims", "concord.io/cluster=demo");
    return lost.every(({ volumeClaimName }) => claims.every(({ metadata }) => metadata.name !== volumeClaimName));
  });
  await cluster.patch({ paused: false });
  await cluster.conditionBecomes("Stalled", "True", "KeepQuorum");
  await expect(cluster.order("wrong", { recoverQuorum: { confirmClusterID: "00000000000000ff" } })).rejects.toThrow(
    "WrongClusterID",
  );
  await cluster.order("recover", { recoverQuorum: { confirmClusterID, survivor: survivor?.name } });
  await cluster.waitReady();
  const after = await cluster.status();
  expect(after.clusterID).not.toBe(before.clusterID);
  expect(after.members).toHaveLength(3);
  return underLoad(cluster, (next) => next.writes(200));
});

scenario("a member whose node never returns is replaced", { needs: "faults" }, async () => {
  await cluster.patch({ recovery: { memberReplacement: { unreachableSeconds: 30 } } });
  await cluster.waitReady(300_000);
  const { clusterID } = await cluster.status();
  const pods = await cluster.pods();
  const alone = pods.filter((pod) => pods.every((each) => each === pod || each.spec.nodeName !== pod.spec.nodeName));
  // An operator that fails with the node would only make this slower.
  const operator = JSON.stringify(await list(OPERATOR_NAMESPACE, "pods"));
  const victim = alone.find(({ spec }) => !operator.includes(`"nodeName":"${spec.nodeName ?? ""}"`)) ?? alone[0];
  const node = victim?.spec.nodeName ?? "";
  try {
    return await withoutClientsOn(node, async () => {
      await inject("node", "crash", numberOf(node));
      await pollFor("three ready voters on the other nodes", 360_000, async () => {
        const { members = [] } = await cluster.status();
        const others = members.filter(({ name }) => `${name}-0` !== victim?.metadata.name);
        return others.filter(({ role, state }) => role !== "Learner" && state === "Ready").length === 3;
      });
      expect((await cluster.status()).clusterID).toBe(clusterID);
    });
  } finally {
    // The writes have been compared by now, and the other files need the node.
    await inject("node", "start", numberOf(node));
  }
});
