import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { commandLine } from "../../tools/kubernetes/command.ts";
import { imageName, localDestination, parseImage } from "../../tools/kubernetes/image.ts";
import { parseOptions } from "../../tools/kubernetes/options.ts";
import { checkOwnership, planRemoval, type Resource, type Survey } from "../../tools/kubernetes/plan.ts";
import { type Pod, progressOf, type Workload } from "../../tools/kubernetes/progress.ts";
import { temporaryFolder } from "../support/folder.ts";
import { ROOT } from "./documents.ts";

const DIGEST = `sha256:${"a".repeat(64)}`;

describe("options", () => {
  test.each([
    ["concord", { repository: "concord", tag: "latest" }],
    ["concord:5000", { repository: "concord", tag: "5000" }],
    ["localhost:5000/concord", { repository: "localhost:5000/concord", tag: "latest" }],
    ["[::1]:5000/kv/concord:1.2", { repository: "[::1]:5000/kv/concord", tag: "1.2" }],
    [`localhost:5000/concord:1@${DIGEST}`, { repository: "localhost:5000/concord", tag: "1", digest: DIGEST }],
  ])("--image accepts %s", (name, image) => {
    expect(parseOptions(["--image", name]).image).toEqual(image);
  });

  test.each([
    ["--image=Concord:dev", "is not an image name"],
    ["--image=concord:a,b=c", "is not an image name"],
    ["--image=", "is not an image name"],
    ["--registry=https://registry.example.com", "without https://"],
    ["--image=concord --registry=localhost:5000", "Use only one of them"],
    ["--remove --hub", "Use it alone"],
    ["--hubs", "Usage: npm run kubernetes"],
  ])("%s is rejected", (line, message) => {
    expect(() => parseOptions(line.split(" "))).toThrow(message);
  });

  test("a removal whose flag npm took does not become an installation", () => {
    expect(() => parseOptions([], { npm_config_remove: "true" })).toThrow("npm run kubernetes -- --remove");
  });
});

test.each([
  [
    { metadata: { name: "dev-worker" }, spec: { providerID: "kind://podman/dev/dev-worker" } },
    "KIND_EXPERIMENTAL_PROVIDER=podman kind load image-archive a.tar --name=dev",
  ],
  [{ metadata: { name: "k3d-my-dev-server-0" } }, "k3d image import a.tar --cluster=my-dev"],
  [{ metadata: { name: "a", labels: { "minikube.k8s.io/name": "dev" } } }, "minikube image load a.tar --profile=dev"],
])("the loader is chosen by the nodes, whatever the context's name: %j", (node, line) => {
  expect(commandLine(localDestination("renamed", [node]).load!("a.tar"))).toBe(line);
});

test("Docker Desktop needs Docker and no loader, even if it runs kind", () => {
  const node = { metadata: { name: "a" }, spec: { providerID: "kind://docker/desktop/desktop-control-plane" } };
  const { builders, load } = localDestination("docker-desktop", [node]);
  expect({ builders, load }).toEqual({ builders: ["docker"], load: undefined });
});

