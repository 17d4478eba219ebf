import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { ignore } from "../../../common/concurrency.ts";
import { usageError } from "../../../common/errors.ts";
import { makeDirectory, targetOfPartial } from "../../../common/objects/file-location.ts";
import { locationError } from "../../../common/objects/location.ts";
import { openDataDirectory } from "../../../node/storage/data-directory.ts";
import type { Hub } from "../../client/hub.ts";
import { LIMITS } from "../../history/model/limits.ts";
import type { Message } from "../../history/model/schema.ts";
import { Part, SPOOL, STATE } from "./part.ts";
import { PEOPLE, writeTable } from "./tables.ts";

type Source = Pick<Hub, "people" | "exportMessages">;

export interface ExportReport {
  /** The number of people in the export. */
  people: number;
  /** Those whose messages this run has read, because they are new or have changed. */
  updatedPeople: number;
  /** Those who have been erased since the last run. */
  removedPeople: number;
  /** The number of messages that this run has read. */
  messages: number;
}

/** A kill loses the work on at most this many people. */
const PART_PEOPLE = 5000;
const HELD_CHARACTERS = 32 * 2 ** 20;

/**
 * Brings a folder up to date with the people and messages of a hub.
 *
 * @param onProgress - gets the report so far, and the number of people whom the run must update
 */
export async function exportAll(
  hub: Source,
  folder: string,
  onProgress: (report: ExportReport, total: number) => void = ignore,
  { partPeople = PART_PEOPLE, heldCharacters = HELD_CHARACTERS } = {},
): Promise<ExportReport> {
  try {
    using _lock = await prepare(folder);
    const listed = await exportPeople(hub, folder);
    const report = { people: listed.size, updatedPeople: 0, removedPeople: 0, messages: 0 };
    const added = new Map(listed);
    let [parts, total] = [0, listed.size];
    // Erasures come first, so that no failure of a download delays them.
    for (; existsSync(Part.statePath(folder, parts)); parts += 1) {
      const part = new Part(folder, parts, heldCharacters);
      const gone = new Map<string, undefined>();
      for (const [name, { changed }] of part.people) {
        if (!added.delete(name)) gone.set(name, undefined);
        if (listed.get(name) === changed) total -= 1;
      }
      await part.replace(gone, []);
      report.removedPeople += gone.size;
    }
    for (let number = 0; number < parts || added.size > 0; number += 1) {
      const part = new Part(folder, number, heldCharacters);
      const versions = new Map<string, number | undefined>();
      for (const [name, { changed }] of part.people)
        if (listed.get(name) !== changed) versions.set(name, listed.get(name));
      const room = number < parts - 1 ? 0 : Math.max(0, partPeople - part.people.size);
      for (const [name, changed] of [...added].slice(0, room)) if (added.delete(name)) versions.set(name, changed);
      await part.replace(
        versions,
        download(hub, [...versions.keys()], report, () => onProgress(report, total)),
      );
    }
    return report;
  } catch (error) {
    throw error instanceof Error && "syscall" in error
      ? locationError(`Cannot write the export in "${folder}"`, error)
      : error;
  }
}

/** Locks the folder, and removes what a killed run has left. */
async function prepare(folder: string): Promise<Disposable> {
  await makeDirectory(folder);
  const names = readdirSync(folder).filter((name) => name !== "lost+found");
  if (names.length > 0 && !names.includes(STATE))
    throw usageError(`"${folder}" has other files. Name an empty folder, or that of an earlier export`);
  const lock = await openDataDirectory(join(folder, STATE));
  rmSync(join(folder, SPOOL), { recursive: true, force: true });
  for (const name of readdirSync(folder, { recursive: true, encoding: "utf8" }))
    if (targetOfPartial(name) !== undefined) rmSync(join(folder, name));
  for (const table of ["people", "messages"]) await makeDirectory(join(folder, table));
  return { [Symbol.dispose]: () => lock.close() };
}

/** Writes the table of people, and returns the last change of each. */
async function exportPeople(hub: Source, folder: string): Promise<Map<string, number>> {
  const listed = new Map<string, number>();
  async function* batches(): AsyncGenerator<string[]> {
    let cursor: string | undefined;
    do {
      const page = await hub.people({ limit: LIMITS.pageItems, cursor });
      for (const { name, changed } of page.items) listed.set(name, changed);
      yield page.items.map((info) => JSON.stringify(info));
      ({ cursor } = page);
    } while (cursor !== undefined);
  }
  await writeTable(join(folder, "people/people.parquet"), PEOPLE, batches());
  return listed;
}

async function* download(
  hub: Source,
  names: string[],
  report: ExportReport,
  onPage: () => void,
): AsyncGenerator<Message[]> {
  while (names.length > 0)
    for (let people = names.splice(0, LIMITS.pageItems).map((name) => ({ name })); people.length > 0;) {
      const { items, rest } = await hub.exportMessages(people);
      report.updatedPeople += people.length - rest.length;
      report.messages += items.length;
      onPage();
      yield items;
      people = rest;
    }
}
