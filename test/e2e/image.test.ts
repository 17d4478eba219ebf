import { afterAll, beforeAll, expect } from "vitest";
import { apply, kubectl } from "./support/kubectl.ts";
import { imageUnderTest } from "./support/operator.ts";
import { scenario } from "./support/scenario.ts";

// The namespace has no Pod Security level, because one of the pods runs as root.
const NAMESPACE = "concord-e2e-image";
/** The image's own user, root, and an id such as OpenShift assigns. */
const USERS = [1000, 0, 1_000_680_000];
/** Prints how many bundles started from cached code, and how many did not. */
const COUNT_CACHED = `data:text/javascript,${encodeURIComponent(`
  const vm = process.getBuiltinModule("node:vm");
  const counts = { cached: 0, compiled: 0 };
  vm.Script = class extends vm.Script {
    constructor(source, options) {
      super(source, options);
      if (options?.filename) counts[this.cachedDataRejected === false ? "cached" : "compiled"] += 1;
    }
  };
  process.getBuiltinModule("node:module").syncBuiltinESMExports();
  process.on("exit", () => console.log(JSON.stringify(counts)));`)}`;

beforeAll(async () => {
  await kubectl("delete", "namespace", NAMESPACE, "--wait", "--ignore-not-found", "--timeout=100s");
  await apply({ apiVersion: "v1", kind: "Namespace", metadata: { name: NAMESPACE } });
  await kubectl("-n", NAMESPACE, "wait", "--for=create", "serviceaccount/default");
  await apply(...USERS.map(memberPod));
});
afterAll(async () => {
  await kubectl("delete", "namespace", NAMESPACE, "--wait=false", "--ignore-not-found");
});

function memberPod(user: number): object {
  const container = {
    name: "concord",
    image: imageUnderTest(),
    imagePullPolicy: "IfNotPresent",
    args: ["node", "--data-dir=/data/member", "--listen-metrics-urls=http://0.0.0.0:9100"],
    readinessProbe: { httpGet: { path: "/readyz", port: 9100 }, periodSeconds: 1 },
    volumeMounts: [{ name: "data", mountPath: "/data" }],
    securityContext: { runAsUser: user, readOnlyRootFilesystem: true, capabilities: { drop: ["ALL"] } },
  };
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { namespace: NAMESPACE, name: `user-${user}` },
    spec: { terminationGracePeriodSeconds: 1, containers: [container], volumes: [{ name: "data", emptyDir: {} }] },
  };
}

for (const user of USERS)
  scenario(`user ${user} with a read-only root runs code only from the image's own cache`, {}, async () => {
    await kubectl("-n", NAMESPACE, "wait", "--for=condition=Ready", `pod/user-${user}`, "--timeout=100s");
    const inPod = (...argv: string[]) => kubectl("-n", NAMESPACE, "exec", `user-${user}`, "--", ...argv);
    const counted = (...argv: string[]) => inPod("env", `NODE_OPTIONS=--import=${COUNT_CACHED}`, ...argv);
    expect(await inPod("find", "/concord", "!", "-type", "l", "(", "!", "-uid", "0", "-o", "-perm", "/022", ")")).toBe(
      "",
    );
    expect(await counted("concord", "put", "a", "1")).toMatch(/"cached":[1-9]\d*,"compiled":0/);
    expect(await inPod("concord", "hub", "--help")).toContain("hub");

    // Every user may write to an emptyDir.
    await inPod("cp", "-r", "/concord/compiled", "/data/compiled");
    expect(await counted("NODE_COMPILE_CACHE=/data/compiled", "concord", "put", "a", "2")).toContain('"cached":0');
    return undefined;
  });
