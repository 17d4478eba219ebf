import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test } from "vitest";
import { AdminClient } from "../../node/client/admin-client.ts";
import { connect } from "../../node/client/connect.ts";
import { temporaryFolder } from "../support/folder.ts";
import { until } from "../support/wait.ts";
import { bootstrap, type Host, hosts, LONG_TIMEOUT, newHost, today } from "./hosts.ts";
import { checkOut } from "./released/checkout.ts";
import { ReleasedProgram, SLOW } from "./released/program.ts";
import { Release } from "./released/release.ts";
import { Writers } from "./writers.ts";

const directory = temporaryFolder({ onDisk: true });

afterEach(() => Promise.all(hosts.splice(0).map((host) => host.stop("SIGKILL"))));

/** Replaces the name and the fixed list with the flags that every replica has. */
function configureJoin(host: Host, secretFile: string): void {
  const seeds = hosts.map(({ peerUrl }) => new URL(peerUrl).host);
  const kept = host.argv.filter((flag) => !/^--(name|initial-cluster|listen-peer-urls)=/.test(flag));
  const listen = `--listen-peer-urls=${host.peerUrl.replace("http:", "https:")}`;
  host.argv.splice(0, Infinity, ...kept, listen, `--join=${seeds.join()}`, `--cluster-secret-file=${secretFile}`);
}

async function statusOf({ url }: Host): ReturnType<AdminClient["status"]> {
  await using admin = new AdminClient(url, LONG_TIMEOUT);
  return await admin.status();
}

test.each([
  { version: "0.2.0", steps: ["upgrade", "switch to join"] },
  // In this order, replicas of both versions meet with a secret.
  { version: "0.3.0", steps: ["switch to join", "upgrade"] },
])(
  "a cluster of $version takes the steps $steps, and is rolled to empty disks under load",
  { timeout: 600_000 },
  async ({ version, steps }) => {
    const release = new ReleasedProgram(checkOut(new Release(version), join(directory, version)));
    const oldClient = (await import(join(release.checkout, "node/client/connect.ts"))) as { connect: typeof connect };
    const old = await bootstrap(release, release, release);
    const fresh = [await newHost("d"), await newHost("e"), await newHost("f")] as const;
    const { clusterId } = await statusOf(old[0]);
    const secretFile = join(directory, "secret");
    writeFileSync(secretFile, `${randomBytes(32).toString("base64")}\n`);

    const writers = new Writers();
    await using stack = new AsyncDisposableStack();
    for (const [at, open] of [oldClient.connect, connect, connect].entries()) {
      const endpoints = [...old.slice(at), ...old.slice(0, at), ...fresh].map(({ url }) => url);
      const store = stack.use(await open({ endpoints, transport: at === 2 ? "rest" : "session", ...LONG_TIMEOUT }));
      stack.use(writers.start([(key, value) => store.put(key, value)]));
    }
    await writers.endPhase(version);

    let program = release;
    for (const step of steps) {
      if (step === "upgrade") program = today;
      for (const host of old) {
        if (step === "switch to join") configureJoin(host, secretFile);
        await host.run(program);
        await writers.progress();
      }
      await writers.endPhase(step);
    }
    expect((await statusOf(old[0])).members.map(({ name }) => name).sort()).toEqual(["a", "b", "c"]);

    for (const [at, host] of fresh.entries()) {
      configureJoin(host, secretFile);
      await host.run(today);
      await old[at]?.stop("SIGTERM");
      await writers.progress();
    }
    await writers.endPhase("roll to empty disks");
    await stack.disposeAsync();

    await until(async () => (await statusOf(fresh[0])).members.length === 3, SLOW);
    const { members, ...status } = await statusOf(fresh[0]);
    expect(status.clusterId).toBe(clusterId);
    expect(members.filter(({ name, learner }) => learner || name.length === 1)).toEqual([]);
    let [lost, repeated] = [0, 0];
    for (const { url } of fresh) {
      await using store = await connect({ endpoints: [url], ...LONG_TIMEOUT });
      const versions = new Map(
        (await store.list({ prefix: Writers.PREFIX })).map(({ key, version }) => [key, version]),
      );
      lost += writers.acknowledged.filter((key) => !versions.has(key)).length;
      repeated += [...versions.values()].filter((version) => version > 1).length;
    }
    const { acknowledged, failures, phases } = writers;
    console.table(phases);
    console.log(
      `${acknowledged.length} writes acknowledged, ${failures.length} failed, ${lost} lost, ${repeated} applied twice`,
    );
    expect({ failures, lost, repeated }).toEqual({ failures: [], lost: 0, repeated: 0 });
  },
);
