import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { continuousLocation } from "../../operator/resources/shipper.ts";
import { TestCluster } from "./support/cluster.ts";
import { CommandPod } from "./support/command-pod.ts";
import { apply, kubectl, list, pollFor } from "./support/kubectl.ts";
import { inject, numberOf } from "./support/faults.ts";
import type { Load } from "./support/load.ts";
import { type Figures, scenario, Stage, underLoad } from "./support/scenario.ts";

/**
 * These scenarios measure a platform engineer's first day, with one client that writes ten times a second and never
 * retries.
 */
const NAMESPACE = "concord-e2e-first-day";
const ONE_CLIENT = { workers: 1, channels: 1, pauseMs: 100 };
const stage = new Stage(NAMESPACE, async () => {
  // This cluster warms the image on all nodes.
  const first = stage.cluster("first");
  await first.create();
  await first.waitReady();
  await kubectl("-n", NAMESPACE, "delete", "concordcluster", first.name);
});
const cluster = stage.cluster();

/** Users give the time of a mistake in seconds. */
const seconds = (count: number): Promise<void> => sleep(count * 1000);

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedMs = Date.now();
  await work();
  return Date.now() - startedMs;
}

const underOneClient = async (work: (load: Load) => Promise<unknown>): Promise<Figures> => {
  let tookMs = 0;
  const figures = await underLoad(cluster, async (load) => void (tookMs = await timed(() => work(load))), ONE_CLIENT);
  return { ...figures, tookMs };
};

scenario("first day: create a cluster", { level: "full" }, async () => {
  await cluster.create();
  return { tookMs: await cluster.waitReady() };
});

scenario("first day: scale from three members to five and back", { level: "full" }, () =>
  underOneClient(async () => {
    for (const replicas of [5, 3]) {
      await cluster.patch({ replicas });
      await cluster.waitReady(300_000);
    }
  }),
);

scenario("first day: change a setting that restarts all members", { level: "full" }, () =>
  underOneClient(async () => {
    await cluster.patch({ podTemplate: { metadata: { annotations: { "example.com/edit": "1" } } } });
    await cluster.waitReady(300_000);
  }),
);

scenario("first day: rotate both CAs", { level: "full" }, () =>
  underOneClient(() => cluster.order("rotate", { rotateCA: { overlapSeconds: 10 } })),
);

/** The load must not run on the node that fails. */
async function awayFromLeader(work: (node: string, load: Load) => Promise<unknown>): Promise<Figures> {
  const leader = await cluster.leaderPod();
  const node = (await cluster.pods()).find(({ metadata }) => metadata.name === leader)?.spec.nodeName ?? "";
  await kubectl("cordon", node);
  try {
    return await underOneClient((load) => work(node, load));
  } finally {
    await kubectl("uncordon", node);
  }
}

scenario("first day: drain the leader's node", { level: "full", needs: "faults" }, async () => {
  const figures = await awayFromLeader((node) =>
    kubectl(
      ...["drain", node, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=120s"],
      `--pod-selector=concord.io/cluster=${cluster.name}`,
    ),
  );
  await cluster.waitReady(300_000);
  return figures;
});

// Peers notice killed processes at once, because their connections close. They notice a silent node by a timeout.
const NODE_LOSSES = { crashes: ["crash", "start"], "falls silent": ["cut", "join"] } as const;

for (const [what, [fault, repair]] of Object.entries(NODE_LOSSES)) {
  scenario(`first day: the leader's node ${what}`, { level: "full", needs: "faults" }, async () => {
    const figures = await awayFromLeader(async (node, load) => {
      await inject("node", fault, numberOf(node));
      try {
        await load.writes(100);
      } finally {
        await inject("node", repair, numberOf(node));
      }
    });
    expect(figures.elections).toBeGreaterThan(0);
    await cluster.waitReady(300_000);
    return figures;
  });
}

scenario("first day: restore a deleted cluster from its volumes", { level: "full" }, async () => {
  const commands = await CommandPod.start(NAMESPACE, cluster.name, stage.image);
  await commands.run("put", "kept", "here");
  await commands.stop();
  await kubectl("-n", NAMESPACE, "delete", "concordcluster", cluster.name, "--wait");
  const claims = await list(NAMESPACE, "persistentvolumeclaims", `concord.io/cluster=${cluster.name}`);
  const volumeClaimNames = claims.map(({ metadata }) => metadata.name);
  const tookMs = await timed(async () => {
    await cluster.create({ bootstrap: { restore: { volumeClaimNames } } });
    await cluster.waitReady(300_000);
  });
  const after = await CommandPod.start(NAMESPACE, cluster.name, stage.image);
  expect((await after.run("get", "kept")).trim()).toBe("here");
  await after.stop();
  return { tookMs };
});

scenario("first day: restore to the second before a mistake", { level: "full", needs: "s3" }, async () => {
  const [endpoint = "", accessKey = "", secretKey = "", bucket = ""] = (process.env["CONCORD_E2E_S3"] ?? "").split(" ");
  await apply({
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: "s3", namespace: NAMESPACE },
    stringData: { AWS_ACCESS_KEY_ID: accessKey, AWS_SECRET_ACCESS_KEY: secretKey },
  });
  const destination = { s3: { bucket, prefix: "day-one", endpoint, credentialsSecretRef: { name: "s3" } } };
  await cluster.patch({ continuousBackup: { destination } });
  await pollFor("the backup to be up to date", 120_000, async () => {
    return (await cluster.condition("ContinuousBackup"))?.status === "True";
  });
  const commands = await CommandPod.start(NAMESPACE, cluster.name, stage.image);
  await commands.run("put", "precious", "1");
  await seconds(3);
  const toTime = new Date().toISOString();
  await seconds(3);
  await commands.run("del", "precious");
  // A continuous backup can lag by this much.
  await seconds(6);
  const copy = new TestCluster(NAMESPACE, "copy");
  const path = continuousLocation(destination, { namespace: NAMESPACE, name: cluster.name }).replace(
    /^s3:\/\/[^/]*\//,
    "",
  );
  const tookMs = await timed(async () => {
    await copy.create({ replicas: 1, bootstrap: { restore: { destination, path, toTime } } });
    await copy.waitReady(300_000);
  });
  const there = await CommandPod.start(NAMESPACE, copy.name, stage.image);
  expect((await there.run("get", "precious")).trim()).toBe("1");
  return { tookMs };
});