describe("ownership", () => {
  const labels = { "concord.io/created-by": "checkout" };
  const other = (kind: string, name: string, namespace = ""): Resource => ({ kind, metadata: { name, namespace } });
  const own = (kind: string, name: string, namespace = ""): Resource => ({
    kind,
    metadata: { name, namespace, labels },
  });
  const operator = other("Deployment", "concord-operator", "concord-system");
  const installed: Survey = {
    context: "dev",
    namespace: "default",
    namespaces: [other("Namespace", "default"), own("Namespace", "concord-system"), own("Namespace", "hub")],
    operators: [{ ...operator, spec: { template: { metadata: { labels } } } }],
    definitions: ["concordclusters.concord.io"],
    resources: [own("ConcordCluster", "demo", "default"), other("ConcordCluster", "concord-hub-store", "hub")],
  };
  const byHand: Survey = {
    ...installed,
    namespaces: [other("Namespace", "concord-system"), other("Namespace", "hub")],
    operators: [operator],
    resources: [other("ConcordCluster", "demo", "default"), other("ConcordCluster", "concord-hub-store", "hub")],
  };
  const removal = (survey: Survey): string[] =>
    planRemoval(survey).commands.map(({ argv }) => argv.slice(2, -1).join(" "));
  const DELETE_DEMO = "delete concordcluster/demo --namespace=default --cascade=foreground";

  test.each([
    ["operators", "Deployment concord-system/concord-operator"],
    ["resources", "ConcordCluster default/demo already exists"],
    ["namespaces", 'The namespace "hub" already exists'],
  ] as const)("an installation does not overwrite other people's %s", (field, message) => {
    expect(() => checkOwnership(installed, true)).not.toThrow();
    expect(() => checkOwnership({ ...installed, [field]: byHand[field] }, true)).toThrow(message);
  });

  test("a removal deletes all that the script created, even if the context's namespace has changed", () => {
    expect(removal({ ...installed, namespace: "shop" })).toEqual([
      DELETE_DEMO,
      "uninstall concord-operator --namespace=concord-system",
      "delete --filename=crds/deletion-protection.yaml",
      "delete crd concordclusters.concord.io",
      "delete namespace concord-system hub",
    ]);
  });

  test("a removal leaves an installation by hand alone", () => {
    expect(planRemoval(byHand)).toEqual({ deleted: [], kept: [], commands: [] });
  });

  test.each([
    [other("ConcordCluster", "demo", "shop"), [DELETE_DEMO, "delete namespace hub"]],
    [other("ConcordBackup", "nightly", "default"), [DELETE_DEMO, "delete namespace hub"]],
    [other("ConcordCluster", "orders", "hub"), [DELETE_DEMO]],
  ])("a removal keeps what %j needs", (resource, commands) => {
    const survey = { ...installed, resources: [...installed.resources, resource] };
    expect(removal(survey)).toEqual(commands);
    expect(planRemoval(survey).kept[0]).toContain(resource.metadata.name);
  });
});

describe("waiting", () => {
  const counts = { observedGeneration: 2, replicas: 1, updatedReplicas: 1, availableReplicas: 1 };
  const conditions = [{ type: "Ready", status: "True" }];
  const workload = (kind: string, status: NonNullable<Workload["status"]>): Workload => ({
    kind,
    metadata: { name: "a", generation: 2 },
    spec: { replicas: 1 },
    status,
  });
  const pod = (image: string, reason: string): Pod => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "a-1" },
    spec: { containers: [{ image }] },
    status: { containerStatuses: [{ name: "operator", image, state: { waiting: { reason } } }] },
  });
  const rolling = [workload("Deployment", { ...counts, replicas: 2 })];

  test.each([
    ["Deployment", counts, true],
    ["Deployment", { ...counts, replicas: 2 }, false],
    ["Deployment", { ...counts, observedGeneration: 1 }, false],
    ["ConcordCluster", { observedGeneration: 2, conditions }, true],
    ["ConcordCluster", { observedGeneration: 1, conditions }, false],
  ])("a %s with the status %j is ready: %s", (kind, status, isReady) => {
    expect(progressOf([workload(kind, status)], [], "concord:2").pending.length === 0).toBe(isReady);
  });

  test("a failed pull counts only for the image that is being installed", () => {
    const failed = (image: string, wanted: string): number =>
      progressOf(rolling, [pod(image, "ErrImagePull")], imageName(parseImage(wanted))).failedPulls.length;
    expect(failed("concord:2", "concord:2")).toBe(1);
    expect(failed(`concord@${DIGEST}`, `concord:2@${DIGEST}`)).toBe(1);
    expect(failed("concord:1", "concord:2")).toBe(0);
    expect(failed("misspelt:2", "concord:2")).toBe(0);
  });

  test("a pull that hangs is an obstacle", () => {
    const { obstacle } = progressOf(rolling, [pod("concord:2", "ContainerCreating")], "concord:2");
    expect(obstacle).toContain("still pulling concord:2");
  });
});

