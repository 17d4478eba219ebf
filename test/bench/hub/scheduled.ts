import { HubProcess } from "../../hub/chaos/deployment/hub-process.ts";
import { cpuSecondsOf, residentBytesOf } from "../system.ts";
import { PROCESSOR_TIME, RATE } from "./channels.ts";
import { type Figures, sample } from "./subjects.ts";
import { arrived, forSeconds, inFlight, MB, openLoop, percentiles, timed } from "./timing.ts";
import { accountName, addAccount, addressOf, serveChannel } from "./whatsapp.ts";
import { BareClient } from "./wire.ts";

// Measures immediate sends while the same people have scheduled messages with the same account.

const PEOPLE = 1000;
const BATCH = 500;
/** A batch for few people is accepted faster. */
const IN_A_ROW = 100;
const STEADY_PER_SECOND = 500;
const DAY_MS = 86_400_000;

export async function scheduled(dataDir: string, messages: number, seconds: number): Promise<Figures> {
  const arrivals = new Map<number, number>();
  using mock = await serveChannel(arrivals);
  await using hub = await HubProcess.open(dataDir);
  await addAccount(hub, mock.url, 0);
  const account = accountName(0);
  const post = (client: BareClient, body: object): Promise<number> =>
    client.postUntilAccepted("/v1/messages", `authorization: ${hub.authorization}`, JSON.stringify(body));
  const reminder = (index: number) => ({
    account,
    to: addressOf(Math.floor(index / IN_A_ROW) % PEOPLE),
    text: "Your appointment is tomorrow",
    sendAt: new Date(Date.now() + (1 + (index % 300)) * DAY_MS).toISOString(),
  });
  const fillMs = await timed(async () => {
    using client = new BareClient(hub.port);
    const postBatch = (batch: number) =>
      post(client, { messages: Array.from({ length: BATCH }, (_, at) => reminder(batch * BATCH + at)) });
    await inFlight(4, (batch) => batch * BATCH < messages, postBatch);
  });

  // The response waits until the queues have been loaded and the journal has been read.
  const start = () => hub.start().then(() => hub.json("GET", `accounts/${account}`));
  await hub.stop("SIGTERM");
  const afterStopMs = await timed(start);
  await hub.stop("SIGKILL");
  const afterKillMs = await timed(start);
  const restarted = residentBytesOf(hub.pid);

  using client = new BareClient(hub.port);
  let count = 0;
  const send = (): Promise<number> => {
    const index = count++;
    return post(client, { account, to: addressOf(index % PEOPLE), text: sample(index).text });
  };
  const saturate = (more: () => boolean) => inFlight(64, more, send).then(() => arrived(arrivals, count));
  const isWarmingUp = forSeconds(seconds / 2);
  await saturate(() => isWarmingUp() || count < PEOPLE);
  const first = count;
  const steady = await openLoop(STEADY_PER_SECOND, seconds, send);
  await arrived(arrivals, count);
  const untilArrival = steady.map(({ dueMs }, at) => arrivals.get(first + at)! - dueMs);
  const base = { count, cpuSeconds: cpuSecondsOf(hub.pid) };
  const ms = await timed(() => saturate(forSeconds(seconds)));
  return {
    [RATE]: (1000 * (count - base.count)) / ms,
    [PROCESSOR_TIME]: (1e6 * (cpuSecondsOf(hub.pid) - base.cpuSeconds)) / (count - base.count),
    ...percentiles(`at ${STEADY_PER_SECOND}/s, until it has arrived`, untilArrival, 50, 99),
    "resident memory after a restart, with the store (MB)": restarted / MB,
    "start after SIGTERM (ms)": afterStopMs,
    "start after kill -9 (ms)": afterKillMs,
    ...(messages > 0 && { "scheduled in batches (messages/s)": (1000 * messages) / fillMs }),
  };
}
