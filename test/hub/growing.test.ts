import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { unzipSync } from "fflate";
import { expect, onTestFinished, test } from "vitest";
import { createSelfSigned } from "../../common/certificates/pki.ts";
import { startHubProcess } from "../support/hub/command.ts";
import { temporaryFolder } from "../support/folder.ts";
import { Child, killChildren } from "../support/child.ts";
import { IS_DEEP } from "../support/depth.ts";
import { freePort } from "../support/free-port.ts";
import { hasKafka, KafkaCluster } from "../support/kafka.ts";
import { MockService } from "./channels/webhook-mock.ts";
import { MockEndpoint } from "./delivery/endpoint-mock.ts";
import { ALWAYS, started } from "../support/hub/delivery.ts";
import { send } from "../support/hub/hub.ts";
import { newBucket } from "../support/hub/servers.ts";

// Takes one hub's data directory to a cluster and a bucket, and then to Kafka, with real processes.

const CUSTOMERS = ["1", "2", "3"];
const PEOPLE = ["ann", "bob", "team", ...CUSTOMERS.map((address) => `shop:${address}`)];

/** Runs `concord` commands in a new directory, and kills those that are left when the test ends. */
function shell(env: Record<string, string>) {
  const cwd = temporaryFolder();
  onTestFinished(killChildren);
  const start = (line: string) => Child.concord(line.split(" "), { cwd, env });
  return {
    start,
    path: (name: string) => join(cwd, name),
    run: (line: string) => start(line).output(),
    hub: (flags: string) => startHubProcess(flags.split(" "), { cwd, env }),
  };
}

/** Starts three members with TLS. With `store`, they are restored from it. Returns root's token file. */
async function startCluster({ start, run, path }: ReturnType<typeof shell>, store: string | undefined) {
  const pair = await createSelfSigned({ commonName: "a", days: 1, ipAddresses: ["127.0.0.1"], usages: ["serverAuth"] });
  writeFileSync(path("tls.crt"), pair.certificate);
  writeFileSync(path("tls.key"), pair.privateKey, { mode: 0o600 });
  const plans = [];
  for (const name of ["n1", "n2", "n3"])
    plans.push({ name, url: `https://127.0.0.1:${await freePort()}`, peer: `http://127.0.0.1:${await freePort()}` });
  const list = plans.map(({ name, peer }) => `${name}=${peer}`).join();
  const members = [];
  for (const { name, url, peer } of plans) {
    const own = `--name=${name} --data-dir=${name} --initial-cluster=${list} --initial-advertise-peer-urls=${peer}`;
    if (store !== undefined) await run(`snapshot restore ${store} ${own}`);
    const listeners = `--listen-peer-urls=${peer} --listen-client-urls=${url} --cert-file=tls.crt --key-file=tls.key`;
    members.push(start(`node ${own} ${listeners} --auth=on --auto-compaction-retention=5m`));
  }
  const endpoints = `--endpoints=${plans.map(({ url }) => url).join()}`;
  const rootFile = `${store ?? "n1"}/root-token`;
  const asRoot = `${endpoints} --cacert=tls.crt --token-file=${rootFile}`;
  await expect.poll(async () => (await start(`user list ${asRoot}`).exited).status).toBe(0);
  writeFileSync(path("hub.token"), await run(`token create hub --write hub/data/ ${asRoot}`));
  return { members, endpoints, rootFile, asRoot };
}

