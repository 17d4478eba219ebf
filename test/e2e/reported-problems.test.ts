import { expect } from "vitest";
import type { TestCluster } from "./support/cluster.ts";
import { CommandPod } from "./support/command-pod.ts";
import { apply, kubectl, list, pollFor } from "./support/kubectl.ts";
import { inject, numberOf } from "./support/faults.ts";
import { OPERATOR_NAMESPACE } from "./support/operator.ts";
import { type Figures, scenario, Stage, underLoad } from "./support/scenario.ts";

/** These scenarios check what the status reports about a problem, and how soon. */
const stage = new Stage("concord-e2e-problems");
const REPORTED_MS_MAX = 30_000;

/** Waits until `kubectl get` shows the cause. */
async function reported(cluster: TestCluster, cause: RegExp, sinceMs: number, timeoutMs = 90_000): Promise<Figures> {
  let last = "";
  const message = await pollFor(`the status to say ${String(cause)}`, timeoutMs, async () => {
    const ready = await cluster.condition("Ready");
    last = `${ready?.status ?? ""} ${ready?.reason ?? ""}: ${ready?.message ?? ""}`;
    return ready?.status !== "True" && cause.test(last) ? last : undefined;
  }).catch((error: unknown) => {
    throw new Error(`It says: ${last}`, { cause: error });
  });
  return { reported: message, reportedAfterMs: Date.now() - sinceMs };
}

/** Each spec has one common mistake. */
const MISTAKES: readonly (readonly [name: string, spec: object, cause: RegExp])[] = [
  ["a storage class that does not exist", { storage: { storageClassName: "fats" } }, /m1: \w+: .*"fats" not found/],
  [
    "an image that does not exist",
    { image: { tag: "9.9.9", pullPolicy: "Never" } },
    /m1: ErrImageNeverPull: .*:9\.9\.9/,
  ],
  ["a registry that does not respond", { image: { tag: "9.9.9" } }, /m1: (Pulling|ImagePullBackOff): .*:9\.9\.9/],
  [
    "a flag that does not exist",
    { config: { extra: [{ name: "max-key-size", value: 5 }] } },
    /m1: CrashLoopBackOff: .*max-key-size/,
  ],
  [
    "a node selector that matches no node",
    { scheduling: { nodeSelector: { disk: "none" } } },
    /Unschedulable: .*m1: .*nodes are available/,
  ],
  [
    "too little memory",
    { resources: { requests: { memory: "24Mi" }, limits: { memory: "24Mi" } } },
    /m1: (OOMKilled|CrashLoopBackOff|CreateContainerError|RunContainerError|StartError)/,
  ],
];

for (const [at, [name, spec, cause]] of MISTAKES.entries()) {
  scenario(`the status reports ${name}`, {}, async () => {
    const cluster = stage.cluster(`mistake-${at}`);
    const sinceMs = Date.now();
    await cluster.create({ replicas: 1, ...spec });
    const figures = await reported(cluster, cause, sinceMs);
    expect(figures.reportedAfterMs).toBeLessThan(REPORTED_MS_MAX);
    expect(figures.reported, "the next step names a field").toMatch(/ spec\.\w+/);
    await kubectl("-n", stage.namespace, "delete", "concordcluster", cluster.name);
    return figures;
  });
}

scenario("the status reports a quota that forbids the pods", {}, async () => {
  const quota = { apiVersion: "v1", kind: "ResourceQuota", metadata: { name: "none", namespace: stage.namespace } };
  await apply({ ...quota, spec: { hard: { "count/pods": "0" } } });
  const cluster = stage.cluster("quota");
  const sinceMs = Date.now();
  await cluster.create({ replicas: 1 });
  const figures = await reported(cluster, /m1: FailedCreate: .*exceeded quota/, sinceMs);
  await kubectl("-n", stage.namespace, "delete", "resourcequota", "none");
  await cluster.waitReady();
  await kubectl("-n", stage.namespace, "delete", "concordcluster", cluster.name);
  return figures;
});

