import { once } from "node:events";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { delimiter, join } from "node:path";
import { text } from "node:stream/consumers";
import { load as parseYaml } from "js-yaml";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import type { FindingCode, Health } from "../../node/contract/health/health.ts";
import { Concord, type JoinOptions } from "../../node/index.ts";
import type { NodeInfo } from "../../node/runtime/node-api.ts";
import { ExampleLoad, send } from "../e2e/support/example-load.ts";
import { canIsolate } from "../integration/discovery/networks.ts";
import { Child, EXECUTABLE } from "../support/child.ts";
import { runCommand } from "../support/command.ts";
import { temporaryFolder } from "../support/folder.ts";
import { freePort } from "../support/free-port.ts";
import { ROOT, shellBlock, textOf } from "./documents.ts";

// These tests run the manual's recipes and recovery steps for `join`. The tests in test/e2e run those for Kubernetes.

const PAGE = "docs/operate/joining-recipes.md";
const RECOVERY_PAGE = "docs/operate/troubleshooting.md";
const SECRET = "the secret of the manual's tests";

test.each(["compose.yaml", "pm2.json"])("the manual shows examples/cluster/%s", (name) => {
  expect(textOf(PAGE)).toContain(`\n${textOf(`examples/cluster/${name}`)}\`\`\`\n`);
});

const freePorts = (count: number): Promise<number[]> => Promise.all(Array.from({ length: count }, freePort));

/** A program in a process group of its own, which ends with the test. */
class Program extends Child {
  constructor([program = "", ...args]: readonly string[], cwd: string, env: Readonly<Record<string, string>> = {}) {
    super(program, args, { cwd, env: { ...process.env, ...env }, detached: true });
    onTestFailed(() => console.error(this.out + this.err));
    onTestFinished(() => this.crash());
  }

  async crash(): Promise<void> {
    // Children keep the output open after their parent has exited.
    if (this.pid !== 0 && this.process.stdout?.readable === true) process.kill(-this.pid, "SIGKILL");
    await this.exited;
  }
}

/** Each probe is a request to processes that are starting. */
const SELDOM = { interval: 200 };
/** A busy test machine causes these findings, and they last for a minute or two. */
const STALLS: readonly FindingCode[] = ["pauses", "slowDisk"];

const votersOf = ({ members }: Pick<NodeInfo, "members">): string[] =>
  members.filter(({ learner }) => !learner).map(({ name }) => name);

test("node:cluster reloads without a failed request, and keeps its data through a crash", async () => {
  const [port, ...peerPorts] = await freePorts(6);
  const env = { PORT: String(port), PEER_PORTS: peerPorts.join(), CLUSTER_SECRET: SECRET, DRAIN_MS: "1000" };
  const [folder, url] = [temporaryFolder(), `http://127.0.0.1:${port}`];
  const voters = async (): Promise<string[]> => votersOf(JSON.parse((await send(`${url}/status`)).body) as NodeInfo);
  const start = async (): Promise<Program> => {
    const primary = new Program([process.execPath, join(ROOT, "examples/cluster/primary.ts")], folder, env);
    await primary.printed(/Started/);
    return primary;
  };

  const first = await start();
  const before = await voters();
  const load = new ExampleLoad(url, 100);
  onTestFinished(() => load.stop());
  first.process.kill("SIGHUP");
  await first.printed(/Reloaded/);
  await load.stop();
  expect(load.errors).toEqual({});
  expect(load.figures.acknowledged).toBeGreaterThan(0);
  await expect.poll(voters, SELDOM).toHaveLength(3);
  expect(await voters()).not.toEqual(before);

  await first.crash();
  const second = await start();
  expect(await load.lost()).toEqual([]);
  second.process.kill("SIGTERM");
  expect(await second.exited).toMatchObject({ status: 0 });
});

