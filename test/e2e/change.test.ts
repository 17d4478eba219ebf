import { expect } from "vitest";
import { annotated } from "./support/cluster.ts";
import { apply, kubectl, list, pollFor } from "./support/kubectl.ts";
import { scenario, Stage, underLoad } from "./support/scenario.ts";

/** These scenarios change the size and pod template of one running cluster. Most run under load. */
const stage = new Stage("concord-e2e-change", async () => {
  await stage.cluster().create({ replicas: 3 });
  await stage.cluster().waitReady();
});
const cluster = stage.cluster();

const scale = (replicas: number) =>
  kubectl("-n", stage.namespace, "scale", `concordcluster/${cluster.name}`, `--replicas=${replicas}`);

scenario("kubectl scale goes from 3 to 5 to 3 members without restarts", {}, async () => {
  const before = await cluster.incarnations();
  const figures = await underLoad(cluster, async () => {
    await scale(5);
    await cluster.waitReady(300_000);
    expect((await cluster.status()).members).toHaveLength(5);
    await scale(3);
    await cluster.waitReady(300_000);
  });
  expect((await cluster.status()).members).toHaveLength(3);
  expect(await cluster.restartedSince(before)).toEqual([]);
  return figures;
});

scenario("a cluster scales through 1, 3, 5, 3 and 1 members", { level: "full" }, () =>
  underLoad(cluster, async () => {
    for (const replicas of [1, 3, 5, 3, 1, 3]) {
      await scale(replicas);
      await cluster.waitReady(300_000);
      expect((await cluster.status()).members).toHaveLength(replicas);
    }
  }),
);

scenario("a scale-up can be reverted before the new member is promoted", { level: "full" }, () =>
  underLoad(cluster, async () => {
    await scale(5);
    await pollFor("two more members to be made", 60_000, async () => (await cluster.status()).members?.length === 5);
    await scale(3);
    await cluster.waitReady();
    expect((await cluster.status()).members).toHaveLength(3);
  }),
);

scenario("a scale-up that cannot be scheduled is reported and can be reverted", { level: "full" }, async () => {
  await cluster.patch({ scheduling: { antiAffinity: "Required" }, progressDeadlineSeconds: 30 });
  await cluster.waitReady(300_000);
  await scale(7);
  await cluster.conditionBecomes("Stalled", "True", "ProgressDeadlineExceeded");
  expect((await cluster.condition("Available"))?.status).toBe("True");
  await scale(3);
  await cluster.waitReady(300_000);
  await cluster.patch({ scheduling: null, progressDeadlineSeconds: null });
  await cluster.waitReady(300_000);
  return undefined;
});

scenario("a changed setting restarts the members one by one, the leader last", {}, async () => {
  const leader = await cluster.leaderPod();
  const before = await cluster.incarnations();
  const order: string[] = [];
  const figures = await underLoad(cluster, async () => {
    await cluster.patch({ config: { snapshotEntries: 5000 } });
    await pollFor("all members to be restarted", 240_000, async () => {
      for (const pod of await cluster.restartedSince(before)) if (!order.includes(pod)) order.push(pod);
      return order.length === 3;
    });
    await cluster.waitReady();
  });
  expect(order.at(-1)).toBe(leader);
  return figures;
});

scenario("reloadable settings and annotations restart nothing", {}, async () => {
  const before = await cluster.incarnations();
  const args = ["annotate", `concordcluster/${cluster.name}`, "example.com/note=1", "--overwrite"];
  await kubectl("-n", stage.namespace, ...args);
  const figures = await underLoad(cluster, async () => {
    await cluster.patch({ config: { logLevel: "debug" } });
    await cluster.waitReady(240_000);
  });
  expect(await cluster.restartedSince(before)).toEqual([]);
  const log = await kubectl("-n", stage.namespace, "logs", await cluster.leaderPod(), "--tail=-1");
  expect(log).toContain("The configuration was reloaded");
  await cluster.patch({ config: { logLevel: null } });
  return figures;
});

scenario("a rollout stops at the first crashing member, and can be reverted", {}, async () => {
  const before = await cluster.incarnations();
  return underLoad(cluster, async () => {
    await cluster.patch({ config: { extra: [{ name: "no-such-flag", value: "1" }] } });
    await pollFor("the first member to fail", 120_000, async () => {
      const pods = await cluster.pods();
      return pods.some(({ status }) => (status.containerStatuses?.[0]?.restartCount ?? 0) >= 2);
    });
    expect(await cluster.restartedSince(before)).toHaveLength(1);
    expect((await cluster.condition("Available"))?.status).toBe("True");
    await cluster.patch({ config: { extra: null } });
    await cluster.waitReady();
    expect(await cluster.restartedSince(before)).toHaveLength(1);
  });
});

