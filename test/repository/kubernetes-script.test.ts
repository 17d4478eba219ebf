// The end-to-end tests run `npm run kubernetes` with real programs. Here, shell scripts play other machines.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { attemptSilently } from "../../tools/kubernetes/shell.ts";
import { temporaryFolder } from "../support/folder.ts";
import { ROOT } from "./documents.ts";

const echo = (value: object): string => `echo '${JSON.stringify(value)}'`;
const items = (...objects: object[]): string => echo({ items: objects });
const node = (name: string, containerRuntimeVersion = "containerd://2.0.5", labels = {}): object => ({
  metadata: { name, labels },
  status: { nodeInfo: { architecture: "arm64", containerRuntimeVersion } },
});
const checkPod = (state: object, nodeName = "worker"): object => ({
  spec: { nodeName },
  status: { containerStatuses: [{ name: "concord-image-check", state }] },
});
const PASSED = checkPod({ terminated: { exitCode: 0 } }, "server");
const annotations = { "storageclass.kubernetes.io/is-default-class": "true" };

/**
 * Plays a cluster whose nodes have the image that is named in the file `$HOME/loaded`. It rejects the first step of the
 * installation, which ends the run.
 */
const kubectl = ({ cluster = "dev", nodes = [node("k3d-dev-server-0")], cases = "" } = {}): string => `
  case "$*" in ${cases}
    config*) printf 'renamed\\n${cluster}\\nhttps://127.0.0.1:1\\n' ;;
    *"get storageclasses"*) ${items({ metadata: { name: "fast", annotations } })} ;;
    *"get nodes"*) ${items(...nodes)} ;;
    *" create "*) read -r pods; echo "$pods" >"$HOME/pods"; printf 'pod/a\\npod/b\\n' ;;
    *"get pod/a pod/b"*)
      read -r pods <"$HOME/pods"; read -r image <"$HOME/loaded"
      case $pods in
        *"\\"image\\":\\"$image\\""*) ${items(PASSED, PASSED)} ;;
        *) ${items(PASSED, checkPod({ waiting: { reason: "ErrImageNeverPull" } }))} ;;
      esac ;;
    *" get "*) ${items()} ;;
    *) exit 1 ;;
  esac`;

/**
 * Plays Docker with the engines `current`, `stopped` and `other`, of which the last has the cluster. As a snap does, it
 * writes only to the checkout.
 */
const docker = ({ other = {}, cases = "" } = {}): string => `
  case "\${DOCKER_HOST:-unix:///current} $*" in ${cases}
    *" context ls "*) printf 'unix:///current\\nssh://remote\\nunix:///stopped\\nunix:///other\\n' ;;
    *current" info "*) ${echo({ Name: "laptop" })} ;;
    *stopped" info "*) ${echo({ ServerErrors: ["Cannot connect"] })} ;;
    *other" info "*) ${echo(other)} ;;
    *other" container inspect "*) ;;
    *" container inspect "*) exit 1 ;;
    *" image inspect "*) echo content ;;
    *other" tag "*) [ -z '${"Name" in other ? "shared" : ""}' ] || echo "$3" >"$HOME/loaded" ;;
    *" save --output=$PWD/"*) echo "$3" >"\${2#*=}" ;;
    *" save "*) echo "permission denied" >&2; exit 1 ;;
  esac`;

/** Plays a loader that reads the archive in its third argument, and finds the nodes only in the engine `other`. */
const LOADER = `[ $1 = help ] || [ "$DOCKER_HOST" != unix:///other ] ||
  { read -r image <"$3"; echo $image >"$HOME/loaded"; }`;
const MACHINE = { kubectl: kubectl(), helm: "echo v3.14.0+g3fc9f4b", docker: docker(), k3d: LOADER };
const INSTALLS = /^\$ .* (apply|upgrade) /m;