scenario("the status reports a full store, which recovers when its quota is raised", {}, async () => {
  const cluster = stage.cluster("full");
  await cluster.create({ replicas: 1, config: { quotaBackendBytes: 16_777_216 } });
  await cluster.waitReady();
  const commands = await CommandPod.start(stage.namespace, cluster.name, stage.image);
  const fill = `for i in $(seq 30); do head -c 1000000 /dev/urandom >/tmp/v; concord put v/$i --file /tmp/v || exit 1; done`;
  await expect(commands.shell(fill)).rejects.toThrow("CONCORD_NO_SPACE");
  const figures = await reported(cluster, /NoSpace: Writes are rejected: .*quotaBackendBytes/, Date.now());
  await cluster.patch({ config: { quotaBackendBytes: 67_108_864 } });
  await cluster.waitReady();
  await pollFor("writes again", 30_000, async () => (await commands.run("put", "a", "b")) !== "");
  await kubectl("-n", stage.namespace, "delete", "concordcluster", cluster.name);
  return figures;
});

scenario("an affinity that needs five nodes is reported and can be corrected", {}, async () => {
  const cluster = stage.cluster("five");
  await cluster.create({ replicas: 3, scheduling: { antiAffinity: "Required" } });
  await cluster.waitReady();
  const sinceMs = Date.now();
  await cluster.patch({ replicas: 5 });
  const figures = await reported(cluster, /Unschedulable: .*m[45]: /, sinceMs);
  await cluster.patch({ scheduling: { antiAffinity: "Preferred" } });
  await cluster.waitReady(300_000);
  expect((await cluster.status()).members).toHaveLength(5);
  await kubectl("-n", stage.namespace, "delete", "concordcluster", cluster.name);
  return figures;
});

scenario("the status reports how many zones may fail", { level: "full", needs: "faults" }, async () => {
  const label = "topology.kubernetes.io/zone";
  const cluster = stage.cluster("zones");
  await cluster.create({ replicas: 3, scheduling: { antiAffinity: "Required" } });
  await cluster.waitReady();
  const nodes = (await cluster.pods()).map(({ spec }) => spec.nodeName ?? "");
  const tolerates = async (zones: readonly string[], count: number): Promise<void> => {
    for (const [at, node] of nodes.entries())
      await kubectl("label", "--overwrite", "node", node, `${label}=${zones[at]}`);
    await pollFor(
      `a tolerance of ${count}`,
      90_000,
      async () => (await cluster.status()).quorum?.zoneFaultTolerance === count,
    );
  };
  try {
    await tolerates(["a", "b", "c"], 1);
    const sinceMs = Date.now();
    await tolerates(["a", "b", "a"], 0);
    const message = (await cluster.condition("Degraded"))?.message ?? "";
    expect(message).toContain("if zone a fails");
    return { reported: message, reportedAfterMs: Date.now() - sinceMs };
  } finally {
    await kubectl("label", "node", ...nodes, `${label}-`);
    await kubectl("-n", stage.namespace, "delete", "concordcluster", cluster.name);
  }
});

const nodeOf = async (namespace: string, selector: string): Promise<string> => {
  const [pod] = await list(namespace, "pods", selector);
  return (pod?.spec as { nodeName?: string } | undefined)?.nodeName ?? "";
};

scenario(
  "the status reports a member whose node died together with the operator",
  { level: "full", needs: "faults" },
  async () => {
    const cluster = stage.cluster("seen");
    await cluster.create({ replicas: 3 });
    await cluster.waitReady();
    const node = await nodeOf(OPERATOR_NAMESPACE, "app.kubernetes.io/name=concord-operator");
    const sinceMs = Date.now();
    await inject("node", "crash", numberOf(node));
    try {
      return await reported(cluster, /NodeNotReady: .*is not responding/, sinceMs, 180_000);
    } finally {
      await inject("node", "start", numberOf(node));
      await cluster.waitReady(300_000);
      await kubectl("-n", stage.namespace, "delete", "concordcluster", cluster.name);
    }
  },
);