scenario("a second edit during a rollout is applied", { level: "full" }, async () => {
  const before = await cluster.incarnations();
  return underLoad(cluster, async () => {
    await cluster.patch(annotated("first"));
    await pollFor("the first restart", 120_000, async () => (await cluster.restartedSince(before)).length > 0);
    await cluster.patch(annotated("second"));
    await cluster.waitReady(300_000);
    for (const pod of await cluster.pods()) {
      expect(pod.metadata).toMatchObject({ annotations: { "example.com/edit": "second" } });
    }
  });
});

scenario("an upgrade to a missing image can be reverted", { level: "full" }, async () => {
  const before = await cluster.incarnations();
  return underLoad(cluster, async (load) => {
    await cluster.patch({ image: { tag: "no-such-tag" } });
    await pollFor("the first member to miss its image", 120_000, async () => {
      const pods = await list(stage.namespace, "pods", "concord.io/cluster=demo");
      return JSON.stringify(pods).includes("ErrImage");
    });
    await load.writes(200);
    expect(await cluster.restartedSince(before)).toHaveLength(1);
    await cluster.patch({ image: null });
    await cluster.waitReady();
    expect(await cluster.restartedSince(before)).toHaveLength(1);
  });
});

scenario("a webhook that rewrites the image causes no restart loop", { level: "full" }, async () => {
  const admission = { apiVersion: "admissionregistration.k8s.io/v1", metadata: { name: "concord-e2e-rewrite" } };
  const rule = { apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["pods"] };
  const expression = `Object{spec: Object.spec{containers: object.spec.containers.map(c, Object.spec.containers{
    name: c.name, image: c.image.startsWith("docker.io/") ? c.image : "docker.io/library/" + c.image})}}`;
  await apply(
    {
      ...admission,
      kind: "MutatingAdmissionPolicy",
      spec: {
        matchConstraints: {
          resourceRules: [rule],
          objectSelector: { matchLabels: { "concord.io/cluster": cluster.name } },
        },
        mutations: [{ patchType: "ApplyConfiguration", applyConfiguration: { expression } }],
        failurePolicy: "Fail",
        reinvocationPolicy: "Never",
      },
    },
    { ...admission, kind: "MutatingAdmissionPolicyBinding", spec: { policyName: "concord-e2e-rewrite" } },
  );
  try {
    const before = await cluster.incarnations();
    await cluster.patch(annotated("rewritten"));
    await pollFor("all to restart", 240_000, async () => (await cluster.restartedSince(before)).length === 3);
    await cluster.waitReady();
    const after = await cluster.incarnations();
    expect(JSON.stringify(await cluster.pods())).toContain('"image":"docker.io/library/');
    return await underLoad(cluster, async (load) => {
      await load.writes(500);
      expect(await cluster.restartedSince(after)).toEqual([]);
    });
  } finally {
    await kubectl("delete", "mutatingadmissionpolicybinding,mutatingadmissionpolicy", "concord-e2e-rewrite");
  }
});

scenario("the restart annotation restarts the members", { level: "full" }, async () => {
  const before = await cluster.incarnations();
  return underLoad(cluster, async () => {
    const restart = ["annotate", `concordcluster/${cluster.name}`, "concord.io/restarted-at=now", "--overwrite"];
    await kubectl("-n", stage.namespace, ...restart);
    await pollFor("all to restart", 240_000, async () => (await cluster.restartedSince(before)).length === 3);
    await cluster.waitReady();
  });
});

scenario("a supervised update leaves the leader's restart to the user", { level: "full" }, async () => {
  const leader = await cluster.leaderPod();
  const before = await cluster.incarnations();
  await cluster.patch({ updateStrategy: { type: "Supervised" }, ...annotated("supervised") });
  await cluster.conditionBecomes("UpdatePending", "True", "Supervised");
  expect((await cluster.condition("Ready"))?.status).toBe("True");
  expect(await cluster.restartedSince(before)).toHaveLength(2);
  expect(await cluster.restartedSince(before)).not.toContain(leader);
  await kubectl("-n", stage.namespace, "delete", "pod", leader);
  await cluster.conditionBecomes("UpdatePending", "False", "NothingPending");
  await cluster.waitReady();
  expect(await cluster.restartedSince(before)).toHaveLength(3);
  return undefined;
});

