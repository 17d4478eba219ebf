import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { loadAll } from "js-yaml";
import { expect } from "vitest";
import { issueCertificate, type KeyPair } from "../../common/certificates/pki.ts";
import { apply, get, kubectl, type KubeObject, list, pollFor } from "./support/kubectl.ts";
import { scenario, Stage } from "./support/scenario.ts";

/** These scenarios change the certificates of one cluster under load. */
const stage = new Stage("concord-e2e-tls", async () => {
  await stage.cluster().create({ replicas: 3 });
  await stage.cluster().waitReady();
});
const cluster = stage.cluster();
/** The kubelet refreshes mounted Secrets about once a minute, and members look at them at least as often. */
const REFRESH_MS = 240_000;

const dataOf = async (secret: string): Promise<Readonly<Record<string, string>>> =>
  (await get<KubeObject & { readonly data?: Record<string, string> }>(stage.namespace, "secret", secret))?.data ?? {};

/** Checks from inside a pod, because pod addresses are not reachable from outside every cluster. */
async function servesName(address: string, name: string): Promise<boolean> {
  const script = `const s=require("node:tls").connect({host:${JSON.stringify(address)},port:2379,rejectUnauthorized:false},()=>{
    process.stdout.write(s.getPeerCertificate().subjectaltname??"");s.destroy();process.exit(0)});s.on("error",()=>process.exit(1))`;
  const [pod] = await list(stage.namespace, "pods", "app.kubernetes.io/name=concord-e2e");
  const names = await kubectl("-n", stage.namespace, "exec", pod?.metadata.name ?? "", "--", "node", "-e", script);
  return names.includes(`DNS:${name}`);
}

scenario("members serve a new subject alternative name without a restart", {}, async () => {
  const figures = await stage.underLoad(cluster, async () => {
    await cluster.patch({ tls: { client: { extraSubjectAltNames: ["kv.e2e.example"] } } });
    const address = (await cluster.pods())[0]?.status.podIP ?? "";
    await pollFor("the members to serve it", REFRESH_MS, () => servesName(address, "kv.e2e.example"), 3000);
  });
  expect(figures).toMatchObject({ failed: 0, restarts: 0 });
  return figures;
});

scenario("rotating the CAs fails no request", {}, async () => {
  const keys = () => Promise.all(["client", "peer"].map(async (side) => (await dataOf(`demo-${side}-ca`))["tls.key"]));
  const before = await keys();
  // The overlap gives this test's clients time to reload their Secret.
  const figures = await stage.underLoad(cluster, () =>
    cluster.order("rotate", { rotateCA: { overlapSeconds: 5 } }, 3 * REFRESH_MS),
  );
  const after = await keys();
  expect(after.some((key) => before.includes(key))).toBe(false);
  expect(figures).toMatchObject({ failed: 0, restarts: 0 });
  return figures;
});

const EXAMPLE = new URL("../../operator/examples/other-namespace.yaml", import.meta.url);

interface Client extends KubeObject {
  readonly spec: { readonly containers: readonly { readonly command: readonly string[] }[] };
}

scenario("the example delivers a certificate to an application in another namespace", {}, async () => {
  const [demo, secret, pod] = loadAll(readFileSync(EXAMPLE, "utf8")) as [KubeObject, KubeObject, Client];
  const namespaces = [demo, secret].map(({ metadata }) => metadata.namespace ?? "");
  try {
    for (const name of namespaces) await apply({ apiVersion: "v1", kind: "Namespace", metadata: { name } });
    const [container] = pod.spec.containers;
    const flags = container?.command.filter((word) => word.startsWith("--")) ?? [];
    const client = { ...container, image: stage.image, command: ["concord", "get", "any", "--count", ...flags] };
    // The application is created first, so its pod has to wait for the Secret.
    await apply(secret, { ...pod, spec: { ...pod.spec, containers: [client] } });
    await apply(demo);
    await pollFor(
      "the client to get its response",
      180_000,
      async () => (await get(namespaces[1] ?? "", "pod", pod.metadata.name))?.status?.["phase"] === "Succeeded",
    );
  } finally {
    for (const name of namespaces) await kubectl("delete", "namespace", name, "--wait=false");
  }
  return undefined;
});

