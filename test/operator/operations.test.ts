import { beforeEach, describe, expect, test } from "vitest";
import { createCa } from "../../common/certificates/pki.ts";
import { FakeCluster } from "../support/fake-apiserver/index.ts";

describe("operations on a cluster", () => {
  let fake: FakeCluster;

  beforeEach(async () => {
    fake = await FakeCluster.open();
    fake.startOperator();
    return () => fake.close();
  });

  async function start(replicas: number): Promise<void> {
    fake.createCluster("demo", { replicas });
    await fake.ready();
  }

  /** Creates a CA and its Secret, and returns its certificate. */
  async function provideCa(name: string): Promise<string> {
    const { certificate, privateKey } = await createCa({ commonName: name, days: 10 });
    const data = { "tls.crt": btoa(certificate), "tls.key": btoa(privateKey) };
    fake.create("/secrets", name, { apiVersion: "v1", kind: "Secret", data });
    return certificate;
  }

  const outcome = async (name: string, expected: string): Promise<void> => {
    await fake.until(`${name} to be ${expected}`, () => fake.outcomeOf(name) === expected);
  };
  const pods = () => fake.server.storage.list("/pods").map(({ metadata }) => metadata.uid);

  test("run one at a time, in order of creation", async () => {
    await start(3);
    const before = pods();
    fake.createOperation("a-move", { transferLeader: {} });
    fake.createOperation("b-compact", { compact: {} });
    fake.createOperation("c-check", { checkConsistency: {} });
    fake.createOperation("d-restart", { rollingRestart: {} });
    fake.createOperation("e-replace", { replaceMember: { name: "demo-m2" } });
    for (const name of ["a-move", "b-compact", "c-check", "d-restart", "e-replace"]) await outcome(name, "True Done");
    const changes = fake.members.changes.filter((change) => /^(transfer|compact|remove)/.test(change));
    expect(changes).toEqual(["transfer demo-m2", "compact 7", "transfer demo-m1", "remove demo-m2"]);
    expect(pods().filter((uid) => before.includes(uid))).toEqual([]);
    const [cluster] = fake.members.clusters;
    expect(cluster?.members.map(({ name }) => name).sort()).toEqual(["demo-m1", "demo-m3", "demo-m4"]);
    await fake.ready();
  });

  test("an in-place restore creates a new cluster from a backup at the same address", async () => {
    await start(3);
    const before = fake.status("demo") as { clusterID: string };
    const restore = { destination: { volume: { claimName: "nas" } }, path: "demo.before.snap.zst" };
    fake.createOperation("wrong", { restore: { ...restore, confirmClusterID: "00000000000000bb" } });
    await outcome("wrong", "False WrongClusterID");
    expect(fake.members.clusters).toHaveLength(1);
    fake.createOperation("right", { restore: { ...restore, confirmClusterID: before.clusterID } });
    await outcome("right", "True Done");
    await fake.ready();
    const [, after, ...others] = fake.members.clusters;
    expect(others).toEqual([]);
    expect(after?.members.map(({ name }) => name)).toEqual(["demo-m4", "demo-m5", "demo-m6"]);
    expect(fake.server.storage.list("/persistentvolumeclaims")).toHaveLength(6);
    expect(fake.server.storage.list("apps/statefulsets")).toHaveLength(3);
  });

  test("a CA rotation gives both CAs new keys without restarting a pod", async () => {
    await start(3);
    const before = pods();
    const ca = (name: string) => fake.get("/secrets", `demo-${name}-ca`)?.["data"] as Record<string, string>;
    const old = [ca("client")["tls.key"], ca("peer")["tls.key"]];
    fake.createOperation("rotate", { rotateCA: { overlapSeconds: 0 } });
    await outcome("rotate", "True Done");
    for (const name of ["client", "peer"]) {
      expect(old).not.toContain(ca(name)["tls.key"]);
      expect(ca(name)["ca.crt"]).toBe(ca(name)["tls.crt"]);
    }
    await fake.ready();
    expect(pods()).toEqual(before);
  });

  test("an external CA can take over, and so can its successor", async () => {
    await start(1);
    const before = pods();
    fake.patchCluster("demo", { spec: { tls: { client: { caSecretRef: { name: "corporate" } } } } });
    await fake.until(
      "the missing Secret to be reported",
      () => fake.condition("demo", "CertificatesReady")?.status === "False",
    );
    const given = await provideCa("corporate");
    await fake.until("it to be introduced", () => fake.secretValue("demo-client-ca", "next.crt") === given);
    await fake.until(
      "Ready",
      () => fake.isReady("demo") && fake.condition("demo", "CertificatesReady")?.status === "True",
    );
    expect(pods()).toEqual(before);
  });

  test("a CA is requested from a cert-manager issuer, and used once it is issued", async () => {
    fake.createCluster("issued", { replicas: 1, tls: { client: { issuerRef: { name: "company" } } } });
    const name = "issued-client-issued-ca";
    await fake.until("the Certificate", () => fake.get("cert-manager.io/certificates", name) !== undefined);
    expect(fake.get("/secrets", "issued-client-ca")).toBeUndefined();
    const certificate = await provideCa(name);
    await fake.ready("issued");
    expect(fake.secretValue("issued-client-ca", "tls.crt")).toBe(certificate);

    fake.patchCluster("issued", { spec: { storage: { retentionPolicy: { whenDeleted: "Delete" } } } });
    await fake.until("an owner", () => fake.get("/secrets", name)?.metadata["ownerReferences"] !== undefined);
    // The PVC gets its owner in a step of its own, during which the cluster stays Ready.
    const claims = () => fake.server.storage.list("/persistentvolumeclaims");
    await fake.until("the PVC's owner", () => claims().every(({ metadata }) => "ownerReferences" in metadata));
    fake.delete("concord.io/concordclusters", "issued");
    await fake.until("the issued CA to be deleted", () => fake.get("/secrets", name) === undefined);
  });

  test("an issuer without cert-manager is reported in the status, and the cluster keeps working", async () => {
    await start(1);
    fake.server.faults = ({ path }) =>
      path.startsWith("/apis/cert-manager.io/") ? { type: "answer", status: 404 } : undefined;
    fake.patchCluster("demo", { spec: { replicas: 2, tls: { client: { issuerRef: { name: "company" } } } } });
    const status = () => JSON.stringify(fake.status("demo"));
    const missing = "Secret demo-client-issued-ca not found: cert-manager is not installed";
    await fake.until("cert-manager to be named", () => status().includes(missing));
    await fake.until("two members", () => fake.members.clusters[0]?.members.length === 2);
    expect(fake.condition("demo", "CertificatesReady")?.status).toBe("False");
  });

  test("a cluster that rejects writes reports it, and accepts them again after disarmAlarms", async () => {
    await start(3);
    const [cluster] = fake.members.clusters;
    cluster?.alarms.push(cluster.leaderId);
    fake.patchCluster("demo", { spec: { progressDeadlineSeconds: 700 } });
    await fake.until("the alarm to be reported", () => fake.condition("demo", "Degraded")?.status === "True");
    fake.createOperation("disarm", { disarmAlarms: {} });
    await outcome("disarm", "True Done");
    expect(fake.members.changes).toContain("disarm");
    await fake.until("the alarm to clear", () => fake.condition("demo", "Degraded")?.status === "False");
  });

  test("are deleted automatically if configured", async () => {
    await start(1);
    fake.createOperation("short", { compact: {}, ttlSecondsAfterFinished: 0 });
    await fake.until(
      "the operation to be deleted",
      () => fake.get("concord.io/concordoperations", "short") === undefined,
    );
    expect(fake.members.changes).toContain("compact 7");
  });

  test("wait for their cluster, and report that they are waiting", async () => {
    fake.createOperation("early", { compact: {} }, "later");
    await outcome("early", "Unknown Pending");
    fake.createCluster("later", { replicas: 1 });
    await outcome("early", "True Done");
  });
});
