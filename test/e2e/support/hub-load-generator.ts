import { existsSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { request } from "node:https";
import { json, text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

// Runs in a pod. It sends messages through the hub's Service, and is also the channel of the account "sms".

export interface HubLoadResult {
  /** Messages that got a 202. */
  readonly acknowledged: number;
  /** Messages that reached the channel. */
  readonly delivered: number;
  /** Messages that are missing from the channel or the history. */
  readonly lost: number;
  /** Further copies at the channel or in the history. */
  readonly duplicates: number;
  /** People whose messages reached the channel or the history in another order. */
  readonly reordered: number;
  /** Requests that were repeated, by their cause. */
  readonly errors: Readonly<Record<string, number>>;
  /** The longest time that any message needed to get its 202. */
  readonly longestGapMs: number;
}

const [url = ""] = process.argv.slice(2);
const PEOPLE = 32;
const PAUSE_MS = 1000;
const DRAIN_MS = 45_000;
const ca = readFileSync("/tls/ca.crt");
const authorization = `Bearer ${readFileSync("/tls/token", "utf8")}`;

const figures = { acknowledged: 0, longestGapMs: 0, errors: {} as Record<string, number> };
const people = Array.from({ length: PEOPLE }, () => ({ accepted: [] as string[], delivered: [] as string[] }));

createServer((incoming, response) => {
  void json(incoming).then((body) => {
    const message = body as { address: string; text: string };
    people[Number(message.address)]?.delivered.push(message.text);
    response.end();
  });
}).listen(8080);

function attempt(path: string, body?: object, key = ""): Promise<{ status: number; body: string }> {
  const headers = { authorization, ...(body && { "content-type": "application/json", "idempotency-key": key }) };
  const options = { method: body ? "POST" : "GET", headers, ca, signal: AbortSignal.timeout(20_000) };
  return new Promise((resolve, reject) => {
    request(url + path, options, (response) => {
      text(response).then((received) => resolve({ status: response.statusCode ?? 0, body: received }), reject);
    })
      .on("error", reject)
      .end(JSON.stringify(body));
  });
}

/** Repeats a request after a 5xx response or a broken connection, as the manual advises. */
async function call(path: string, body?: object, key?: string): Promise<string> {
  for (;;) {
    const result = await attempt(path, body, key).catch((error: unknown) => String((error as { code: unknown }).code));
    if (typeof result !== "string" && result.status < 300) return result.body;
    if (typeof result !== "string" && result.status < 500) throw new Error(`${path}: ${result.body}`);
    const cause =
      typeof result === "string" ? result : `${result.status} ${/"detail":"([^"]*)/.exec(result.body)?.[1]}`;
    figures.errors[cause] = (figures.errors[cause] ?? 0) + 1;
    await sleep(100);
  }
}

const progress = setInterval(() => console.log(JSON.stringify(figures)), 500);
await Promise.all(
  people.map(async ({ accepted }, person) => {
    await sleep((person * PAUSE_MS) / PEOPLE);
    while (!existsSync("/tmp/stop")) {
      const [key, startedMs] = [`${person}-${accepted.length}`, Date.now()];
      await call("/v1/messages", { account: "sms", to: String(person), text: key }, key);
      accepted.push(key);
      figures.acknowledged += 1;
      figures.longestGapMs = Math.max(figures.longestGapMs, Date.now() - startedMs);
      await sleep(PAUSE_MS);
    }
  }),
);

const deadlineMs = Date.now() + DRAIN_MS;
const isWaiting = (): boolean => people.some(({ accepted, delivered }) => new Set(delivered).size < accepted.length);
while (isWaiting() && Date.now() < deadlineMs) await sleep(100);

const counts = { delivered: 0, lost: 0, duplicates: 0, reordered: 0 };
for (const [person, { accepted, delivered }] of people.entries()) {
  const page = JSON.parse(await call(`/v1/people/sms:${person}/messages?limit=1000`)) as { items: { text: string }[] };
  const copies = [delivered, page.items.map((message) => message.text).toReversed()];
  counts.delivered += new Set(delivered).size;
  counts.lost += accepted.filter((key) => copies.some((copy) => !copy.includes(key))).length;
  for (const copy of copies) counts.duplicates += copy.length - new Set(copy).size;
  if (copies.some((copy) => [...new Set(copy)].join() !== accepted.join())) counts.reordered += 1;
}
clearInterval(progress);
const result: HubLoadResult = { ...figures, ...counts };
process.stdout.write(`${JSON.stringify({ type: "result", ...result })}\n`, () => process.exit());