/** The end-to-end tests run the script with the real programs. Here, shell scripts play a machine that lacks something. */
describe("the script", () => {
  const items = (...objects: object[]): string => `echo '${JSON.stringify({ items: objects })}'`;
  const annotations = { "storageclass.kubernetes.io/is-default-class": "true" };
  const kubectl = (cases = ""): string => `case "$*" in ${cases}
    config*) printf 'dev\\nhttps://127.0.0.1:1\\n' ;;
    *"get storageclasses"*) ${items({ metadata: { name: "fast", annotations } })} ;;
    *"get nodes"*) ${items({ metadata: { name: "k3d-dev-server-0" }, status: { nodeInfo: { architecture: "arm64" } } })} ;;
    *get*) ${items()} ;;
    *) exit 1 ;;
  esac`;
  const MACHINE = { kubectl: kubectl(), helm: "echo v3.14.0+g3fc9f4b", docker: "true", k3d: "true" };

  function runWith(changes: Record<string, string | undefined>, ...args: string[]): { stdout: string; stderr: string } {
    const folder = temporaryFolder();
    for (const [name, body] of Object.entries<string | undefined>({ ...MACHINE, ...changes })) {
      if (body !== undefined) writeFileSync(join(folder, name), `#!/bin/sh\n${body}\n`, { mode: 0o755 });
    }
    const script = join(ROOT, "tools/kubernetes/kubernetes.ts");
    const env = { PATH: folder, NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"] };
    const result = spawnSync(process.execPath, [script, ...args], { env, encoding: "utf8" });
    expect(result.status).toBe(1);
    return result;
  }

  test.each([
    ["kubectl", { kubectl: undefined }, /kubectl is not on the PATH. Install it/],
    ["a context", { kubectl: "exit 1" }, /no usable context.*\n.*use-context/],
    ["Helm", { helm: undefined }, /Helm 3.14 or later is needed .*not found.* Install it/],
    ["a recent Helm", { helm: "echo v3.9.4" }, /Helm 3.14 or later is needed .*v3.9.4/],
    ["a cluster", { kubectl: kubectl("*crd*) echo refused >&2; exit 1 ;;") }, /127.0.0.1:1: refused\nStart it/],
    ["a default class", { kubectl: kubectl(`*storageclasses*) ${items()} ;;`) }, /no default StorageClass/],
    ["a known cluster", { kubectl: kubectl(`*nodes*) ${items()} ;;`) }, /not kind, k3d.*\nAdd --registry/],
    ["a loader", { k3d: undefined }, /k3d is not on the PATH/],
    ["a builder", { docker: "echo not running >&2; exit 1" }, /docker: not running\n.*podman: not found.*\n.*--image/],
    ["a terminal", {}, /without a terminal.* Add --yes/],
  ])("without %s, it stops before it changes anything", (_, changes, message) => {
    const { stdout, stderr } = runWith(changes);
    expect(stderr).toMatch(message);
    expect(stdout).not.toMatch(/^\$ .* (build|apply|upgrade) /m);
  });

  test("it tags an image by its content, and loads it or pushes it", () => {
    // Each run ends at its first change to the cluster, which this kubectl rejects.
    const build = (content: string, ...args: string[]): string =>
      runWith({ docker: undefined, podman: `[ $1 != image ] || echo ${content}` }, "--yes", ...args).stdout;
    const tagOf = (output: string): string | undefined => /podman tag \S+ \S+:(\S+)/.exec(output)?.[1];
    const loaded = build("one");
    const pushed = build("one", "--registry=localhost:5000/team/");
    expect(loaded).toMatch(/podman save --output=(\S+) docker.io\/library\/concord:\S+\n\$ k3d image import \1 /);
    expect(pushed).toContain("--platform=linux/arm64");
    expect(pushed).toContain(`$ podman push localhost:5000/team/concord:${tagOf(loaded) ?? ""}\n`);
    expect(tagOf(build("two"))).not.toBe(tagOf(loaded));
  });
});
