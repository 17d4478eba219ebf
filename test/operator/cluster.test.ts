import { X509Certificate } from "node:crypto";
import { beforeEach, describe, expect, test } from "vitest";
import { FakeCluster, type RunningOperator } from "../support/fake-apiserver/index.ts";
import { Rejection } from "../support/fake-apiserver/storage.ts";
import { until } from "../support/wait.ts";

describe("the operator managing a cluster", () => {
  let fake: FakeCluster;

  beforeEach(async () => {
    fake = await FakeCluster.open();
    return () => fake.close();
  });

  async function ready(spec = {}): Promise<void> {
    fake.createCluster("demo", spec);
    await fake.ready();
  }

  /** Returns the UID of each pod by name. */
  const pods = () =>
    Object.fromEntries(fake.server.storage.list("/pods").map(({ metadata }) => [metadata.name, metadata.uid]));
  const claims = () => fake.server.storage.list("/persistentvolumeclaims").map(({ metadata }) => metadata.name);
  const reported = () => JSON.stringify(fake.status("demo"));
  const events = () => fake.server.storage.list("/events").map((event) => event["reason"]);

  /** Waits until the operator is idle, and has written nothing but Events since it was last idle. */
  async function quiet({ operator }: RunningOperator): Promise<void> {
    const work = /^workqueue_(?:depth|unfinished_work_seconds)\S* (?!0$)/m;
    const writes = () => fake.server.storage.writes.filter((write) => !write.includes(" /events ")).length;
    let before = -1;
    const isQuiet = async (): Promise<boolean> => {
      if (work.test(await operator.metrics.registry.metrics())) return false;
      const same = writes() === before;
      before = writes();
      return same;
    };
    await until(isQuiet, { timeoutMs: 180_000, intervalMs: 25 });
  }

  test("creates three members, bootstraps them once, and keeps their volumes when the cluster is deleted", async () => {
    const running = fake.startOperator();
    await ready();
    expect(fake.members.clusters).toHaveLength(1);
    expect(fake.members.clusters[0]?.members.map(({ name, learner }) => [name, learner])).toEqual([
      ["demo-m1", false],
      ["demo-m2", false],
      ["demo-m3", false],
    ]);
    expect(fake.members.changes).toHaveLength(5);

    const before = claims();
    fake.delete("concord.io/concordclusters", "demo");
    await fake.until("all pods gone", () => Object.keys(pods()).length === 0);
    await quiet(running);
    expect(fake.server.storage.list("apps/statefulsets")).toEqual([]);
    expect(claims()).toEqual(before);
  });

  test("works only in the configured namespaces", async () => {
    fake.startOperator({ namespaces: ["default"] });
    fake.createCluster("other", { replicas: 1 }, "elsewhere");
    await ready({ replicas: 1 });
    expect(fake.server.storage.list("apps/statefulsets", "elsewhere")).toEqual([]);
    expect(fake.server.requests.every(({ path }) => path.includes("/namespaces/default/"))).toBe(true);
  });

  test("restarts followers first in a rollout, and transfers leadership once", async () => {
    fake.startOperator();
    await ready();
    const before = pods();
    const leader = fake.members.leaderName;
    const stream: string[] = [];
    fake.server.storage.onEvent(({ type, resource, object }) => {
      if (type === "DELETED" && resource === "/pods") stream.push(object.metadata.name);
    });
    fake.patchCluster("demo", { metadata: { annotations: { "concord.io/restarted-at": "now" } } });
    await fake.until("all pods to be new", () => Object.entries(pods()).every(([name, uid]) => before[name] !== uid));
    await fake.ready();
    expect(stream).toHaveLength(3);
    expect(stream.at(-1)).toBe(`${leader ?? ""}-0`);
    expect(fake.members.clusters[0]?.leaderChanges).toBe(1);
  });

  test("replaces a member whose volume was wiped, and never bootstraps a second cluster", async () => {
    fake.startOperator();
    await ready();
    const [victim] = fake.server.storage
      .list("/pods")
      .filter(({ metadata }) => metadata.name !== `${fake.members.leaderName ?? ""}-0`);
    const name = victim?.metadata.name ?? "";
    const claim = fake.server.storage
      .list("/persistentvolumeclaims")
      .find((each) => each.metadata.name.endsWith(name.slice("demo".length, -2)));
    // The old pod must release its node before the new pod is scheduled.
    const together: string[] = [];
    fake.server.storage.onEvent(({ type, resource, object }) => {
      if (type === "ADDED" && resource === "apps/statefulsets" && fake.get("/pods", name) !== undefined)
        together.push(object.metadata.name);
    });
    fake.members.wipeVolume(claim?.metadata.uid ?? "");
    await fake.kubelet.restartContainer("default", name);
    const member = name.slice(0, -2);
    const cluster = fake.members.clusters[0];
    await fake.until(
      "another member",
      () => cluster?.members.every((each) => each.name !== member) === true && cluster.members.length === 3,
    );
    await fake.ready();
    expect(together).toEqual([]);
    expect(fake.members.clusters).toHaveLength(1);
    expect(fake.members.changes.filter((change) => change.startsWith("grant"))).toHaveLength(1);
  });

  test("repairs objects that others delete or edit, and preserves their additions", async () => {
    fake.startOperator();
    await ready({ replicas: 1 });
    const service = { resource: "/services", namespace: "default", name: "demo" };
    const before = fake.server.storage.get(service);
    fake.server.storage.patch(service, { metadata: { annotations: { theirs: "1" } } });
    fake.server.storage.patch(service, { spec: { type: "NodePort" } });
    await fake.until(
      "the type to be back",
      () => JSON.stringify(fake.server.storage.get(service)?.["spec"]) === JSON.stringify(before?.["spec"]),
    );
    expect(fake.server.storage.get(service)?.metadata["annotations"]).toMatchObject({ theirs: "1" });
    fake.server.storage.delete({ ...service, name: "demo-any" });
    await fake.until("the Service to be back", () => fake.get("/services", "demo-any") !== undefined);
  });

  test("reports a controller that keeps overwriting a field, and does not fight it", async () => {
    const WINDOW_MS = 1200;
    fake.startOperator({ conflictWindowMs: WINDOW_MS });
    await ready();
    const set = { resource: "apps/statefulsets", namespace: "default", name: "demo-m1" };
    const replicas = () => (fake.server.storage.get(set)?.["spec"] as { replicas: number }).replicas;
    let scaled = 0;
    const scale = () => {
      if (replicas() !== 1) return;
      scaled += 1;
      fake.server.storage.scale(set, 2, "kube-controller-manager");
    };
    // This autoscaler reacts immediately, unlike real ones.
    const unsubscribe = fake.server.storage.onEvent(({ object }) => {
      if (object.metadata.name === set.name) setImmediate(scale);
    });
    scale();
    await fake.until("the conflict to be reported", () => fake.condition("demo", "Stalled")?.status === "True");
    expect(reported()).toContain("StatefulSet demo-m1: kube-controller-manager keeps overwriting");
    expect(fake.condition("demo", "Available")?.status).toBe("True");
    const [before, startedAt] = [scaled, performance.now()];
    await fake.until("two more rounds", () => scaled >= before + 2);
    expect(performance.now() - startedAt).toBeGreaterThan(WINDOW_MS / 6);
    unsubscribe();
    await fake.until("peace", () => fake.isReady("demo") && replicas() === 1);
  });

  test("does not adopt an object that it does not own", async () => {
    fake.create("/services", "demo", { apiVersion: "v1", kind: "Service", spec: { theirs: true } });
    fake.startOperator();
    fake.createCluster("demo");
    await fake.until("an event that reports it", () => events().length > 0);
    expect(fake.get("/services", "demo")?.["spec"]).toEqual({ theirs: true });
    expect(fake.isReady("demo")).toBe(false);
  });

  test("writes nothing in the steady state, even after a restart", async () => {
    const first = fake.startOperator();
    await ready();
    await quiet(first);
    await first.stop();
    const before = fake.server.storage.version;
    const seen = fake.server.requests.length;
    const running = fake.startOperator();
    // The second operator applies every object once, without changing any.
    await fake.until("the last object to be applied", () =>
      fake.server.requests
        .slice(seen)
        .some(({ method, path }) => method === "PATCH" && path.includes("poddisruptionbudgets")),
    );
    await quiet(running);
    const settled = fake.server.requests.length;
    fake.kubelet.kick();
    await fake.until("silence", () => fake.server.requests.slice(settled).every(({ write }) => !write));
    expect(fake.server.storage.version).toBe(before);
  });

  test("reports an object that the API server rejects, and continues with the others", async () => {
    fake.startOperator();
    await ready({ replicas: 1 });
    const [existing = ""] = claims();
    const { storage } = fake.server;
    const apply = storage.apply.bind(storage);
    storage.apply = (address, object, ...rest) => {
      if (address.name === existing && JSON.stringify(object["spec"]).includes("2Gi"))
        throw new Rejection(422, "Invalid", "fault of the test");
      return apply(address, object, ...rest);
    };
    fake.patchCluster("demo", { spec: { replicas: 3, storage: { size: "2Gi" } } });
    await fake.until("the rejection to be reported", () => fake.condition("demo", "Stalled")?.status === "True");
    await fake.until("three members", () => fake.members.clusters[0]?.members.length === 3);
    expect(reported()).toContain(`PersistentVolumeClaim ${existing}: fault of the test`);
    fake.patchCluster("demo", { spec: { storage: { size: "1Gi" } } });
    await fake.ready();
  });

  test("recovers once a typo in the storage class is corrected", async () => {
    const names = ["demo-m1-0", "demo-m2-0", "demo-m3-0"];
    for (const name of names) fake.kubelet.broken.set(name, "Unschedulable");
    fake.startOperator();
    fake.createCluster("demo", { storage: { storageClassName: "fsat", size: "1000Gi" } });
    await fake.until("its claims", () => claims().length === 3);
    fake.patchCluster("demo", { spec: { storage: { storageClassName: "fast", size: "10Gi" } } });
    const specs = () => fake.server.storage.list("/persistentvolumeclaims").map(({ spec }) => spec);
    const expected = { storageClassName: "fast", resources: { requests: { storage: "10Gi" } } };
    await fake.until("others", () => specs().length === 3 && !JSON.stringify(specs()).includes("fsat"));
    for (const spec of specs()) expect(spec).toMatchObject(expected);
    fake.kubelet.broken.clear();
    fake.kubelet.kick();
    await fake.ready();
    expect(fake.members.clusters).toHaveLength(1);
  });

  test("reports a misspelled field in podTemplate, and keeps the members' working configuration", async () => {
    fake.startOperator();
    await ready({ replicas: 1 });
    const before = pods();
    const expectedMessage = ".spec.template.spec.nodeSelectr: field not declared in schema";
    const message = `failed to create typed patch object (default/demo-m1; apps/v1, Kind=StatefulSet): ${expectedMessage}`;
    fake.server.faults = ({ method, path }) =>
      method === "PATCH" && path.includes("/statefulsets/") ? { type: "answer", status: 500, message } : undefined;
    fake.patchCluster("demo", { spec: { podTemplate: { spec: { nodeSelectr: { disk: "fast" } } } } });
    await fake.until("the rejection to be reported", () => fake.condition("demo", "Stalled")?.status === "True");
    expect(reported()).toContain(expectedMessage);
    expect(pods()).toEqual(before);
  });

  test("reports a CRD that lacks a field of its status, and continues once that is applied", async () => {
    const message = "failed to create typed patch object: .status.limitsQuota: field not declared in schema";
    fake.server.faults = ({ path }, body) =>
      path.includes("/status") && body.includes("limitsQuota") ? { type: "answer", status: 500, message } : undefined;
    const running = fake.startOperator();
    fake.createCluster("demo", { replicas: 1 });
    await fake.until("the CRD to be reported", () => fake.condition("demo", "Stalled")?.status === "True");
    expect(fake.condition("demo", "Healthy")).toMatchObject({ status: "False", reason: "DefinitionOutdated" });
    expect(reported()).toContain("kubectl apply --server-side -f crds");
    await quiet(running);
    expect(await running.operator.metrics.registry.metrics()).toMatch(/condition="Stalled"\} 1$/m);
    expect(claims()).toEqual([]);

    fake.server.faults = () => undefined;
    fake.patchCluster("demo", { spec: { config: { logLevel: "debug" } } });
    await fake.ready();
    expect(reported()).not.toContain("DefinitionOutdated");
    expect(fake.status("demo")).toMatchObject({ limitsQuota: true });
  });

  test("copies the reason why a volume is not mounted from an Event to the status", async () => {
    fake.kubelet.broken.set("demo-m1-0", "ContainerCreating");
    fake.startOperator();
    fake.createCluster("demo", { replicas: 1 });
    await fake.until("the pod", () => fake.get("/pods", "demo-m1-0") !== undefined);
    const uid = fake.get("/pods", "demo-m1-0")?.metadata.uid ?? "";
    const event = { reason: "FailedMount", message: "no such device", type: "Warning", involvedObject: { uid } };
    fake.create("/events", "mount", event);
    await fake.until("the status to say it", () => reported().includes("demo-m1: FailedMount: no such device"));
    fake.kubelet.broken.clear();
    fake.kubelet.kick();
    await fake.ready();
    expect(reported()).not.toContain("FailedMount");
  });

  test("leaves a paused cluster alone", async () => {
    const running = fake.startOperator();
    await ready({ replicas: 1 });
    fake.patchCluster("demo", { spec: { paused: true, replicas: 3 } });
    await quiet(running);
    expect(fake.server.storage.list("apps/statefulsets")).toHaveLength(1);
    fake.patchCluster("demo", { spec: { paused: false } });
    await fake.readyWith(3);
  });

  test("creates no disruption budget for a single member, because it would block draining the node", async () => {
    fake.startOperator();
    await ready();
    expect(fake.get("policy/poddisruptionbudgets", "demo")).toBeDefined();
    fake.patchCluster("demo", { spec: { replicas: 1 } });
    await fake.readyWith(1);
    await fake.until("no budget", () => fake.get("policy/poddisruptionbudgets", "demo") === undefined);
  });

  test("reissues certificates without a restart when names change or a Secret is lost", async () => {
    fake.startOperator({ secretAgeMsMax: 0 });
    await ready({ replicas: 1 });
    const before = pods();
    const server = () => fake.secretValue("demo-m1-tls", "server.crt");
    const authority = () => fake.secretValue("demo-client-ca", "tls.crt");
    const old = { server: server(), authority: authority() };
    fake.delete("/secrets", "demo-admin-tls");
    fake.patchCluster("demo", { spec: { tls: { client: { extraSubjectAltNames: ["kv.example.com"] } } } });
    const areReissued = () => server() !== old.server && fake.get("/secrets", "demo-admin-tls") !== undefined;
    await fake.until("new certificates", () => areReissued() && fake.isReady("demo"));
    expect(new X509Certificate(server()).subjectAltName).toContain("DNS:kv.example.com");
    expect(authority()).toBe(old.authority);
    expect(pods()).toEqual(before);
  });
});
