import { isDeepStrictEqual } from "node:util";
import { type Message, type MessageEvent, SENDING_STATUSES } from "../../../../hub/history/model/schema.ts";
import { quantile } from "../../../support/quantile.ts";
import { type Call, failureDuring, type Period } from "../calls.ts";
import type { Findings } from "../findings.ts";

// Checks the rules of delivery against a record of what clients, channels and endpoints saw. It does no I/O.

/** A message of the load. Each of its parts contains a mark that occurs nowhere else. */
export interface Entry {
  readonly marks: readonly string[];
  readonly direction: "in" | "out" | "group";
  /** The id in each response to its requests. */
  readonly ids: string[];
  /** The time at which it was first sent to the hub. */
  readonly startedMs: number;
  /** The time at which a hub first confirmed it. Messages that the hub polls have none. */
  confirmedMs?: number;
  /** The channel rejected it, or it was given too little time. */
  mayFail: boolean;
}

export interface Conversation {
  readonly person: string;
  readonly isHealthy: boolean;
  readonly entries: readonly Entry[];
  /** The person's screen, in order. */
  readonly shown: readonly (Call & { readonly marks: readonly string[] })[];
  /** The arrivals at each endpoint, in order. */
  readonly events: Readonly<Record<string, readonly (Call & MessageEvent & { readonly webhookId: string })[]>>;
  /** The events of each follower, over all its connections. */
  readonly followers: readonly (readonly MessageEvent[])[];
  /** The last change that each read showed, and the last one that was acknowledged before it began. */
  readonly reads: readonly { readonly changed: number; readonly acknowledged: number }[];
  readonly history: { readonly changed: number; readonly messages: readonly Message[] };
}

/** The time from a fault until everything has recovered. */
export interface FaultPeriod extends Period {
  readonly kind: string;
  /** Nothing could become durable in this time. */
  readonly withoutJournal?: Period | undefined;
}

export interface Recording {
  readonly conversations: readonly Conversation[];
  /** The endpoint that never fails. */
  readonly healthyEndpoint: string;
  /** The periods in which latencies are compared. */
  readonly periods: Readonly<Record<string, Period>>;
  readonly faults?: readonly FaultPeriod[];
  readonly repairedMs: number;
}

const STORED_AS = { in: "received", out: "accepted", group: "of groups and their copies" } as const;

export const marksIn = (text: string): string[] => [...new Set(text.match(/(?<![\w-])mk\d+[a-z](?![\w-])/g))];

export function check(recording: Recording, findings: Findings): void {
  for (const conversation of recording.conversations) {
    const stored = storedByMark(conversation, findings);
    checkOutcomes(conversation, stored, recording.healthyEndpoint, findings);
    checkChannel(conversation, stored, findings);
    for (const endpoint of Object.keys(conversation.events)) checkEndpoint(conversation, endpoint, findings);
    checkReaders(conversation, recording.healthyEndpoint, findings);
    checkCopies(conversation, recording.conversations, findings);
  }
  checkFaults(recording, checkIsolation(recording, findings), findings);
}

/** Rule 2: each request and delivery made one message, however often it was repeated. */
function storedByMark({ person, entries, history }: Conversation, findings: Findings): Map<string, Message> {
  const byText = Map.groupBy(history.messages, ({ text }) => text);
  const stored = new Map<string, Message>();
  let lastReceived = 0;
  for (const { marks, ids, direction } of entries) {
    const name = `${marks.at(-1)} of ${person}`;
    const [message, ...others] = byText.get(marks.at(-1)) ?? [];
    findings.require(message !== undefined, 1, `${name} was confirmed, but is not in the history`);
    if (message === undefined) continue;
    findings.require(others.length === 0, 2, `${name} is in the history ${others.length + 1} times`);
    findings.require(!ids.some((id) => id !== message.id), 2, `${name} got the ids ${ids.join(", ")}`);
    findings.count(`2 messages ${STORED_AS[direction]}, each stored once`);
    for (const mark of marks) stored.set(mark, message);
    if (direction !== "in") continue;
    findings.require(message.position > lastReceived, 3, `${name} is stored before an earlier delivery`);
    lastReceived = message.position;
  }
  findings.require(history.messages.length <= entries.length, 2, `${person} has messages that nobody wrote`);
  return stored;
}

/** Rule 1: each accepted message reached the channel, or an event says why not. */
function checkOutcomes(
  { person, entries, shown, events }: Conversation,
  stored: ReadonlyMap<string, Message>,
  endpoint: string,
  findings: Findings,
): void {
  const seen = new Set(shown.flatMap(({ marks }) => marks));
  const failed = new Set(events[endpoint]?.filter(({ type }) => type === "message.failed").map(({ data }) => data.id));
  for (const { marks, direction, mayFail } of entries) {
    const message = stored.get(marks[0] ?? "");
    if (direction !== "out" || message === undefined) continue;
    const name = `${marks.at(-1)} of ${person}`;
    if (message.status === "failed") {
      findings.require(failed.has(message.id), 1, `${name} failed without an event`);
      findings.require(mayFail, 1, `${name} failed without a cause: ${JSON.stringify(message.error)}`);
      findings.count(`1 messages that have a failed event: ${message.error?.reason}`);
    } else {
      findings.require(message.status !== "accepted", 1, `${name} is still waiting`);
      findings.require(!marks.some((mark) => !seen.has(mark)), 1, `${name} is ${message.status}, but a part is unseen`);
      findings.count("1 messages that reached the channel");
    }
  }
}

