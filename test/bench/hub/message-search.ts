import assert from "node:assert/strict";
import type { SearchResult } from "../../../hub/history/model/schema.ts";
import { HubProcess } from "../../hub/chaos/deployment/hub-process.ts";
import { peakBytesOf, residentBytesOf } from "../system.ts";
import { type Figures, openHistory, sample } from "./subjects.ts";
import { inFlight, MB, timed } from "./timing.ts";

// Measures searches in the messages of people who were last active at an even rate over 300 days.

const DAY_MS = 86_400_000;
const DAYS = 300;
const MESSAGES = 10;

const daysAgo = (days: number): string => new Date(Date.now() - days * DAY_MS).toISOString();
const orderOf = (person: number): string => `ORD-${10_000_000 + person}`;

export async function fillForSearch(directory: string, people: number): Promise<void> {
  await using history = await openHistory(directory, false);
  const messagesOf = (person: number) =>
    Array.from({ length: MESSAGES }, (_, at) => ({
      ...sample(at),
      ...(at === 0 && { text: `Grüße! Where is my order ${orderOf(person)}?` }),
      time: daysAgo((DAYS * person) / people + (MESSAGES - at) / 1440),
    }));
  await inFlight(
    256,
    (person) => person < people,
    (person) => history.append(`p${person}`, messagesOf(person)),
  );
  await history.flush();
}

export async function searchMessages(directory: string, people: number): Promise<Figures> {
  await using hub = await HubProcess.open(directory);
  await hub.json("GET", "people?waiting=true");
  const before = residentBytesOf(hub.pid);
  const request = (query: Record<string, string>): Promise<SearchResult> =>
    hub.json("GET", `search?${new URLSearchParams(query).toString()}`);
  let longestMs = 0;
  /** Follows the cursor to the end, and checks that exactly this person is found. */
  const find = async (person: number, period: { since?: string }): Promise<void> => {
    const names: string[] = [];
    for (let cursor: string | undefined = ""; cursor !== undefined;) {
      const startMs = performance.now();
      const result: SearchResult = await request({ search: orderOf(person), ...period, cursor });
      longestMs = Math.max(longestMs, performance.now() - startMs);
      names.push(...result.items.map((item) => item.person.name));
      cursor = result.cursor;
    }
    assert.deepEqual(names, [`p${person}`]);
  };
  const inMonth = (person: number): Promise<number> => timed(() => find(person, { since: daysAgo(30) }));
  return {
    "an order number in the last month, first search (ms)": await inMonth(Math.floor(people / 11)),
    "another one (ms)": await inMonth(Math.floor(people / 12)),
    "a common word (ms)": await timed(() => request({ search: "parcel" })),
    "an order number among everybody (ms)": await timed(() => find(people - 1, {})),
    "longest request (ms)": longestMs,
    "memory before (MB)": before / MB,
    "peak memory (MB)": peakBytesOf(hub.pid) / MB,
  };
}