scenario(
  "a member on a permanently lost node is replaced, and a new node gets a member",
  { level: "full", needs: "faults" },
  async () => {
    const cluster = stage.cluster("lost");
    await cluster.create({ replicas: 3, recovery: { memberReplacement: { unreachableSeconds: 60 } } });
    await cluster.waitReady();
    const operator = await nodeOf(OPERATOR_NAMESPACE, "app.kubernetes.io/name=concord-operator");
    const nodes = (await list("default", "nodes")).map(({ metadata }) => metadata.name);
    const node = nodes.find((name) => name !== operator) ?? "";
    await kubectl("cordon", node);
    let figures: Figures = {};
    let added = "";
    try {
      const load = await underLoad(cluster, async (writes) => {
        const sinceMs = Date.now();
        await inject("node", "crash", numberOf(node));
        figures = await reported(cluster, new RegExp(`NodeNotReady: .*node ${node} is not responding`), sinceMs);
        await cluster.waitReady(300_000);
        const shared = await cluster.condition("Degraded");
        expect(shared).toMatchObject({ status: "True", reason: "SharedNode" });
        await inject("node", "add");
        added =
          (await list("default", "nodes")).map(({ metadata }) => metadata.name).find((name) => !nodes.includes(name)) ??
          "";
        await pollFor("the members to be apart again", 300_000, async () => {
          const { members = [] } = await cluster.status();
          const voters = members.filter(({ role, state }) => role !== "None" && state === "Ready");
          const pods = (await cluster.pods()).filter((pod) =>
            voters.some(({ name }) => `${name}-0` === pod.metadata.name),
          );
          return voters.length === 3 && new Set(pods.map(({ spec }) => spec.nodeName)).size === 3;
        });
        figures = { ...figures, tookMs: Date.now() - sinceMs };
        await writes.writes(100);
      });
      await pollFor(
        "the status to say so",
        120_000,
        async () => (await cluster.condition("Degraded"))?.status === "False",
      );
      return { ...load, ...figures };
    } finally {
      await inject("node", "start", numberOf(node));
      await kubectl("uncordon", node);
      await kubectl("-n", stage.namespace, "delete", "concordcluster", cluster.name);
      // The other scenarios expect three nodes.
      if (added !== "") {
        await inject("node", "crash", numberOf(added));
        await kubectl("delete", "node", added);
      }
    }
  },
);

scenario("the storage class can be corrected before bootstrap", {}, async () => {
  const cluster = stage.cluster("typo");
  await cluster.create({ replicas: 1, storage: { storageClassName: "fats" } });
  await reported(cluster, /"fats" not found/, Date.now());
  const [right] = await list("default", "storageclasses");
  await cluster.patch({ storage: { storageClassName: right?.metadata.name } });
  await cluster.waitReady();
  await kubectl("-n", stage.namespace, "delete", "concordcluster", cluster.name);
  return undefined;
});

scenario("a namespace's admin can see and change only its own clusters", {}, async () => {
  const binding = { apiVersion: "rbac.authorization.k8s.io/v1", kind: "RoleBinding" };
  const who = { apiGroup: "rbac.authorization.k8s.io", kind: "User", name: "ada" };
  await apply({
    ...binding,
    metadata: { name: "ada", namespace: stage.namespace },
    subjects: [who],
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "admin" },
  });
  const can = async (verb: string, namespace: string): Promise<string> =>
    kubectl("-n", namespace, "auth", "can-i", verb, "concordclusters.concord.io", "--as=ada").then(
      (response) => response.trim(),
      (error: unknown) => (String(error).includes("no\n") ? "no" : String(error)),
    );
  await pollFor("the roles to be taken up", 30_000, async () => (await can("get", stage.namespace)) === "yes");
  expect(await can("create", stage.namespace)).toBe("yes");
  expect(await can("get", "default")).toBe("no");
  return undefined;
});

scenario("concord status works with a client certificate, and with options before the command", {}, async () => {
  const cluster = stage.cluster("asked");
  await cluster.create({ replicas: 1 });
  await cluster.waitReady();
  const commands = await CommandPod.start(stage.namespace, cluster.name, stage.image);
  // The command exits with 1 if the cluster is degraded, which a busy machine can cause.
  expect(await commands.shell("concord status || [ $? = 1 ]")).toContain("asked-m1");
  expect(await commands.run("members", "list")).toContain("asked-m1");
  await commands.run("--endpoints=https://asked:2379", "put", "a", "b");
  expect((await commands.run("get", "a")).trim()).toBe("b");
  await kubectl("-n", stage.namespace, "delete", "concordcluster", cluster.name);
  return undefined;
});