scenario("a cluster starts trusting the user's own CA", { level: "full" }, async () => {
  const other = stage.cluster("other");
  await other.create({ replicas: 1 });
  await other.waitReady();
  const ca = await dataOf("other-client-ca");
  await apply({
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: "company", namespace: stage.namespace },
    data: ca,
  });
  await cluster.patch({ tls: { client: { caSecretRef: { name: "company" } } } });
  await pollFor("it to be trusted", 60_000, async () => (await dataOf("demo-client-ca"))["next.crt"] === ca["tls.crt"]);
  await cluster.waitReady();
  return undefined;
});

/** Returns a copy of the certificate that expired a day ago. */
async function ended(certificate: string, ca: KeyPair): Promise<KeyPair> {
  const { subject, subjectAltName = "" } = new X509Certificate(certificate);
  const names = subjectAltName.split(", ").map((name) => name.split(/:(.*)/s));
  const of = (kind: string) => names.filter(([type]) => type === kind).map(([, name = ""]) => name);
  const long = new Date(Date.now() - 3 * 86_400_000);
  const fields = { commonName: subject.replace(/^.*CN=/s, ""), dnsNames: of("DNS"), uris: of("URI") };
  return issueCertificate(ca, { ...fields, days: 2, now: long, usages: ["serverAuth", "clientAuth"] });
}

scenario(
  "a cluster recovers from certificates that expired while the operator was down",
  { level: "full" },
  async () => {
    const load = await stage.startLoad(cluster);
    await load.writes(200);
    await load.stop();
    await stage.operator().uninstall();
    const text = async (secret: string, key: string) =>
      Buffer.from((await dataOf(secret))[key] ?? "", "base64").toString();
    const caOf = async (side: string): Promise<KeyPair> => {
      const secret = `demo-${side}-ca`;
      const [certificate, privateKey] = await Promise.all([text(secret, "tls.crt"), text(secret, "tls.key")]);
      return { certificate, privateKey };
    };
    const authorities = { server: await caOf("client"), peer: await caOf("peer") };
    const members = (await cluster.status()).members ?? [];
    for (const { name } of members) {
      const stringData: Record<string, string> = {};
      for (const side of ["server", "peer"] as const) {
        const pair = await ended(await text(`${name}-tls`, `${side}.crt`), authorities[side]);
        Object.assign(stringData, { [`${side}.crt`]: pair.certificate, [`${side}.key`]: pair.privateKey });
      }
      const patch = ["patch", "secret", `${name}-tls`, "--type=merge", "-p", JSON.stringify({ stringData })];
      await kubectl("-n", stage.namespace, ...patch);
    }
    await kubectl("-n", stage.namespace, "delete", "pod", ...members.map(({ name }) => `${name}-0`), "--wait");
    await pollFor("the members to start with what has ended", 120_000, async () => {
      const pods = await cluster.pods();
      return pods.length === members.length && pods.every(({ status }) => status.podIP !== undefined);
    });
    await stage.installOperator();
    await cluster.waitReady(300_000);
    return stage.underLoad(cluster, (next) => next.writes(200));
  },
);

scenario("a cluster switches to requiring client certificates", { level: "full" }, async () => {
  const figures = await stage.underLoad(cluster, async () => {
    for (const clientAuthentication of ["Optional", "Required"]) {
      const before = await cluster.incarnations();
      await cluster.patch({ tls: { client: { clientAuthentication } } });
      await pollFor("all to restart", 240_000, async () => (await cluster.restartedSince(before)).length === 3);
      await cluster.waitReady();
    }
  });
  return figures;
});
