import { execFileSync, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Admin } from "@platformatic/kafka";
import { createCa, issueCertificate } from "../../common/certificates/pki.ts";
import { cachePath } from "./cache.ts";
import { Child } from "./child.ts";
import { temporaryFolder } from "./folder.ts";
import { freePort } from "./free-port.ts";

// Real Kafka brokers for tests. `node test/support/kafka.ts` installs them, which needs Java 25 and Maven.

/** The version must match kafka.pom.xml. */
const JARS = cachePath("kafka-4.4.0");
/** The first records of a cluster's metadata. With a copy, a broker needs no second JVM to format its storage. */
const BOOTSTRAP = `${JARS}.checkpoint`;
const FIRST_CHECKPOINT = "__cluster_metadata-0/00000000000000000000-0000000000.checkpoint";
/** The classes that a broker loads, parsed and verified. A JVM of another version ignores this archive. */
const CLASSES = `${JARS}.jsa`;
/** These options shorten the start and save memory, at the cost of peak throughput. */
const CHEAP_JVM = ["-Xmx384m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"];

/** Users of the SASL listeners, with every mechanism. `hub` has no permissions until a test grants them. */
export const KAFKA_USERS = { admin: "admin-secret", hub: "hub-secret" } as const;

/** Whether brokers can start here. With `CONCORD_TEST_KAFKA=required` it throws instead of returning false. */
export function hasKafka(): boolean {
  if (existsSync(CLASSES) && spawnSync("java", ["-version"]).status === 0) return true;
  if (process.env["CONCORD_TEST_KAFKA"] !== "required") return false;
  throw new Error("The tests need Kafka. Install Java 25 and Maven, then run: node test/support/kafka.ts");
}

export interface KafkaClusterOptions {
  /** Each broker is also a controller. The default is 1. */
  readonly brokers?: 1 | 3;
  /** The time after which a silent broker loses its partitions. Kafka's default is 9,000. */
  readonly sessionTimeoutMs?: number;
  /** Returns the port that a broker announces instead of each of its own, for a proxy in front of it. */
  readonly advertise?: (port: number, id: number, listener: keyof Ports) => Promise<number> | number;
  /** Adds the listeners of `broker.secure`, and turns on ACLs. */
  readonly secure?: boolean;
  /** Broker settings that override all others. */
  readonly properties?: Readonly<Record<string, string | number | boolean>>;
  /** Replaces the options that make the JVM cheap, for benchmarks. */
  readonly jvmOptions?: readonly string[];
}

const LISTENERS = {
  client: "PLAINTEXT",
  replication: "PLAINTEXT",
  controller: "PLAINTEXT",
  mtls: "SSL",
  sasl: "SASL_PLAINTEXT",
  sasltls: "SASL_SSL",
} as const;
type Ports = Record<keyof typeof LISTENERS, number>;

const loopback = (port: number | undefined): string => `127.0.0.1:${port}`;

export class KafkaBroker {
  /** Kafka's node id, counted from 0. */
  readonly id: number;
  /** The port of the listener for clients without TLS and SASL. */
  readonly port: number;
  /** Addresses that require a client certificate, SASL, and SASL over TLS. */
  readonly secure: { readonly mtls: string; readonly sasl: string; readonly saslTls: string };
  readonly #arguments: readonly string[];
  #child: Child | undefined;

  constructor(id: number, ports: Ports, javaArguments: readonly string[]) {
    this.id = id;
    this.port = ports.client;
    this.secure = { mtls: loopback(ports.mtls), sasl: loopback(ports.sasl), saslTls: loopback(ports.sasltls) };
    this.#arguments = javaArguments;
  }

  get pid(): number | undefined {
    return this.#child?.isRunning === true ? this.#child.pid : undefined;
  }

  /** Resolves when the broker serves clients. A majority of the brokers must be running for that. */
  async start(): Promise<void> {
    this.#child = new Child("java", this.#arguments);
    await this.#child.printed(/Kafka Server started/);
  }

  /** Shuts the broker down gracefully, so that it hands over its partitions first. */
  async stop(): Promise<void> {
    await this.#child?.stop("SIGTERM");
  }

  async kill(): Promise<void> {
    await this.#child?.stop();
  }

  async restart(): Promise<void> {
    await this.kill();
    await this.start();
  }

  pause(): void {
    this.#child?.process.kill("SIGSTOP");
  }

  resume(): void {
    this.#child?.process.kill("SIGCONT");
  }
}

export class KafkaCluster implements AsyncDisposable {
  readonly brokers: KafkaBroker[] = [];
  /** The advertised addresses, for `--kafka`. */
  readonly addresses: string[] = [];
  /** PEM files of a secure cluster: its CA, and a client certificate with all permissions. */
  readonly files: { readonly ca: string; readonly cert: string; readonly key: string };
  readonly #folder = temporaryFolder();

