import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { loadAll } from "js-yaml";
import { beforeEach, describe, expect, test } from "vitest";
import { FakeCluster } from "../support/fake-apiserver/index.ts";
import type { JsonObject } from "../support/fake-apiserver/json.ts";

const EXAMPLE = new URL("../../operator/examples/other-namespace.yaml", import.meta.url);
const [CLUSTER, SECRET] = loadAll(readFileSync(EXAMPLE, "utf8")) as { metadata: JsonObject; spec: JsonObject }[];
const COPY = { resource: "/secrets", namespace: "shop", name: "demo-client-tls" };
const KEYS = ["ca.crt", "tls.crt", "tls.key"];

type Data = Readonly<Record<string, string>> | undefined;

describe("a copy of the client certificate in another namespace", () => {
  let fake: FakeCluster;

  beforeEach(async () => {
    fake = await FakeCluster.open();
    fake.startOperator({ secretAgeMsMax: 0 });
    return () => fake.close();
  });

  const createCluster = () => fake.createCluster("demo", { replicas: 1, ...CLUSTER?.spec }, "databases");
  const consent = (metadata: JsonObject = {}, rest: JsonObject = {}) =>
    fake.server.storage.create(COPY, { ...SECRET, metadata: { ...SECRET?.metadata, ...metadata }, ...rest }, "kubectl");
  const copy = () => fake.server.storage.get(COPY)?.["data"] as Data;
  const source = () => fake.get("/secrets", "demo-client-tls", "databases")?.["data"] as Data;
  const isCurrent = () => source() !== undefined && KEYS.every((key) => copy()?.[key] === source()?.[key]);
  const message = () => {
    const { status, message: text } = fake.condition("demo", "CertificatesReady", "databases") ?? {};
    return status === "False" ? (text ?? "") : "";
  };
  const statusContains = (text: string) => fake.until(`the status to say: ${text}`, () => message().includes(text));

  test("is populated, and follows a renewal, a new CA and a new cluster", async () => {
    consent({ labels: { theirs: "1" } }, { data: { theirs: "MQ==" } });
    createCluster();
    await fake.until("the copy to be populated", isCurrent);
    expect(fake.server.storage.get(COPY)?.metadata).toMatchObject({ labels: { theirs: "1" } });
    expect(copy()?.["theirs"]).toBe("MQ==");
    expect(message()).toBe("");

    const [first, ca] = [copy()?.["tls.crt"], copy()?.["ca.crt"]];
    fake.server.storage.delete({ ...COPY, namespace: "databases" });
    await fake.until("the renewed certificate", () => isCurrent() && copy()?.["tls.crt"] !== first);
    expect(copy()?.["ca.crt"]).toBe(ca);

    fake.createOperation("rotate", { rotateCA: { overlapSeconds: 0 } }, "demo", "databases");
    await fake.until("the new CA", () => fake.outcomeOf("rotate", "databases") === "True Done" && isCurrent());
    expect(copy()?.["ca.crt"]).not.toBe(ca);

    const former = copy()?.["ca.crt"];
    fake.delete("concord.io/concordclusters", "demo", "databases");
    await fake.until("the cluster to be gone", () => source() === undefined);
    expect(copy()?.["ca.crt"]).toBe(former);
    createCluster();
    await fake.until("the new cluster's certificate", () => isCurrent() && copy()?.["ca.crt"] !== former);
    const [certificate, issuer] = ["tls.crt", "ca.crt"].map(
      (key) => new X509Certificate(Buffer.from(copy()?.[key] ?? "", "base64")),
    );
    expect(certificate?.verify(issuer!.publicKey)).toBe(true);
  });

  test("is written only to a Secret that names the cluster, and nothing is created or deleted there [C120]", async () => {
    createCluster();
    await statusContains(
      "Secret shop/demo-client-tls with the annotation concord.io/client-of: databases/demo not found. Create it without data",
    );
    consent({ annotations: { "concord.io/client-of": "databases/other" } });
    await fake.ready("demo", "databases");
    await statusContains("with the annotation concord.io/client-of: databases/demo");
    expect(fake.server.storage.writes.filter((write) => write.includes(" shop/"))).toEqual([
      "ADDED /secrets shop/demo-client-tls",
    ]);
    fake.server.storage.patch(COPY, SECRET as unknown as JsonObject);
    await fake.until("the copy to be populated", isCurrent);
    await fake.until("the fault to clear", () => message() === "");
    // Reinstalling an application deletes and recreates its Secret.
    fake.server.storage.delete(COPY);
    fake.patchCluster("demo", { metadata: { annotations: { looked: "again" } } }, "databases");
    await statusContains(
      "Secret shop/demo-client-tls with the annotation concord.io/client-of: databases/demo not found",
    );
    consent();
    await fake.until("the new copy to be populated", isCurrent);
  });

  test("is reported with the API server's reason if the operator may not read or write it", async () => {
    fake.server.faults = ({ path }) =>
      path.startsWith("/api/v1/namespaces/shop/") ? { type: "answer", status: 403 } : undefined;
    consent({}, { immutable: true });
    createCluster();
    await statusContains(
      "Cannot read Secret shop/demo-client-tls: fault of the test. Create a Role in shop that allows the operator",
    );
    fake.server.faults = () => undefined;
    await statusContains("Cannot update Secret shop/demo-client-tls: ");
    expect(message()).toContain("field is immutable when `immutable` is set");
    await fake.ready("demo", "databases");
    fake.server.storage.delete(COPY);
    consent();
    await fake.until("the copy to be populated", isCurrent);
  });
});
