import assert from "node:assert/strict";
import { join } from "node:path";
import type { Page, PersonInfo } from "../../../hub/history/model/schema.ts";
import { HubProcess } from "../../hub/chaos/deployment/hub-process.ts";
import { resultOf } from "../child.ts";
import { displayNameOf, numberOf, population } from "./population.ts";
import type { Figures } from "./subjects.ts";
import { latencies, percentiles, timed } from "./timing.ts";

// Measures the directory of people. The requests go to `concord hub` with its defaults, right after its start.

export const SEARCH = "search for a name, p95 (ms)";
export const NEWEST = "newest 50 with their last messages, p95 (ms)";
export const MEMORY = "memory for a person (bytes)";
export const SHARE = "the directory's share of a send's CPU time (%)";
const CALLS = 200;

async function requests(dataDir: string, people: number): Promise<Figures> {
  await using hub = await HubProcess.open(dataDir);
  const list = async (query: Record<string, string>): Promise<Page<PersonInfo>> => {
    const url = `http://127.0.0.1:${hub.port}/v1/people?${new URLSearchParams({ sort: "active", ...query }).toString()}`;
    const page = (await (
      await fetch(url, { headers: { authorization: hub.authorization } })
    ).json()) as Page<PersonInfo>;
    assert(page.items.length > 0);
    return page;
  };
  const measure = async (label: string, queryOf: (person: number) => Record<string, string>): Promise<Figures> =>
    percentiles(label, await latencies(CALLS, (call) => list(queryOf((call * 104_729) % people))), 50, 95);
  const first = await timed(() => list({}));
  let cursor: string | undefined;
  const older = async (): Promise<void> => void ({ cursor } = await list({ last: "true", ...(cursor && { cursor }) }));
  return {
    "first list after the start (ms)": first,
    ...(await measure("search for a name", (person) => ({ search: displayNameOf(person).slice(0, -2) }))),
    ...(await measure("search for three letters", (person) => ({ search: displayNameOf(person).slice(0, 3) }))),
    ...(await measure("search for a national number", (person) => ({ search: `0${numberOf(person).slice(2)}` }))),
    ...(await measure("who is waiting", () => ({ waiting: "true" }))),
    ...(await measure("newest 50 with their last messages", () => ({ last: "true" }))),
    ...percentiles("older pages, whose files are not cached", await latencies(20, older), 50, 95),
  };
}

const job = (name: "memory" | "share", dataDir: string, people: number): Promise<number> =>
  resultOf(join(import.meta.dirname, "people-jobs.ts"), name, dataDir, String(people));

/** @param scratch - an empty directory */
export async function directory(scratch: string, people: number): Promise<Figures> {
  const dataDir = await population(people, join(scratch, ".."));
  return {
    ...(await requests(dataDir, people)),
    [MEMORY]: await job("memory", dataDir, people),
    [SHARE]: await job("share", scratch, people / 10),
  };
}