  private constructor() {
    const file = (name: string): string => join(this.#folder, name);
    this.files = { ca: file("ca.crt"), cert: file("tls.crt"), key: file("tls.key") };
  }

  static async start(options: KafkaClusterOptions = {}): Promise<KafkaCluster> {
    const cluster = new KafkaCluster();
    try {
      await cluster.#start(options);
      return cluster;
    } catch (error) {
      await cluster.close();
      throw error;
    }
  }

  /** Runs a function with a new admin client, which knows nothing about earlier leaders. */
  async admin<T>(use: (admin: Admin) => Promise<T>, brokers: readonly KafkaBroker[] = this.brokers): Promise<T> {
    const bootstrapBrokers = brokers.filter(({ pid }) => pid !== undefined).map(({ port }) => loopback(port));
    const admin = new Admin({ clientId: "test", bootstrapBrokers, retryDelay: 200, retries: 10 });
    try {
      return await use(admin);
    } finally {
      await admin.close();
    }
  }

  /** Returns the leader of a partition and its in-sync replicas. Leave a paused broker out of `brokers`. */
  async partition(
    topic: string,
    index: number,
    brokers?: readonly KafkaBroker[],
  ): Promise<{ leader: KafkaBroker | undefined; inSync: number[] }> {
    const { topics } = await this.admin((admin) => admin.metadata({ topics: [topic] }), brokers);
    const partition = topics.get(topic)?.partitions[index];
    return { leader: this.brokers[partition?.leader ?? -1], inSync: partition?.isr ?? [] };
  }

  /** The broker that is the active controller. The protocol hides it from clients, so this reads the quorum's state. */
  get controller(): KafkaBroker {
    const state = readFileSync(join(this.#folder, "data-0/__cluster_metadata-0/quorum-state"), "utf8");
    return this.brokers[(JSON.parse(state) as { leaderId: number }).leaderId]!;
  }

  async close(): Promise<void> {
    await Promise.all(this.brokers.map((broker) => broker.kill()));
    rmSync(this.#folder, { recursive: true, force: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #start(options: KafkaClusterOptions): Promise<void> {
    const { brokers = 1, secure = false, sessionTimeoutMs = 9000 } = options;
    const names = Object.keys(LISTENERS).slice(0, secure ? undefined : 3) as (keyof Ports)[];
    const portsBy = (choose: (name: keyof Ports, id: number) => Promise<number> | number): Promise<Ports[]> =>
      Promise.all(
        Array.from({ length: brokers }, async (_, id) => {
          const entries = await Promise.all(names.map(async (name) => [name, await choose(name, id)]));
          return Object.fromEntries(entries) as Ports;
        }),
      );
    const allPorts = await portsBy(freePort);
    const advertised = await portsBy(
      (name, id) => options.advertise?.(allPorts[id]![name], id, name) ?? allPorts[id]![name],
    );
    const listeners = (ports: Ports): string => names.map((name) => `${name}://${loopback(ports[name])}`).join();
    const shared = {
      "process.roles": "broker,controller",
      "controller.quorum.voters": advertised.map((ports, id) => `${id}@${loopback(ports.controller)}`).join(),
      "controller.listener.names": "CONTROLLER",
      "inter.broker.listener.name": "REPLICATION",
      "listener.security.protocol.map": names.map((name) => `${name}:${LISTENERS[name]}`).join(),
      "broker.session.timeout.ms": sessionTimeoutMs,
      "broker.heartbeat.interval.ms": Math.floor(sessionTimeoutMs / 5),
      "auto.create.topics.enable": false,
      "log.cleaner.dedupe.buffer.size": 2 ** 21,
      "log.index.size.max.bytes": 2 ** 20,
      "num.network.threads": 1,
      "num.io.threads": 2,
      ...(secure && (await this.#securityProperties())),
    };
    const clusterId = newId();
    for (const [id, ports] of allPorts.entries()) {
      const data = join(this.#folder, `data-${id}`);
      cpSync(BOOTSTRAP, join(data, FIRST_CHECKPOINT));
      writeProperties(join(data, "meta.properties"), {
        version: 1,
        "cluster.id": clusterId,
        "node.id": id,
        "directory.id": newId(),
      });
      const properties = {
        ...shared,
        "node.id": id,
        "log.dirs": data,
        listeners: listeners(ports),
        "advertised.listeners": listeners(advertised[id]!),
        ...options.properties,
      };
      const file = writeProperties(join(this.#folder, `${id}.properties`), properties);
      this.addresses.push(loopback(advertised[id]!.client));
      this.brokers.push(new KafkaBroker(id, ports, [...javaArguments(options.jvmOptions), "kafka.Kafka", file]));
    }
    await Promise.all(this.brokers.map((broker) => broker.start()));
  }

  async #securityProperties(): Promise<Record<string, string>> {
    const ca = await createCa({ commonName: "kafka", days: 1 });
    const { certificate, privateKey } = await issueCertificate(ca, {
      commonName: "admin",
      days: 1,
      ipAddresses: ["127.0.0.1"],
      usages: ["serverAuth", "clientAuth"],
    });
    const keystore = join(this.#folder, "keystore.pem");
    writeFileSync(keystore, `${privateKey}\n${certificate}`);
    writeFileSync(this.files.ca, ca.certificate);
    writeFileSync(this.files.cert, certificate);
    writeFileSync(this.files.key, privateKey, { mode: 0o600 });
    const users = Object.entries(KAFKA_USERS).map(([name, password]) => `user_${name}="${password}"`);
    const plain = `org.apache.kafka.common.security.plain.PlainLoginModule required ${users.join(" ")};`;
    const scram = "org.apache.kafka.common.security.scram.ScramLoginModule required;";
    const logins = ["sasl", "sasltls"].flatMap((listener): [string, string][] => [
      [`listener.name.${listener}.plain.sasl.jaas.config`, plain],
      [`listener.name.${listener}.scram-sha-256.sasl.jaas.config`, scram],
      [`listener.name.${listener}.scram-sha-512.sasl.jaas.config`, scram],
    ]);
    return {
      "ssl.keystore.type": "PEM",
      "ssl.keystore.location": keystore,
      "ssl.truststore.type": "PEM",
      "ssl.truststore.location": this.files.ca,
      "listener.name.mtls.ssl.client.auth": "required",
      "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
      "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
      "super.users": "User:ANONYMOUS;User:admin;User:CN=admin",
      ...Object.fromEntries(logins),
    };
  }
}

/** Returns an id in Kafka's format, which must not begin with a hyphen. */
const newId = (): string => `A${randomBytes(16).toString("base64url").slice(1)}`;

function writeProperties(path: string, properties: object): string {
  writeFileSync(
    path,
    Object.entries(properties).reduce((text, [key, value]) => `${text}${key}=${value}\n`, ""),
  );
  return path;
}

function javaArguments(jvmOptions: readonly string[] = [...CHEAP_JVM, `-XX:SharedArchiveFile=${CLASSES}`]): string[] {
  const logging = ["defaultLogLevel=warn", "log.kafka.server.KafkaRaftServer=info"];
  return [...jvmOptions, ...logging.map((each) => `-Dorg.slf4j.simpleLogger.${each}`), "-cp", join(JARS, "*")];
}

function download(): void {
  // An interrupted download must not look like an installation.
  const partial = `${JARS}.partial`;
  mkdirSync(partial, { recursive: true });
  const goal = "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies";
  const pom = join(import.meta.dirname, "kafka.pom.xml");
  execFileSync("mvn", ["--batch-mode", "--quiet", "--file", pom, goal, `-DoutputDirectory=${partial}`], {
    stdio: "inherit",
  });
  renameSync(partial, JARS);
}

/** Formats a storage with Kafka's own tool, and keeps the file that is the same for every cluster. */
function saveBootstrap(): void {
  const folder = temporaryFolder();
  const config = writeProperties(join(folder, "properties"), {
    "process.roles": "controller",
    "node.id": 0,
    "controller.quorum.voters": "0@127.0.0.1:1",
    "controller.listener.names": "CONTROLLER",
    listeners: "CONTROLLER://127.0.0.1:1",
    "log.dirs": folder,
  });
  const format = ["kafka.tools.StorageTool", "format", `--cluster-id=${newId()}`, `--config=${config}`];
  for (const mechanism of ["SCRAM-SHA-256", "SCRAM-SHA-512"])
    for (const [name, password] of Object.entries(KAFKA_USERS))
      format.push("--add-scram", `${mechanism}=[name=${name},password=${password}]`);
  execFileSync("java", [...javaArguments(CHEAP_JVM), ...format]);
  cpSync(join(folder, FIRST_CHECKPOINT), BOOTSTRAP);
}

/** Runs a broker once. Its JVM archives the classes that it has loaded when it exits. */
async function saveClasses(): Promise<void> {
  const jvmOptions = [...CHEAP_JVM, `-XX:ArchiveClassesAtExit=${CLASSES}.partial`];
  await using kafka = await KafkaCluster.start({ secure: true, jvmOptions });
  await kafka.admin((admin) => admin.createTopics({ topics: ["first"], partitions: 1, replicas: 1 }));
  await kafka.brokers[0]!.stop();
  renameSync(`${CLASSES}.partial`, CLASSES);
}

if (import.meta.main) {
  if (!existsSync(JARS)) download();
  if (!existsSync(CLASSES)) {
    saveBootstrap();
    await saveClasses();
  }
  console.log(`Kafka is installed in ${JARS}`);
}