test("the application answers a connection that it accepted just before it stopped listening", async () => {
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const script = `import { Concord } from "concord-kv";
    import { serve } from "./examples/cluster/serve.ts";
    await serve(() => Concord.open({ memory: true }));`;
  const env = { PORT: String(port), DRAIN_MS: "2000" };
  const program = new Program([process.execPath, "--input-type=module", "--eval", script], ROOT, env);
  const isListening = () => send(`${url}/status`).then(Boolean, () => false);
  await expect.poll(isListening, SELDOM).toBe(true);

  const socket = connect(port!, "127.0.0.1");
  await once(socket, "connect");
  const response = text(socket);
  program.process.kill("SIGTERM");
  await expect.poll(isListening).toBe(false);
  socket.write("PUT /late HTTP/1.1\r\nHost: app\r\nContent-Length: 0\r\n\r\n");
  expect(await response).toMatch(/^HTTP\/1.1 204/);
  expect(await program.exited).toMatchObject({ status: 0 });
});

test("the application ends on SIGTERM while it waits for its cluster", async () => {
  const [port, peerPort] = await freePorts(2);
  const env = { PORT: String(port), JOIN: `127.0.0.1:${peerPort}`, CLUSTER_SECRET: SECRET };
  const program = new Program([process.execPath, join(ROOT, "examples/cluster/app.ts")], temporaryFolder(), env);
  await expect.poll(() => program.out + program.err).toContain("join.waiting");
  program.process.kill("SIGTERM");
  expect(await program.exited).toMatchObject({ status: 0 });
});

/**
 * Stands in for Compose: each service gets an address that its name resolves to, and the directory of its volume.
 * When all of them serve, it reads a key through one, writes it through another, and stops them.
 */
const COMPOSE_UP = `
  mount -t tmpfs none /run && touch /run/hosts && mount --bind /run/hosts /etc/hosts
  ip link add switch up type bridge && ip address add 10.0.0.1/24 dev switch
  printf %s "$NAMES" >/etc/hosts
  for service in $SERVICES; do
    host=\${service%:*} volume=\${service#*:}
    ip netns add h$host && ip link add to$host up master switch type veth peer name eth0 netns h$host
    ip -n h$host address add 10.0.0.$host/24 dev eth0 && ip -n h$host link set eth0 up && ip -n h$host link set lo up
    mkdir -p $volume
    (cd $volume && exec nsenter --net=/run/netns/h$host "$@") &
    replicas="$replicas $!"
  done
  for host in $HOSTS; do until curl -so /dev/null --noproxy '*' 10.0.0.$host:3000/status; do sleep 0.2; done; done
  echo "found [$(curl -s --noproxy '*' 10.0.0.$host:3000/flag)]"
  curl -sf --noproxy '*' -X PUT -d on 10.0.0.\${HOSTS%% *}:3000/flag
  kill $replicas
  for replica in $replicas; do wait $replica; done`;

test.runIf(canIsolate())("the Compose services keep their data when all addresses change", async () => {
  const {
    "x-replica": replica,
    services,
    volumes,
  } = parseYaml(textOf("examples/cluster/compose.yaml")) as {
    "x-replica": { environment: Record<string, string> };
    services: Record<string, { volumes: [string] }>;
    volumes: object;
  };
  // Only named volumes outlast `docker compose down`.
  const mounts = Object.values(services).map((service) => service.volumes[0]);
  expect(mounts).toEqual(Object.keys(volumes).map((name) => `${name}:/app/data`));
  const [, cmd = ""] = /^CMD (.*)$/m.exec(textOf("examples/cluster/Dockerfile")) ?? [];
  const [program = "", script = ""] = JSON.parse(cmd) as string[];
  const shell = ["unshare", "--map-root-user", "--net", "--mount", "sh", "-ec", COMPOSE_UP, "sh"];
  const folder = temporaryFolder();
  const up = async (firstHost: number): Promise<string> => {
    const hosts = mounts.map((_, at) => firstHost + at);
    const env = {
      ...replica.environment,
      CLUSTER_SECRET: SECRET,
      DRAIN_MS: "0",
      HOSTS: hosts.join(" "),
      NAMES: Object.keys(services)
        .map((name, at) => `10.0.0.${hosts[at]} ${name}\n`)
        .join(""),
      SERVICES: Object.keys(volumes)
        .map((name, at) => `${hosts[at]}:${name}`)
        .join(" "),
    };
    const project = new Program([...shell, program, join(ROOT, "examples/cluster", script)], folder, env);
    expect(await project.exited).toMatchObject({ status: 0 });
    return project.out;
  };
  expect(await up(10)).toContain("found []");
  expect(await up(20)).toContain("found [on]");
});

