import { symlinkSync } from "node:fs";
import { delimiter, join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { Child, EXECUTABLE } from "../support/child.ts";
import { temporaryFolder } from "../support/folder.ts";
import { SessionTester } from "../support/session-tester.ts";
import { kubectl, pollFor } from "./support/kubectl.ts";
import { scenario, Stage } from "./support/scenario.ts";

const stage = new Stage("concord-e2e-console");

/** Runs this checkout's built kubectl plugin until the scenario ends, and returns the console's URL. */
async function startConsole(cluster: string): Promise<string> {
  const plugins = temporaryFolder();
  symlinkSync(EXECUTABLE, join(plugins, "kubectl-concord"));
  const child = new Child("kubectl", ["concord", "console", cluster, "-n", stage.namespace, "--no-open"], {
    env: { ...process.env, PATH: `${plugins}${delimiter}${process.env["PATH"] ?? ""}` },
    stdio: ["ignore", "pipe", "inherit"],
  });
  onTestFinished(async () => {
    await child.stop("SIGTERM");
  });
  const [url] = await child.printed(/http:\S+(?=\s)/);
  return url;
}

scenario("the console works over port-forwards, also after the pods are replaced", {}, async () => {
  const cluster = stage.cluster();
  await cluster.create({ replicas: 3, config: { extra: [{ name: "console-label", value: "production" }] } });
  await cluster.waitReady();
  const url = await startConsole(cluster.name);
  const base = url.replace(/\/console\/$/, "");
  expect(await (await fetch(url)).text()).toContain("<script");
  expect(await (await fetch(`${url}about.json`)).json()).toMatchObject({
    label: "production",
    kubernetes: { name: cluster.name, namespace: stage.namespace },
  });
  for (const path of ["/api/v1/status", "/admin/v1/status"]) expect((await fetch(base + path)).status, path).toBe(200);
  const session = await SessionTester.connect(base);
  expect(await session.request({ type: "status" })).toMatchObject({ type: "answer" });

  await kubectl("-n", stage.namespace, "delete", "pod", "-l", `concord.io/cluster=${cluster.name}`);
  await session.closed;
  await pollFor(
    "a write through new pods",
    180_000,
    async () => (await fetch(`${base}/api/v1/kv/a`, { method: "PUT", body: "1" })).ok,
  );
  return undefined;
});