function runWith(changes: Record<string, string | undefined>, ...args: string[]) {
  const folder = temporaryFolder();
  for (const [name, body] of Object.entries<string | undefined>({ ...MACHINE, ...changes })) {
    if (body !== undefined) writeFileSync(join(folder, name), `#!/bin/sh\n${body}\n`, { mode: 0o755 });
  }
  const script = join(ROOT, "tools/kubernetes/kubernetes.ts");
  const env = { PATH: folder, HOME: folder, NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"] };
  const { status, stdout, stderr } = spawnSync(process.execPath, [script, ...args], { env, encoding: "utf8" });
  expect(status).toBe(1);
  const checked = (): unknown => JSON.parse(readFileSync(join(folder, "pods"), "utf8"));
  return { stdout, stderr, checked };
}

/** Runs the script, expects that the image passes its check, and returns the output. */
function deliver(changes: Record<string, string | undefined>): string {
  const { stdout, stderr } = runWith(changes, "--yes");
  expect(stderr).toMatch(/^\nkubectl failed: exit status 1/);
  expect(stdout).toMatch(/ get pod\/a [^]* delete pods [^]* apply /);
  return stdout;
}

const rejecting = (cases: string): { kubectl: string } => ({ kubectl: kubectl({ cases }) });
const hostPath = { metadata: { name: "standard", annotations }, provisioner: "k8s.io/minikube-hostpath" };
const minikube = kubectl({ nodes: [node("a"), node("b")], cases: `*storageclasses*) ${items(hostPath)} ;;` });
const colima = kubectl({ cluster: "colima-dev", nodes: [node("colima-dev", "docker://28.0.0")] });

test.each([
  ["kubectl", { kubectl: undefined }, /kubectl is not on the PATH. Install it/],
  ["a context", { kubectl: "exit 1" }, /no usable context.*\n.*use-context/],
  ["Helm", { helm: undefined }, /Helm 3.14 or later is needed .*not found.* Install it/],
  ["a recent Helm", { helm: "echo v3.9.4" }, /Helm 3.14 or later is needed .*v3.9.4/],
  ["a cluster", rejecting("*crd*) echo refused >&2; exit 1 ;;"), /127.0.0.1:1: refused\nStart it/],
  ["a default class", rejecting(`*storageclasses*) ${items()} ;;`), /no default StorageClass/],
  ["storage on all nodes", { kubectl: minikube }, /only on its first node[^]*storage-provisioner-rancher/],
  ["a known cluster", { kubectl: kubectl({ nodes: [] }) }, /not a local cluster.*\nAdd --registry/],
  ["a loader", { k3d: undefined }, /k3d is not on the PATH/],
  ["a builder", { docker: "echo not running >&2; exit 1" }, /docker: not running\n.*podman: not found[^]*--image/],
  ["the cluster's engine", { kubectl: colima }, /on "colima-dev":\n.*runs on "laptop"[^]*stopped: Cannot connect/],
  ["a terminal", {}, /without a terminal.* Add --yes/],
])("without %s, the script stops before it changes anything", (_, changes, message) => {
  const { stdout, stderr } = runWith(changes);
  expect(stderr).toMatch(message);
  expect(stdout).not.toMatch(/^\$ .* (build|create|apply|upgrade) /m);
});

test("it tags an image by its content, and loads it or pushes it", () => {
  const build = (content: string, ...args: string[]): string =>
    runWith({ docker: undefined, podman: `[ $1 != image ] || echo ${content}` }, "--yes", ...args).stdout;
  const tagOf = (output: string): string | undefined => /podman tag \S+ \S+:(\S+)/.exec(output)?.[1];
  const loaded = build("one");
  const pushed = build("one", "--registry=localhost:5000/team/");
  expect(loaded).toMatch(/podman save --output=(\S+) docker.io\/library\/concord:\S+\n\$ k3d image import \1 /);
  for (const output of [loaded, pushed]) expect(output).toContain("--platform=linux/arm64");
  expect(pushed).toContain(`$ podman push localhost:5000/team/concord:${tagOf(loaded) ?? ""}\n`);
  expect(tagOf(build("two"))).not.toBe(tagOf(loaded));
  expect(build("")).not.toContain("podman tag");
});

test.each([
  ["Colima", colima, { Name: "Colima-Dev" }],
  ["Docker Desktop", kubectl({ cluster: "docker-desktop" }), { Name: "linuxkit-1", OperatingSystem: "Docker Desktop" }],
])("it builds in the engine of %s, although another Docker context is current", (_, kubectl, info) => {
  const other = { ...info, ClientInfo: { Plugins: [{ Name: "buildx" }] } };
  const output = deliver({ kubectl, docker: docker({ other }) });
  expect(output).toMatch(/^\$ DOCKER_HOST=unix:\/\/\/other docker build .* --load /m);
  expect(output).not.toContain("ssh://remote");
});

test.each([
  ["colima-dev", "colima", "nerdctl --profile=colima-dev -- --namespace=k8s.io"],
  ["rancher-desktop", "nerdctl", "--namespace=k8s.io"],
])("it builds in the containerd of %s with %s", (cluster, program, flags) => {
  const nerdctl = `case "$*" in
    "${flags} info "*) ${echo({ Name: "lima" })} ;;
    "${flags} build "*" $PWD") ;;
    "${flags} image inspect "*) echo content ;;
    "${flags} tag "*) for name; do :; done; echo $name >"$HOME/loaded" ;;
    *) exit 1 ;;
  esac`;
  deliver({ kubectl: kubectl({ cluster, nodes: [node("lima")] }), docker: undefined, [program]: nerdctl });
});

test("it saves the image where Docker from a snap can write, and loads it in the engine that runs the nodes", () => {
  const [, archive = ""] = /k3d image import '?(.+?)'? --cluster/.exec(deliver({})) ?? [];
  expect(archive).toContain(ROOT);
  expect(existsSync(dirname(archive))).toBe(false);
});

test("it explains why Docker from a snap may be unable to read the checkout", () => {
  const snap = docker({ other: { DockerRootDir: "/var/snap/docker/common" }, cases: `*" build "*) exit 1 ;;` });
  expect(runWith({ docker: snap }, "--yes").stderr).toContain("reads only your home folder");
});

test("it passes the image to MicroK8s as standard input", () => {
  const nodes = [node("vm", "containerd://2.0.5", { "microk8s.io/cluster": "true" })];
  const microk8s = `[ "$*" != "images import" ] || { read -r image; echo $image >"$HOME/loaded"; }`;
  deliver({ kubectl: kubectl({ nodes }), microk8s });
});

test("it installs nothing if a loader has failed with the exit status 0", () => {
  const tainted = { ...node("control"), spec: { taints: [{ effect: "NoSchedule" }] } };
  const nodes = [node("k3d-dev-server-0"), node("worker"), tainted];
  const { stdout, stderr, checked } = runWith({ kubectl: kubectl({ nodes }), k3d: "echo failed to import" }, "--yes");
  expect(stderr).toMatch(/Nothing was installed.*\n {2}worker: the image did not reach this node\nCheck the output/);
  expect(stdout).not.toMatch(INSTALLS);
  expect(stdout).toMatch(/ delete pods .*\n$/);
  const pod = (nodeName: string): object => ({ spec: { nodeName, containers: [{ imagePullPolicy: "Never" }] } });
  expect(checked()).toMatchObject({ items: [pod("k3d-dev-server-0"), pod("worker")] });
});

test("it installs nothing if the image cannot run", () => {
  const failed = checkPod({ terminated: { exitCode: 255, message: "exec format error" } });
  const { stdout, stderr } = runWith(rejecting(`*"get pod/a"*) ${items(failed)} ;;`), "--yes");
  expect(stderr).toContain("worker: it exited with code 255. exec format error");
  expect(stdout).not.toMatch(INSTALLS);
});

test("it continues with a warning if a policy rejects the pods of the check", () => {
  const { stdout, stderr } = runWith(rejecting(`*" create "*) read -r pods; echo denied >&2; exit 1 ;;`), "--yes");
  expect(stderr).toContain("Skipping the check of the image, because its pods were rejected: denied");
  expect(stdout).toMatch(INSTALLS);
});

test("a program that hangs is ended, even if it ignores SIGTERM", () => {
  const { error } = attemptSilently({ argv: ["sh", "-c", "trap '' TERM; exec sleep 400"] }, 200);
  expect(error).toBe("no result within 0.2 seconds");
});