function timesOf(earlier: Call, later: Call): string {
  const [first, second] = [earlier, later].map(({ atMs }) => (atMs / 1000).toFixed(1));
  return `by ${earlier.life === later.life ? "the same" : "another"} process (at ${first} s and ${second} s)`;
}

/** Rules 3 and 4 for the channel. Bulk messages have an order of their own. */
function checkChannel({ person, shown }: Conversation, stored: ReadonlyMap<string, Message>, findings: Findings): void {
  const lastPosition = { normal: 0, bulk: 0 };
  const lastCall = new Map<string, number>();
  const lastPart = new Map<Message, string>();
  for (const [at, { marks, life }] of shown.entries()) {
    const [mark = ""] = marks;
    const name = `${mark} of ${person}`;
    const message = stored.get(mark);
    findings.require(message !== undefined, 2, `${name} reached the channel, but is not in this history`);
    if (message === undefined) continue;
    const kind = message.bulk === true ? "bulk" : "normal";
    findings.require(message.position >= lastPosition[kind], 3, `${name} reached the channel after a later message`);
    findings.count("3 calls to channels, in the order of the history");
    lastPosition[kind] = message.position;

    const earlierAt = lastCall.get(mark);
    if (earlierAt !== undefined) {
      findings.require(lastPart.get(message) === mark, 3, `${name} was sent again after a later part`);
      const { life: earlierLife, respondedMs } = shown[earlierAt]!;
      const wasLastCall = earlierAt + 1 === at || shown[earlierAt + 1]?.life !== earlierLife;
      const failure = wasLastCall ? failureDuring(shown[earlierAt]!) : undefined;
      const isExplained = failure === "kill -9" ? life !== earlierLife : failure !== undefined;
      const cause = respondedMs === undefined ? "a lost response" : isExplained && `${failure} during the call`;
      findings.require(cause !== false, 4, `${name} was sent again ${timesOf(shown[earlierAt]!, shown[at]!)}`);
      findings.count(`4 duplicates after ${cause || "no fault"}`);
    }
    lastCall.set(mark, at);
    lastPart.set(message, mark);
  }
}

/** Rules 3 and 4 for an endpoint: every change arrives, in order, and a repeated one has the same id and content. */
function checkEndpoint({ person, events, history }: Conversation, endpoint: string, findings: Findings): void {
  type Arrival = Conversation["events"][string][number];
  const arrived = new Map<number, Arrival>();
  const statuses = new Map<string, number>();
  for (const arrival of events[endpoint] ?? []) {
    const { id, changed, status } = arrival.data;
    const name = `change ${changed} of ${person} at "${endpoint}"`;
    const earlier = arrived.get(changed);
    if (earlier === undefined) {
      findings.require(changed === arrived.size + 1, 3, `${name} came after change ${arrived.size}`);
      const rank = (SENDING_STATUSES as readonly string[]).indexOf(status);
      findings.require(rank >= (statuses.get(id) ?? rank), 3, `${name} moves the status back to ${status}`);
      statuses.set(id, rank);
      findings.count("3 events at endpoints, in order and without a gap");
    } else {
      const content = ({ webhookId, type, timestamp, data }: Arrival) =>
        JSON.stringify([webhookId, type, timestamp, data]);
      findings.require(content(earlier) === content(arrival), 4, `${name} was repeated with another id or content`);
      // A kill during a checkpoint leaves an event in both the journal and the store, so one process can send it twice.
      const isInherited = earlier.life === arrival.life && arrival.life.followsKill === true;
      const failure = isInherited ? "kill -9" : failureDuring(earlier);
      const isExplained = failure !== "kill -9" || isInherited || earlier.life !== arrival.life;
      const cause = earlier.respondedMs === undefined ? "a lost response" : isExplained ? failure : undefined;
      findings.require(cause !== undefined, 4, `${name} was repeated ${timesOf(earlier, arrival)}`);
      findings.count(`4 repeated events with the same webhook-id, after ${cause ?? "no fault"}`);
    }
    arrived.set(changed, arrival);
  }
  const name = `"${endpoint}" for ${person}`;
  findings.require(arrived.size === history.changed, 3, `${name} got ${arrived.size} of ${history.changed} changes`);
  const ids = new Set([...arrived.values()].map(({ webhookId }) => webhookId));
  findings.require(ids.size === arrived.size, 4, `${name} got different events with one webhook-id`);
}