scenario("members of two versions accept writes together", { level: "full", needs: "next" }, async () => {
  const tag = process.env["CONCORD_E2E_NEXT"]?.split(":").at(-1);
  const before = await cluster.incarnations();
  return underLoad(cluster, async (load) => {
    await cluster.patch({ updateStrategy: { type: "Supervised" }, image: { tag } });
    await cluster.conditionBecomes("UpdatePending", "True", "Supervised");
    expect(await cluster.restartedSince(before)).toHaveLength(2);
    await load.writes(500);
    // The new version leads while the old one still follows.
    await cluster.order("to-the-new-version", { transferLeader: {} });
    await load.writes(500);
    await cluster.conditionBecomes("UpdatePending", "False", "NothingPending");
    await cluster.patch({ updateStrategy: null, image: null });
    await cluster.waitReady();
  });
});

scenario("a maintenance window defers a rollout", { level: "full" }, async () => {
  const before = await cluster.incarnations();
  const inHalfAYear = new Date(Date.now() + 180 * 86_400_000);
  const schedule = `0 0 ${inHalfAYear.getUTCDate()} ${inHalfAYear.getUTCMonth() + 1} *`;
  const closed = { maintenanceWindows: [{ schedule, durationSeconds: 3600 }], updateStrategy: { type: "Rolling" } };
  await cluster.patch({ ...closed, ...annotated("window") });
  await cluster.conditionBecomes("UpdatePending", "True", "OutsideMaintenanceWindow");
  expect(await cluster.restartedSince(before)).toEqual([]);
  await cluster.patch({ maintenanceWindows: [{ schedule: "* * * * *", durationSeconds: 3600 }] });
  await pollFor("all to restart", 240_000, async () => (await cluster.restartedSince(before)).length === 3);
  await cluster.waitReady();
  return undefined;
});

scenario("a cluster keeps its id through hibernation", {}, async () => {
  const before = await cluster.status();
  const figures = await underLoad(cluster, async (load) => {
    await load.writes(200);
    await scale(0);
    await cluster.waitReady();
    expect(await cluster.pods()).toEqual([]);
    await scale(3);
    await cluster.waitReady();
  });
  const after = await cluster.status();
  expect(after.clusterID).toBe(before.clusterID);
  expect(after.members?.map(({ id }) => id)).toEqual(before.members?.map(({ id }) => id));
  return figures;
});

scenario("operations transfer leadership, restart and replace members, compact, and compare data", {}, async () => {
  const leader = await cluster.leaderPod();
  const replaced = (await cluster.follower()).name;
  return underLoad(cluster, async () => {
    await cluster.order("transfer", { transferLeader: {} });
    expect(await cluster.leaderPod()).not.toBe(leader);
    await cluster.order("replace", { replaceMember: { name: replaced } });
    expect((await cluster.status()).members?.map(({ name }) => name)).not.toContain(replaced);
    await cluster.order("restart", { rollingRestart: {} });
    await cluster.order("compact", { compact: {} });
    expect(await cluster.order("compare", { checkConsistency: {} })).toContain("3 members have the same data");
  });
});

for (const replicas of [3, 1]) {
  const who = replicas === 1 ? "a single member" : "three members on three nodes";
  scenario(`another storage class replaces ${who} without a failed write`, { needs: "sizedVolumes" }, async () => {
    const storageClassName = process.env["CONCORD_E2E_SIZED_CLASS"];
    const moved = stage.cluster(`moved-${replicas}`);
    await moved.create({ replicas, storage: { size: "256Mi" }, scheduling: { antiAffinity: "Required" } });
    await moved.waitReady();
    const { clusterID } = await moved.status();
    const figures = await underLoad(moved, async () => {
      await moved.patch({ storage: { storageClassName: "fats" } });
      const { message } = await moved.conditionBecomes("Ready", "False", "ProvisioningFailed", 30_000);
      expect(message).toContain('"fats" not found');
      await moved.patch({ storage: { storageClassName, size: "320Mi" } });
      await moved.waitReady(420_000);
    });
    const claims = await list(stage.namespace, "persistentvolumeclaims", `concord.io/cluster=${moved.name}`);
    const spec = { storageClassName, resources: { requests: { storage: "320Mi" } } };
    expect(claims).toMatchObject(Array.from({ length: replicas }, () => ({ spec })));
    expect((await moved.status()).clusterID).toBe(clusterID);
    expect(figures.failed).toBe(0);
    await kubectl("-n", stage.namespace, "delete", "concordcluster", moved.name);
    return figures;
  });
}
