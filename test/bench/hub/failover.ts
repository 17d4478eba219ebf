import { setTimeout as delay } from "node:timers/promises";
import { Deployment } from "../../hub/chaos/deployment/deployment.ts";
import type { KafkaBroker, KafkaCluster } from "../../support/kafka.ts";
import { type Figures, sample, type Table } from "./subjects.ts";
import { arrived } from "./timing.ts";
import { accountName, addAccount, addressOf, CHECKED, numberIn, sent } from "./whatsapp.ts";
import { BareClient, serveBare } from "./wire.ts";

// Pauses one of three brokers with SIGSTOP while messages are sent. Each broker is also in `--kafka`, and is an in-sync
// replica of all partitions that it does not lead.

export const LEADERS_CHANGED = "Kafka has changed the leaders (s)";
export const SENDS_RESUMED = "sends have resumed (s)";

const TOPIC = "failover";
const PER_SECOND = 20;
const PEOPLE = 100;
const POLL_MS = 100;

export async function failover(directory: string): Promise<Table> {
  const flags = ["--partitions=12", `--kafka-topic=${TOPIC}`];
  await using deployment = await Deployment.start({ directory, hubs: 1, kafka: { brokers: 3 }, flags });
  const [hub, kafka] = [deployment.hubs[0]!, deployment.kafka!];
  const arrivals = new Map<number, number>();
  using channel = await serveBare((_, body) => {
    const message = numberIn(body);
    if (message === undefined) return CHECKED;
    if (!arrivals.has(message)) arrivals.set(message, performance.now());
    return sent(message);
  });
  using client = new BareClient(hub.port);
  await addAccount(hub, channel.url, 0);
  let offered = 0;
  const offer = (): void => {
    const message = offered++;
    const body = { account: accountName(0), to: addressOf(message % PEOPLE), text: sample(message).text };
    const headers = `authorization: ${hub.authorization}\r\nidempotency-key: key-${message}`;
    void client.postUntilAccepted("/v1/messages", headers, JSON.stringify(body));
  };

  async function pause(broker: KafkaBroker, meanwhile?: () => Promise<unknown>): Promise<Figures> {
    await until(kafka, kafka.brokers, ({ isr }) => isr.length === kafka.brokers.length);
    const load = setInterval(offer, 1000 / PER_SECOND);
    await delay(1000);
    broker.pause();
    const [first, pausedMs] = [offered, performance.now()];
    const since = (timeMs: number): number => (timeMs - pausedMs) / 1000;
    const finished = meanwhile?.().then(() => performance.now());
    const others = kafka.brokers.filter((each) => each !== broker);
    await until(kafka, others, ({ isr }) => !isr.includes(broker.id));
    const changedMs = performance.now();
    clearInterval(load);
    await arrived(arrivals, offered);
    const late = [...arrivals].flatMap(([message, timeMs]) => (message >= first ? timeMs : []));
    const caughtUpMs = Math.max(...late);
    const figures = {
      [LEADERS_CHANGED]: since(changedMs),
      [SENDS_RESUMED]: since(Math.min(...late)),
      "the last waiting message is at the channel (s)": since(caughtUpMs),
      "that is after Kafka's change (s)": (caughtUpMs - changedMs) / 1000,
      ...(finished !== undefined && { "the second hub is ready (s)": since(await finished) }),
    };
    broker.resume();
    return figures;
  }

  async function otherLeader(): Promise<KafkaBroker> {
    const leaders = (await partitionsOf(kafka, kafka.brokers)).map(({ leader }) => kafka.brokers[leader]!);
    return leaders.find((broker) => broker !== kafka.controller) ?? leaders[0]!;
  }

  // A broker that has restarted has no producer ids in stock, and needs the controller to get some.
  for (const broker of kafka.brokers.filter((each) => each !== kafka.controller)) {
    await broker.stop();
    await broker.start();
    await until(kafka, kafka.brokers, ({ isr }) => isr.includes(broker.id));
  }
  return {
    "the controller": await pause(kafka.controller),
    "another leader": await pause(await otherLeader()),
    "and a hub starts": await pause(await otherLeader(), () => deployment.addHub()),
  };
}

type Partition = { readonly leader: number; readonly isr: readonly number[] };

async function partitionsOf(kafka: KafkaCluster, brokers: readonly KafkaBroker[]): Promise<Partition[]> {
  const { topics } = await kafka.admin((admin) => admin.metadata({ topics: [TOPIC] }), brokers);
  return topics.get(TOPIC)!.partitions;
}

/** Resolves when one of the brokers reports that all partitions meet a condition. */
async function until(
  kafka: KafkaCluster,
  brokers: readonly KafkaBroker[],
  holds: (partition: Partition) => boolean,
): Promise<void> {
  while (!(await partitionsOf(kafka, brokers)).every(holds)) await delay(POLL_MS);
}
