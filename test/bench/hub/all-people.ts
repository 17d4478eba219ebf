import assert from "node:assert/strict";
import { type Figures, openHistory, sample } from "./subjects.ts";
import { inFlight, timed } from "./timing.ts";

// Measures a query over the last week of all people, of whom a tenth have written in that week.

const DAY_MS = 86_400_000;
const RECENT_MESSAGES = 10;
const QUERY = "select count(*)::integer as messages, count(distinct person)::integer as people from messages";

const daysAgo = (days: number): string => new Date(Date.now() - days * DAY_MS).toISOString();

async function fill(directory: string, people: number): Promise<void> {
  await using history = await openHistory(directory, false);
  const messagesOf = (person: number) =>
    person % 10 === 0
      ? Array.from({ length: RECENT_MESSAGES }, (_, at) => ({ ...sample(at), time: daysAgo(5 - at / 2) }))
      : [{ ...sample(person), time: daysAgo(60) }];
  await inFlight(
    256,
    (person) => person < people,
    (person) => history.append(`p${person}`, messagesOf(person)),
  );
  await history.flush();
}

export async function sqlOverAll(directory: string, people: number): Promise<Figures> {
  await fill(directory, people);
  const [cold, started] = [await queries(directory, people, false), await queries(directory, people, true)];
  return {
    "first query (ms)": started.firstMs,
    "second query (ms)": started.secondMs,
    "first query, while the directory loads (ms)": cold.firstMs,
  };
}

async function queries(directory: string, people: number, awaitsDirectory: boolean) {
  await using history = await openHistory(directory, true);
  if (awaitsDirectory) await history.people({ waiting: true });
  const query = async (): Promise<void> => {
    const { rows } = await history.sqlAll(QUERY, [], { since: daysAgo(7) });
    assert.deepEqual(rows, [{ messages: (people / 10) * RECENT_MESSAGES, people: people / 10 }]);
  };
  return { firstMs: await timed(query), secondMs: await timed(query) };
}
