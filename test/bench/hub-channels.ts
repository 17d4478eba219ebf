import { fork } from "node:child_process";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { HubProcess } from "../hub/delivery/hub-process.ts";
import { type Figures, sample } from "./hub-subjects.ts";
import { forSeconds, inFlight, MB, percentiles, timed } from "./hub-timing.ts";
import { BareClient, type Reply, serveBare } from "./hub-wire.ts";
import { cpuSecondsOf, residentBytesOf } from "./system.ts";

// Measures sending and receiving through a WhatsApp account whose pace is lifted.

export const SETUPS = ["hub", "hub with an endpoint", "express"] as const;
export const PROCESSOR_TIME = "processor time for a message (µs)";
export type Direction = "deliver" | "receive";

const PEOPLE = 1000;
const STEADY_PER_SECOND = 500;
const BATCH = 500;
const STALL_MS = 60_000;
const [PHONE_NUMBER_ID, APP_SECRET] = ["106540352242922", "0123456789abcdef0123456789abcdef"];
const EXPIRED_TOKEN = JSON.stringify({ error: { code: 190, type: "OAuthException", message: "Session has expired" } });

const addressOf = (index: number): string => String(4915100000000 + (index % PEOPLE));
const outgoing = (index: number) => ({ account: "shop", to: addressOf(index), text: sample(index).text });

function incoming(index: number): string {
  const [from, timestamp] = [addressOf(index), String(Math.floor(Date.now() / 1000))];
  const value = {
    messaging_product: "whatsapp",
    metadata: { display_phone_number: "15550783881", phone_number_id: PHONE_NUMBER_ID },
    contacts: [{ profile: { name: "Ann" }, wa_id: from }],
    messages: [{ from, id: `wamid.in${index}`, timestamp, type: "text", text: { body: sample(index).text } }],
  };
  const entry = [{ id: "102290129340398", changes: [{ field: "messages", value }] }];
  return JSON.stringify({ object: "whatsapp_business_account", entry });
}

/** Plays the channel and the endpoint, and notes when each message reaches them. */
class Recipients {
  readonly arrivals = { channel: new Map<number, number>(), endpoint: new Map<number, number>() };
  isTokenValid = true;

  respond(head: string, body: string): Reply {
    if (!this.isTokenValid) return [401, EXPIRED_TOKEN];
    const number = /Message (\d+):/.exec(body)?.[1];
    if (number === undefined) return [200, `{"id":"${PHONE_NUMBER_ID}"}`];
    if (head.startsWith("POST /events")) {
      // The last event of a message completes it.
      if (!body.includes('"message.accepted"')) this.arrivals.endpoint.set(Number(number), performance.now());
      return [200, "{}"];
    }
    this.arrivals.channel.set(Number(number), performance.now());
    return [200, `{"messaging_product":"whatsapp","messages":[{"id":"wamid.out${number}"}]}`];
  }
}

async function arrived(arrivals: ReadonlyMap<number, number>, count: number): Promise<void> {
  for (let size = -1, sinceMs = 0; arrivals.size < count;) {
    await delay(5);
    if (arrivals.size !== size) [size, sinceMs] = [arrivals.size, performance.now()];
    if (performance.now() - sinceMs > STALL_MS) throw new Error(`Only ${size} of ${count} messages have arrived`);
  }
}

function addAccount(hub: HubProcess, apiUrl: string, token = "first"): Promise<unknown> {
  const secrets = { token, appSecret: APP_SECRET, verifyToken: "verify" };
  const pace = { perSecond: 1e6, perSecondInConversation: 1e6 };
  return hub.json("PUT", "accounts/shop", {
    ...{ type: "whatsapp", phoneNumberId: PHONE_NUMBER_ID, apiUrl },
    ...secrets,
    ...pace,
  });
}

async function startBaseline(target: string) {
  const child = fork(join(import.meta.dirname, "hub-baseline.ts"), [target]);
  const [port] = (await once(child, "message")) as [number];
  const stop = async (): Promise<void> => {
    child.kill();
    await once(child, "exit");
  };
  return { pid: child.pid!, port, authorization: "", [Symbol.asyncDispose]: stop };
}

/** Repeats a request that the hub sheds. Returns how often that happened. */
async function postUntilAccepted(client: BareClient, path: string, header: string, body: string): Promise<number> {
  for (let shed = 0; ; shed++) {
    const [status, text] = await client.post(path, header, body);
    if (status < 300) return shed;
    if (status !== 503) throw new Error(`POST ${path}: ${text}`);
    await delay(10);
  }
}

/** Starts calls on schedule, however slow the earlier ones are. Returns when each was due and when it ended. */
async function openLoop(count: number, work: () => Promise<unknown>): Promise<{ dueMs: number; endMs: number }[]> {
  const startMs = performance.now();
  const calls = [];
  for (let index = 0; index < count; index++) {
    const dueMs = startMs + (1000 * index) / STEADY_PER_SECOND;
    while (performance.now() < dueMs) await delay(1);
    calls.push(work().then(() => ({ dueMs, endMs: performance.now() })));
  }
  return Promise.all(calls);
}

