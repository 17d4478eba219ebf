import { spawnSync } from "node:child_process";
import { readFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { strFromU8, unzipSync } from "fflate";
import { load, loadAll } from "js-yaml";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { collectReport, type Report } from "../../operator/report/collect.ts";
import { Connection } from "../../operator/runtime/connection.ts";
import { RestClient } from "../../operator/runtime/rest-client.ts";
import { Child } from "../support/child.ts";
import { FakeCluster } from "../support/fake-apiserver/index.ts";
import { temporaryFolder } from "../support/folder.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));

describe("concord report", () => {
  let fake: FakeCluster;
  let connection: Connection;

  beforeAll(async () => {
    fake = await FakeCluster.open();
    connection = Connection.insecure(fake.server.url);
    const resources = ["concordclusters", "concordclusters/status", "concordbackups"];
    const kinds = ["ConcordCluster", "ConcordCluster", "ConcordBackup"];
    fake.server.texts.set("/version", '{"gitVersion":"v1.35.0"}');
    fake.server.texts.set(
      "/apis/concord.io/v1alpha1",
      JSON.stringify({ resources: resources.map((name, at) => ({ name, kind: kinds[at] })) }),
    );
    fake.startOperator();
    fake.createCluster("demo", { replicas: 1 });
    fake.createCluster("another", { replicas: 1 });
    await fake.until("Ready", () => fake.isReady("demo") && fake.isReady("another"));
  });

  afterEach(() => {
    fake.server.faults = () => undefined;
  });

  afterAll(async () => {
    connection.close();
    await fake.close();
  });

  const collect = (cluster = "demo"): Promise<Report> =>
    collectReport(new RestClient(connection, { queriesPerSecond: 2000, burst: 2000 }), {
      namespace: "default",
      cluster,
      logLines: 100,
    });
  const textOf = (report: Report, path: string): string | undefined =>
    report.files.find((file) => file.path === path)?.text;

  test("contains the cluster, its backups and its child objects, and nothing from other clusters", async () => {
    const clusterRef = { name: "demo" };
    const destination = { s3: { bucket: "b", credentialsSecretRef: { name: "keys" } } };
    fake.createCustom("ConcordBackup", "nightly", { spec: { clusterRef, destination } });
    fake.create("/secrets", "keys", { type: "Opaque", data: { AWS_SECRET_ACCESS_KEY: btoa("hidden") } });
    await fake.until("its Job", () => fake.get("batch/jobs", "nightly") !== undefined);
    const log = "/api/v1/namespaces/default/pods/demo-m1-0/log?container=concord&tailLines=100";
    fake.server.texts.set(log, "Listening\npassword=abc\n");
    fake.server.texts.set("/api/v1/namespaces/default/pods/demo-m1-0:9568/proxy/metrics", "concord_up 1\n");
    const report = await collect();
    const names = (path: string) =>
      (loadAll(textOf(report, path) ?? "") as { name?: string; metadata?: { name: string } }[])
        .map(({ name, metadata }) => name ?? metadata?.name)
        .toSorted();
    expect(names("objects/concordclusters.yaml")).toEqual(["demo"]);
    expect(names("objects/concordbackups.yaml")).toEqual(["nightly"]);
    expect(names("objects/jobs.yaml")).toEqual(["nightly"]);
    expect(names("objects/services.yaml")).toEqual(["demo", "demo-any", "demo-peers"]);
    expect(names("objects/pods.yaml")).toEqual(["demo-m1-0"]);
    expect(names("secrets.yaml")).toEqual(
      ["demo-admin-tls", "demo-client-ca", "demo-client-tls", "demo-m1-tls", "demo-peer-ca", "keys"].toSorted(),
    );
    expect(textOf(report, "pods/demo-m1-0/concord.log")).toBe("Listening\npassword=<redacted>\n");
    expect(textOf(report, "pods/demo-m1-0/metrics.txt")).toBe("concord_up 1\n");
    expect(textOf(report, "events.txt")).toContain("ConcordCluster/demo");
    expect(report.failures).toEqual([expect.stringMatching(/^pods\/demo-m1-0\/readyz.txt: /)]);
  });

  test("includes certificate expiry dates, but no Secret values", async () => {
    const report = await collect();
    const all = report.files.map(({ text }) => text).join("\n");
    const values = fake.server.storage
      .list("/secrets")
      .flatMap(({ data }) => Object.values(data as Record<string, string>));
    expect(values.length).toBeGreaterThan(10);
    for (const value of values) {
      expect(all).not.toContain(value);
      expect(all).not.toContain(atob(value));
    }
    expect(all).not.toContain("PRIVATE KEY");
    const [admin] = loadAll(textOf(report, "secrets.yaml") ?? "") as { certificates: { notAfter: string }[] }[];
    expect(new Date(admin?.certificates[0]?.notAfter ?? 0).getTime()).toBeGreaterThan(Date.now());
  });

  test("lists each item that could not be collected", async () => {
    for (const part of ["secrets", "nodes", "events", "pods", "concordbackups", "/apis/concord.io/v1alpha1"]) {
      fake.server.faults = ({ path }) => (path.endsWith(part) ? { type: "answer", status: 403 } : undefined);
      const report = await collect();
      expect(report.failures.join("\n"), part).toContain("fault of the test");
      expect(report.files.length, part).toBeGreaterThan(3);
    }
  });

  test("fails for an unknown name, and for an API server that does not respond", async () => {
    await expect(collect("dmeo")).rejects.toMatchObject({ code: "CONCORD_NOT_FOUND" });
    fake.server.faults = () => ({ type: "reset", when: "before" });
    await expect(collect()).rejects.toMatchObject({ code: "CONCORD_UNREACHABLE" });
  });

  test("writes an archive that only its owner can read, and prints the path", async () => {
    const directory = temporaryFolder();
    const kubeconfig = join(directory, "config");
    const cluster = { server: fake.server.url, "insecure-skip-tls-verify": true };
    const context = { cluster: "fake", user: "u" };
    writeFileSync(
      kubeconfig,
      JSON.stringify({
        clusters: [{ name: "fake", cluster }],
        users: [{ name: "u", user: {} }],
        contexts: [{ name: "c", context }],
      }),
    );
    const output = join(directory, "report.zip");
    const choice = ["report", "demo", "--kubeconfig", kubeconfig, "-o", output, "--context"];
    expect(await Child.concord([...choice, "d"]).exited).toMatchObject({
      status: 64,
      err: 'Failed: Cannot use the kubeconfig: The kubeconfig has no context "d" (CONCORD_USAGE)\n',
    });
    const { status, out, err } = await Child.concord([...choice, "c"]).exited;
    expect([status, out]).toEqual([0, `${output}\n`]);
    expect(err).toContain("index.txt lists them");
    expect(statSync(output).mode & 0o777).toBe(0o600);
    const files = unzipSync(readFileSync(output));
    const text = (name: string): string => strFromU8(files[name] ?? new Uint8Array(0));
    expect(text("index.txt")).toContain("Report for ConcordCluster default/demo");
    expect(load(text("kubernetes-version.json"))).toEqual({ gitVersion: "v1.35.0" });
  });
});

const hasKubectl = spawnSync("kubectl", ["version", "--client"]).status === 0;

test.skipIf(!hasKubectl)("kubectl finds the executable as a plugin", async () => {
  const { bin } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as { bin: Record<string, string> };
  const directory = temporaryFolder();
  for (const [name, path] of Object.entries(bin)) symlinkSync(join(ROOT, path), join(directory, name));
  const env = { ...process.env, PATH: `${directory}:${process.env["PATH"] ?? ""}` };
  const stdout = await new Child("kubectl", ["concord", "report", "--help"], { env }).output();
  expect(stdout).toContain("Usage: concord report");
});