/** Rule 3 for reads and followers. A follower may skip a change only if it gets the whole message later. */
function checkReaders(
  { person, reads, followers, events, history }: Conversation,
  endpoint: string,
  findings: Findings,
): void {
  for (const { changed, acknowledged } of reads) {
    findings.require(changed >= acknowledged, 3, `A read of ${person} showed change ${changed}, not ${acknowledged}`);
    findings.count("3 reads that showed every acknowledged write");
  }
  const changes = new Map(events[endpoint]?.map(({ data }) => [data.changed, data]));
  for (const follower of followers) {
    const skipped = new Set<string | undefined>();
    let last = 0;
    for (const { type, data } of follower) {
      const name = `change ${data.changed} of ${person} at a follower`;
      findings.require(data.changed > last, 3, `${name} came after change ${last}`);
      const differences = differencesOf(data, changes.get(data.changed));
      findings.require(differences.length === 0, 3, `${name} differs from the endpoint's in ${differences.join(", ")}`);
      while (++last < data.changed) skipped.add(changes.get(last)?.id);
      if (type === "message.stored") skipped.delete(data.id);
      last = data.changed;
      findings.count("3 events at followers, in order");
    }
    findings.require(skipped.size === 0 && last === history.changed, 3, `A follower of ${person} missed changes`);
  }
}

/** Describes the fields in which two events differ. */
function differencesOf(first: object, second: object = {}): string[] {
  const [left, right] = [new Map(Object.entries(first)), new Map(Object.entries(second))];
  return [...new Set([...left.keys(), ...right.keys()])]
    .filter((name) => !isDeepStrictEqual(left.get(name), right.get(name)))
    .map((name) => `${name} (${JSON.stringify(left.get(name))} and ${JSON.stringify(right.get(name))})`);
}

/** Rule 3 for the members of groups. */
function checkCopies({ person, history }: Conversation, all: readonly Conversation[], findings: Findings): void {
  const textsOf = (messages: readonly Message[]) =>
    messages.toSorted((a, b) => a.position - b.position).map(({ text }) => text);
  for (const [group, copies] of Map.groupBy(history.messages, (message) => message.group)) {
    if (group === undefined) continue;
    const originals = all.find((each) => each.person === group)?.history.messages ?? [];
    findings.require(
      isDeepStrictEqual(textsOf(copies), textsOf(originals)),
      3,
      `${person} has another order than ${group}`,
    );
    findings.count("3 copies in the order of their group", copies.length);
  }
}

interface Latency {
  readonly startedMs: number;
  readonly ms: number;
  readonly what: string;
}

/** Rule 5: healthy conversations finish while the broken parts still fail. Their latency is reported, not checked. */
function checkIsolation(
  { conversations, healthyEndpoint, periods, repairedMs }: Recording,
  findings: Findings,
): Latency[] {
  const latencies: Latency[] = [];
  for (const { person, entries, shown, events } of conversations.filter(({ isHealthy }) => isHealthy)) {
    const arrived = {
      out: new Map(shown.flatMap(({ marks, atMs }) => marks.map((mark) => [mark, atMs] as const))),
      in: new Map(events[healthyEndpoint]?.map(({ data, atMs }) => [data.text, atMs] as const).reverse()),
    };
    for (const { marks, direction, startedMs } of entries) {
      const arrivedMs = arrived[direction === "out" ? "out" : "in"].get(marks.at(-1)!) ?? Infinity;
      findings.require(arrivedMs < repairedMs, 5, `${marks.at(-1)} of ${person} waited for the broken parts`);
      const what = direction === "out" ? "request to channel" : "channel to endpoint";
      if (direction !== "group") latencies.push({ startedMs, ms: arrivedMs - startedMs, what });
    }
  }
  for (const [period, { fromMs, toMs }] of Object.entries(periods)) {
    const within = latencies.filter(({ startedMs }) => startedMs >= fromMs && startedMs < toMs);
    for (const [what, list] of Map.groupBy(within, (each) => each.what)) {
      const times = list.map(({ ms }) => ms);
      for (const percent of [50, 99])
        findings.count(`5 ${what}, p${percent} in ms, ${period}`, Math.round(quantile(times, percent / 100)));
    }
  }
  return latencies;
}

/** Rule 1: nothing is confirmed without the journal. The longest wait during each kind of fault is reported. */
function checkFaults(
  { conversations, faults = [] }: Recording,
  latencies: readonly Latency[],
  findings: Findings,
): void {
  const entries = [...new Set(conversations.flatMap((conversation) => conversation.entries))];
  const waits = entries.flatMap(({ startedMs, confirmedMs }) =>
    confirmedMs === undefined ? [] : { startedMs, ms: confirmedMs - startedMs, what: "request to response" },
  );
  for (const { kind, fromMs, toMs, withoutJournal } of faults) {
    for (const { startedMs, ms, what } of [...waits, ...latencies])
      if (startedMs < toMs && startedMs + ms > fromMs) findings.peak(`gap ${kind}: ${what}`, ms);
    if (withoutJournal === undefined) continue;
    for (const { marks, startedMs, confirmedMs = Infinity } of entries) {
      if (startedMs < withoutJournal.fromMs || startedMs > withoutJournal.toMs) continue;
      findings.require(confirmedMs > withoutJournal.toMs, 1, `${marks.at(-1)} was confirmed without the journal`);
      findings.count("1 messages offered without a journal, none confirmed before its return");
    }
  }
}