export async function traffic(
  dataDir: string,
  direction: Direction,
  setup: (typeof SETUPS)[number],
  seconds: number,
): Promise<Figures> {
  const recipients = new Recipients();
  using mock = await serveBare((head, body) => recipients.respond(head, body));
  await using server = setup === "express" ? await startBaseline(mock.url) : await HubProcess.open(dataDir);
  if (server instanceof HubProcess) {
    await addAccount(server, mock.url);
    if (setup !== "hub") await server.json("PUT", "endpoints/app", { url: `${mock.url}/events` });
  }
  const { channel, endpoint } = recipients.arrivals;
  // Without an endpoint, a received message has arrived when its hook gets the response.
  const isStoredOnly = direction === "receive" && setup === "hub";
  const arrivals = setup === "hub with an endpoint" ? endpoint : channel;

  using client = new BareClient(server.port);
  let [count, shed] = [0, 0];
  const post = async (): Promise<void> => {
    const index = count++;
    const body = direction === "deliver" ? JSON.stringify(outgoing(index)) : incoming(index);
    const [path, header] =
      direction === "deliver"
        ? ["/v1/messages", `authorization: ${server.authorization}`]
        : [
            "/v1/hooks/shop",
            `x-hub-signature-256: sha256=${createHmac("sha256", APP_SECRET).update(body).digest("hex")}`,
          ];
    const repeats = await postUntilAccepted(client, path, header, body);
    shed += repeats;
    if (isStoredOnly) arrivals.set(index, performance.now());
  };
  const saturate = async (more: () => boolean): Promise<void> => {
    await inFlight(64, more, post);
    await arrived(arrivals, count);
  };

  // The warm-up creates every person, and lets the compiler optimize.
  const isWarmingUp = forSeconds(seconds / 2);
  await saturate(() => isWarmingUp() || count < PEOPLE);
  const first = count;
  const before = { memory: residentBytesOf(server.pid) };
  shed = 0;
  // This phase is long enough to include garbage collections and new log segments at their usual rate.
  const steady = await openLoop(3 * STEADY_PER_SECOND * seconds, post);
  await arrived(arrivals, count);
  const untilArrival = steady.map(({ dueMs }, at) => arrivals.get(first + at)! - dueMs);
  const untilResponse = steady.map(({ dueMs, endMs }) => endMs - dueMs);

  const start = { count, server: cpuSecondsOf(server.pid), load: cpuSecondsOf(process.pid) };
  const ms = await timed(() => saturate(forSeconds(seconds)));
  const microseconds = (cpuSeconds: number): number => (1e6 * cpuSeconds) / (count - start.count);
  return {
    "64 requests in flight (messages/s)": (1000 * (count - start.count)) / ms,
    [PROCESSOR_TIME]: microseconds(cpuSecondsOf(server.pid) - start.server),
    "the same for the load and the mock (µs)": microseconds(cpuSecondsOf(process.pid) - start.load),
    "resident memory (MB)": residentBytesOf(server.pid) / MB,
    "its growth for a message (KB)": (residentBytesOf(server.pid) - before.memory) / (count - first) / 1000,
    ...percentiles(`at ${STEADY_PER_SECOND}/s, until the response`, untilResponse, 50, 99),
    ...percentiles(`at ${STEADY_PER_SECOND}/s, until it has arrived`, untilArrival, 50, 99),
    "requests that got a 503": shed,
  };
}

/** Lets messages wait for an account whose token has expired, restarts the hub twice, and then replaces the token. */
export async function backlog(dataDir: string, messages: number): Promise<Figures> {
  const recipients = new Recipients();
  recipients.isTokenValid = false;
  using mock = await serveBare((head, body) => recipients.respond(head, body));
  await using hub = await HubProcess.open(dataDir);
  await addAccount(hub, mock.url);
  const before = residentBytesOf(hub.pid);
  using client = new BareClient(hub.port);
  const postBatch = (batch: number): Promise<number> => {
    const body = { messages: Array.from({ length: BATCH }, (_, at) => outgoing(batch * BATCH + at)) };
    return postUntilAccepted(client, "/v1/messages", `authorization: ${hub.authorization}`, JSON.stringify(body));
  };
  const allWait = async (): Promise<void> => {
    while ((await hub.json<{ waiting: number }>("GET", "accounts/shop")).waiting < messages) await delay(20);
  };
  const acceptMs = await timed(() => inFlight(2, (batch) => batch * BATCH < messages, postBatch).then(allWait));
  const filled = residentBytesOf(hub.pid);

  await hub.stop("SIGKILL");
  const afterKillMs = await timed(() => hub.start().then(allWait));
  const stopMs = await timed(() => hub.stop("SIGTERM"));
  const afterStopMs = await timed(() => hub.start().then(allWait));
  const restarted = residentBytesOf(hub.pid);

  recipients.isTokenValid = true;
  await addAccount(hub, mock.url, "second");
  const sendMs = await timed(() => arrived(recipients.arrivals.channel, messages));
  return {
    "accepted in batches (messages/s)": (1000 * messages) / acceptMs,
    "resident memory when empty (MB)": before / MB,
    "resident memory when all wait (MB)": filled / MB,
    "resident memory after a restart (MB)": restarted / MB,
    "start after kill -9 (ms)": afterKillMs,
    "stop with SIGTERM (ms)": stopMs,
    "start after SIGTERM (ms)": afterStopMs,
    "sent with a new token (messages/s)": (1000 * messages) / sendMs,
  };
}