test.runIf(IS_DEEP && hasKafka()).for(["new", "restored"])(
  "a single hub moves to a %s cluster and then to Kafka, with equal exports",
  async (route) => {
    const bucket = await newBucket();
    const [channel, endpoint] = await Promise.all([started(new MockService()), started(new MockEndpoint())]);
    const sh = shell({ ...bucket.env, AWS_EC2_METADATA_DISABLED: "true" });
    let hubs = [await sh.hub("--data-dir=single")];
    let token = readFileSync(sh.path("single/store/root-token"), "utf8").trim();
    let calls = 0;
    const nextUrl = () => hubs[calls++ % hubs.length]!.url;
    async function call(line: string, body?: unknown) {
      const { status, json, text } = await send(nextUrl(), token, line.replace(" ", " /v1/"), body);
      expect(status, text).toBeLessThan(300);
      return json;
    }
    async function exports() {
      const all: Record<string, string> = {};
      for (const person of PEOPLE) {
        const headers = { authorization: `Bearer ${token}` };
        const response = await fetch(`${nextUrl()}/v1/people/${person}/export`, { headers });
        const zip = Buffer.from(await response.arrayBuffer());
        expect(response.status, zip.toString()).toBe(200);
        for (const [name, bytes] of Object.entries(unzipSync(zip)))
          all[`${person}/${name}`] = Buffer.from(bytes).toString("latin1");
      }
      return all;
    }
    const sent: string[] = [];
    async function write(step: string) {
      const { id } = await call("POST people/ann/files?name=a.txt", randomBytes(100_000).toString("hex"));
      await call("POST people/ann/messages", { text: step, files: [{ id }] });
      await call("POST people/team/messages", { text: step, copyTo: ["ann", "bob"] });
      await call("PATCH people/bob/messages/growing", { delta: `${step} ` });
      for (const to of CUSTOMERS) await call("POST messages", { account: "shop", to, text: step });
      sent.push(step);
    }
    const stopAll = (signal: NodeJS.Signals) => Promise.all(hubs.map((hub) => hub.stop(signal)));

    const faults = [channel.fault("fail", ALWAYS), endpoint.fault("fail", ALWAYS)];
    await call("PUT accounts/shop", channel.account);
    await call("PUT endpoints/app", { ...endpoint.endpoint, types: ["message.accepted"] });
    await call("POST people/bob/messages", { id: "growing", status: "open" });
    await write("flushed");
    await call("POST flush");
    await write("unflushed");
    let expected = await exports();
    await stopAll("SIGKILL");

    const cluster = await startCluster(sh, route === "restored" ? "single/store" : undefined);
    token = readFileSync(sh.path(cluster.rootFile), "utf8").trim();
    const target = `${cluster.endpoints} --store-cacert=tls.crt --token-file=hub.token --history=s3://bucket/hub`;
    const killed = sh.start(`hub migrate --data-dir=single ${target}`);
    bucket.breaks = (request, isDone) => isDone && /^PUT .*parquet/.test(request) && killed.process.kill("SIGKILL");
    expect((await killed.exited).status).toBeNull();
    bucket.breaks = () => false;
    console.log(await sh.run(`hub migrate --data-dir=single ${target}`));
    expect((await sh.start("hub --listen=127.0.0.1:0 --data-dir=single").exited).err).toContain("was migrated");
    const stray = await sh.start(`hub --listen=127.0.0.1:0 ${target}`).exited;
    expect(stray.err).toContain("All hubs of a cluster share their key");

    const shared = `${target} --encryption-key-file=single/encryption.key`;
    const startTwo = (flags = "") => Promise.all([1, 2].map(() => sh.hub(shared + flags)));
    hubs = await startTwo();
    expect(await exports()).toEqual(expected);
    console.log(`Cluster: ${Object.keys(expected).length} exported files are equal`);

    for (const { process: child } of cluster.members) {
      // A new token is in no cache, so the hubs must find a member that responds.
      const fresh = (await sh.run(`token create root --expires 1h ${cluster.asRoot}`)).trim();
      child.kill("SIGSTOP");
      const statuses = () =>
        Promise.all(hubs.map(async ({ url }) => (await send(url, fresh, "GET /v1/status")).status));
      await expect.poll(statuses).toEqual([200, 200]);
      child.kill("SIGCONT");
    }

    await using kafka = await KafkaCluster.start();
    const withKafka = ` --kafka=${kafka.addresses.join()} --kafka-replicas=1`;
    const early = await sh.start(`hub --listen=127.0.0.1:0 ${shared}${withKafka}`).exited;
    expect(early.err).toContain("Other hubs (2) run with another journal");
    await write("on the cluster");
    expected = await exports();
    await stopAll("SIGKILL");
    hubs = await startTwo(withKafka);
    const moves = hubs.flatMap(({ err }) => err.match(/.*Moved the journal.*/g) ?? []);
    expect(moves).toEqual([expect.stringMatching(/"records":[1-9]/)]);
    expect(await exports()).toEqual(expected);
    console.log(`Kafka: ${Object.keys(expected).length} exported files are equal\n${moves[0]}`);

    await write("on Kafka");
    expected = await exports();
    await stopAll("SIGKILL");
    hubs = await startTwo(withKafka);
    expect(await exports()).toEqual(expected);
    for (const end of faults) end();
    await expect.poll(async () => (await call("GET accounts/shop"))["waiting"]).toBe(0);
    await expect.poll(async () => (await call("GET endpoints/app"))["waiting"]).toBe(0);
    expected = await exports();
    await call("POST flush");
    for (const hub of hubs) await hub.stop("SIGTERM");

    const id = /in Kafka \((.+?)\)/.exec((await sh.start(`hub --listen=127.0.0.1:0 ${shared}`).exited).err)![1];
    await kafka.close();
    hubs = await startTwo(` --abandon-journal=${id}`);
    expect(await exports()).toEqual(expected);
    for (const address of CUSTOMERS) {
      expect(channel.texts(address)).toEqual(sent);
      expect(endpoint.events(`shop:${address}`).map(({ data }) => data.text)).toEqual(sent);
    }
    console.log(`${sent.length * CUSTOMERS.length} waiting messages and their webhooks arrived once and in order`);
  },
);