/** Runs the manual's shell block that contains `text`, with the given client URL. */
async function runBlock(text: string, cwd: string, clientUrl = ""): Promise<void> {
  const script = shellBlock(RECOVERY_PAGE, text);
  const bin = temporaryFolder();
  symlinkSync(EXECUTABLE, join(bin, "concord"));
  const env = { ...process.env, PATH: bin + delimiter + (process.env["PATH"] ?? "") };
  await new Child("sh", ["-ec", script.replace("http://127.0.0.1:2379", clientUrl)], { cwd, env }).output();
}

test("the manual's commands recover `concord node` from a survivor's disk", async () => {
  const [peerPorts, clientPorts] = [await freePorts(3), await freePorts(3)];
  const command = (at: number, ...argv: string[]) => runCommand(argv, { endpoints: `127.0.0.1:${clientPorts[at]}` });
  const start = (at: number, folder = temporaryFolder()): Program => {
    writeFileSync(join(folder, "secret"), SECRET);
    const seeds = peerPorts.map((port) => `127.0.0.1:${port}`).join();
    const flags = [`--join=${seeds}`, "--size=3", "--cluster-secret-file=secret", "--data-dir=data"];
    flags.push(`--listen-peer-urls=https://127.0.0.1:${peerPorts[at]}`);
    flags.push(`--listen-client-urls=http://127.0.0.1:${clientPorts[at]}`);
    return new Program([process.execPath, EXECUTABLE, "node", ...flags], folder);
  };
  const report = async () => {
    const [{ health }] = JSON.parse((await command(0, "status", "--output=json")).out) as [{ health: Health }];
    const problems = health.findings.filter(({ severity, code }) => severity !== "info" && !STALLS.includes(code));
    return { members: health.members.length, problems };
  };
  const healthy = () => expect.poll(report, SELDOM).toEqual({ members: 3, problems: [] });

  const folder = temporaryFolder();
  const [survivor, ...lost] = [start(0, folder), start(1), start(2)];
  await healthy();
  expect(await command(0, "put", "flag", "on")).toMatchObject({ status: 0 });
  // The other two may have acknowledged the write alone. The survivor has it once it serves it, and a stop saves it.
  expect(await command(0, "get", "flag")).toMatchObject({ out: "on\n", err: "" });
  await Promise.all(lost.map((replica) => replica.crash()));
  expect(await survivor.stop("SIGTERM")).toMatchObject({ status: 0 });

  await runBlock("mv data data.old", folder);
  start(0, folder);
  start(1);
  start(2);
  await healthy();
  expect(await command(2, "get", "flag")).toMatchObject({ out: "on\n", err: "" });
});

test("the manual's commands recover an embedded cluster from a survivor in memory", async () => {
  const ports = await freePorts(3);
  const cluster = (at: number): JoinOptions => ({
    join: ports.map((port) => `127.0.0.1:${port}`),
    listenPeerUrls: [`https://127.0.0.1:${ports[at]}`],
    secret: SECRET,
  });
  const open = async (at: number, dataDir?: string): Promise<Concord> => {
    const storage = dataDir === undefined ? { memory: true as const } : { dataDir };
    const store = await Concord.open({ ...storage, cluster: cluster(at), listenClientUrls: ["http://127.0.0.1:0"] });
    onTestFinished(() => store.close());
    return store;
  };
  const folder = temporaryFolder();
  // Replicas in memory would leave when they close, and so keep the quorum.
  const [survivor, ...lost] = await Promise.all([open(0), open(1, temporaryFolder()), open(2, temporaryFolder())]);
  await survivor.put("flag", "on");
  await Promise.all(lost.map((store) => store.close()));
  await expect(survivor.put("flag", "off", { timeoutMs: 100 })).rejects.toThrow();

  // This replica meets the old cluster, and must still accept the restored one.
  const waiting = open(1);
  mkdirSync(join(folder, "library"));
  expect(await survivor.backup(join(folder, "library/survivor.snap"), { stale: true })).toMatchObject({ revision: 2 });
  await runBlock("concord snapshot save", folder, survivor.clientUrls[0]);
  await survivor.close();
  const stores = await Promise.all([open(0, join(folder, "data")), waiting, open(2)]);
  for (const store of stores) expect(await store.readText("flag")).toBe("on");
  await expect.poll(() => votersOf(stores[0].status())).toHaveLength(3);
});
