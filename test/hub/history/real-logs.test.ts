import { readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Backend } from "../../../hub/history/model/backend.ts";
import { openEngine } from "../../../hub/history/open.ts";
import type { NewMessage } from "../../../hub/history/model/schema.ts";
import { Child } from "../../support/child.ts";
import { rowsOf } from "../../support/hub/reading.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { IS_DEEP } from "../../support/depth.ts";
import { HAS_SAMPLES, samplePath } from "../../support/hub/samples.ts";
import { parquetFiles, queryFiles } from "../../support/hub/history-sql.ts";

// Real conversations, with counts that were computed without any database.

const LOGS = samplePath("histories/logs");
const [CHATS, RUNS] = ["star-support-chats.jsonl", "tau-bench-openai-messages.jsonl"];
const AGENT = "airline agent";
const BUSIEST = "person-6";

const linesOf = <Line>(name: string) =>
  readFileSync(join(LOGS, name), "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as Line);

function histories(): Map<string, NewMessage[]> {
  const chats = linesOf<{ person: string; conversation: string; at: number; sender: string; text: string }>(CHATS);
  const people = new Map<string, NewMessage[]>();
  for (const [person, lines] of Map.groupBy(chats, (line) => line.person))
    people.set(
      person,
      lines.map(({ conversation, at, sender, text }) => ({
        conversation,
        time: new Date(at * 1000).toISOString(),
        sender,
        text,
      })),
    );
  const runs = linesOf<{ messages: { role: string }[] }>(RUNS).flatMap(({ messages }, run) =>
    messages.map((content) => ({ conversation: `run ${run}`, role: content.role, content })),
  );
  return people.set(AGENT, runs);
}

function* batches(messages: NewMessage[], size: number) {
  for (let at = 0; at < messages.length; at += size) yield messages.slice(at, at + size);
}

/** Computes all of counts.json with SQL. */
async function counts(history: Backend) {
  const row = async (person: string, sql: string) => (await rowsOf(history, person, sql))[0] as Record<string, number>;
  const people = (await history.people({ limit: 1000 })).items.map(({ name }) => name).filter((name) => name !== AGENT);
  const totals = [];
  for (const person of people) {
    const sql = `
      select count(*) as messages, count(distinct conversation) as conversations, count_if(same) as same
      from (select conversation, time = lag(time) over (partition by conversation order by position) as same from messages)`;
    totals.push({ person, ...((await row(person, sql)) as Record<"messages" | "conversations" | "same", number>) });
  }
  const sum = (values: number[]) => values.reduce((a, b) => a + b);
  const { person, messages, conversations } = totals.toSorted((a, b) => b.messages - a.messages)[0]!;
  const spread = "select histogram(sender) as by_sender, histogram(time::date) as by_day_utc from messages";
  const runs = `
    with calls as (
      select conversation, value ->> 'id' as id, value ->> '$.function.name' as tool
      from (select conversation, unnest(content -> '$.tool_calls[*]') as value from messages))
    select count(distinct conversation) as conversations, count(*) as messages, histogram(role) as by_role,
      count_if(json_type(content, 'content') = 'NULL') as content_null,
      count_if((content ->> 'content') = '') as content_empty,
      (select histogram(tool) from calls) as tool_calls,
      (select count(distinct conversation) from (select conversation from calls group by conversation, id having count(*) > 1))
        as conversations_that_repeat_a_tool_call_id
    from messages`;
  return {
    [`logs/${CHATS}`]: {
      messages: sum(totals.map((each) => each.messages)),
      people: people.length,
      conversations: sum(totals.map((each) => each.conversations)),
      neighbours_with_the_same_time: sum(totals.map((each) => each.same)),
      busiest: { person, messages, conversations, ...(await row(person, spread)) },
    },
    [`logs/${RUNS}`]: await row(AGENT, runs),
  };
}

const expected = () => JSON.parse(readFileSync(join(LOGS, "counts.json"), "utf8")) as unknown;

async function open(dataDir: string) {
  const history = await openEngine({ dataDir });
  onTestFinished(() => history.close());
  return history;
}

const run = test.runIf(IS_DEEP && HAS_SAMPLES);

run("SQL matches the counts before and after a flush", async () => {
  const dataDir = temporaryFolder();
  const history = await open(dataDir);
  for (const [person, messages] of histories())
    for (const batch of batches(messages, 500)) await history.append(person, batch);
  expect(await counts(history)).toEqual(expected());
  await history.flush();
  await history.close();
  expect(await queryFiles(dataDir, "select count(*)::int as n from stored")).toEqual([{ n: 13_128 + 1384 }]);
  expect(await counts(await open(dataDir))).toEqual(expected());
});

run("SQL matches the counts after a merge", async () => {
  const dataDir = temporaryFolder();
  const history = await open(dataDir);
  const flushes = { [BUSIEST]: 0, [AGENT]: 0 };
  for (const [person, messages] of histories()) {
    const isSplit = person === BUSIEST || person === AGENT;
    for (const batch of batches(messages, isSplit ? 30 : 500)) {
      await history.append(person, batch);
      if (!isSplit) continue;
      await history.flush();
      flushes[person]++;
      // This keeps a cached database, which is updated across the merges.
      await rowsOf(history, person, "select count(*) from messages");
    }
  }
  await history.flush();
  const folders = Map.groupBy(parquetFiles(dataDir), (path) => basename(dirname(path)));
  expect(Math.min(...Object.values(flushes))).toBeGreaterThan(17);
  expect(Math.max(...[...folders.values()].map((files) => files.length))).toBeLessThanOrEqual(16);
  expect(await counts(history)).toEqual(expected());
  await history.close();
  expect(await counts(await open(dataDir))).toEqual(expected());
});

run("SQL matches the counts after kill -9 during a flush", async () => {
  const dataDir = temporaryFolder();
  const script = `
    import { json } from "node:stream/consumers";
    import { openEngine } from ${JSON.stringify(import.meta.resolve("../../../hub/history/open.ts"))};
    const history = await openEngine({ dataDir: ${JSON.stringify(dataDir)} });
    for (const [person, batch] of await json(process.stdin)) await history.append(person, batch);
    console.log("acknowledged");
    await history.flush();
    setInterval(() => {}, 1000);`;
  const appends = [...histories()].flatMap(([person, all]) => [...batches(all, 100)].map((batch) => [person, batch]));
  await using child = Child.node(["--input-type=module", "-e", script], { input: JSON.stringify(appends) });
  await child.printed(/^acknowledged/);
  await expect.poll(() => parquetFiles(dataDir).length, { interval: 1 }).toBeGreaterThan(10);
  await child.stop();
  expect(await counts(await open(dataDir))).toEqual(expected());
});
