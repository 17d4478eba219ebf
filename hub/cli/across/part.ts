import { appendFileSync, createReadStream, existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { fileLocation, makeDirectory } from "../../../common/objects/file-location.ts";
import { exportedVersion } from "../../history/model/conversation/details.ts";
import type { ExportPage } from "../../history/model/schema.ts";
import { hasColumnsOf, MESSAGES, rowsIn, UNDATED, writeTable } from "./tables.ts";

/** The folder of the export's state. Query engines skip folders whose names start with an underscore. */
export const STATE = "_state";
export const SPOOL = join(STATE, "spool");
/** A version that never matches a real one, so that the next run reads the person again. */
export const UNKNOWN = -1;

/** The number of a person's messages on a day, and their highest `changed`. Every change moves one of the two. */
type Tally = readonly [count: number, changed: number];

export interface Version {
  readonly changed: number;
  /** Absent in the state of an export that 0.3.0 wrote. */
  readonly historyId?: string | undefined;
}

interface Entry extends Version {
  /** The name of a table without days stands in place of a day. */
  readonly days: Record<string, Tally>;
}

/** A fixed set of people in the export. It has one file for each day, and records what those files hold. */
export class Part {
  readonly people: Map<string, Entry>;
  readonly #folder: string;
  readonly #number: number;
  readonly #heldCharacters: number;

  /** @param heldCharacters - downloaded messages beyond this size wait on the disk */
  constructor(folder: string, number: number, heldCharacters: number) {
    this.#heldCharacters = heldCharacters;
    this.#folder = folder;
    this.#number = number;
    const path = Part.statePath(folder, number);
    this.people = new Map(existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as [string, Entry][]) : []);
    // The messages of a file that somebody has removed are exported again.
    const missing = new Set([...this.#days()].filter((day) => !existsSync(this.#pathOf(day))));
    // The command of 0.5.0 forgets the tables without days, and leaves an erased person's rows in them.
    const known = this.#days();
    const forgotten = Object.keys(UNDATED).filter((table) => !known.has(table) && existsSync(this.#pathOf(table)));
    for (const table of forgotten) rmSync(this.#pathOf(table));
    for (const [name, { days }] of this.people)
      this.#doubt(name, [...Object.keys(days).filter((day) => missing.has(day)), ...forgotten]);
  }

  static statePath(folder: string, number: number): string {
    return join(folder, STATE, `part-${number}.json`);
  }

  /**
   * Replaces all messages of the given people, and rewrites the files of the days that change.
   *
   * @param versions - each person's version, or undefined to remove the person. The values are read after `pages` ends
   */
  async replace(
    versions: ReadonlyMap<string, Version | undefined>,
    pages: AsyncIterable<ExportPage> | [],
  ): Promise<void> {
    if (versions.size === 0) return;
    const spool = new Spool(join(this.#folder, SPOOL), this.#heldCharacters);
    const fresh = new Map<string, Entry["days"]>([...versions.keys()].map((name) => [name, {}]));
    const add = (day: string, row: { person: string; changed: number }): void => {
      const days = fresh.get(row.person) ?? {};
      days[day] = [(days[day]?.[0] ?? 0) + 1, Math.max(days[day]?.[1] ?? 0, row.changed)];
      spool.add(day, JSON.stringify(row));
    };
    for await (const { items, versions: earlier = [], conversations = [] } of pages) {
      for (const message of items) add(message.time.slice(0, 10), message);
      for (const message of earlier) add("versions", exportedVersion(message));
      for (const { person, details } of conversations) add("conversations", { person, ...details });
    }
    const outdated = new Set<string>();
    for (const [name, days] of fresh) {
      const old = this.people.get(name)?.days ?? {};
      const differing = Object.keys({ ...old, ...days }).filter((day) => old[day]?.join() !== days[day]?.join());
      this.#doubt(name, differing);
      for (const day of differing) outdated.add(day);
    }
    // Save first. After a crash, the next run must know every file that may contain these people, in order to erase
    // them.
    await this.#save();
    for (const [name, version] of versions)
      if (version === undefined) this.people.delete(name);
      else this.people.set(name, { ...version, days: fresh.get(name) ?? {} });
    const used = this.#days();
    const replaced = new Set(versions.keys());
    for (const day of outdated) await (used.has(day) ? this.#rewrite(day, replaced, spool) : this.#remove(day));
    await this.#save();
    rmSync(spool.folder, { recursive: true, force: true });
  }

  /** Gives the files of an earlier release the present columns, because engines cannot read a mix. */
  async updateColumns(): Promise<void> {
    for (const day of this.#days()) {
      const path = this.#pathOf(day);
      const table = UNDATED[day] ?? MESSAGES;
      if (existsSync(path) && !(await hasColumnsOf(path, table)))
        await writeTable(path, table, rowsIn(path, table, new Set()));
    }
  }

  async #rewrite(day: string, replaced: ReadonlySet<string>, spool: Spool): Promise<void> {
    const path = this.#pathOf(day);
    const table = UNDATED[day] ?? MESSAGES;
    async function* batches(): AsyncGenerator<readonly string[]> {
      if (existsSync(path)) yield* rowsIn(path, table, replaced);
      yield* spool.read(day);
    }
    await makeDirectory(dirname(path));
    await writeTable(path, table, batches());
  }

  async #remove(day: string): Promise<void> {
    await fileLocation(this.#pathOf(day)).remove();
    const folder = dirname(this.#pathOf(day));
    if (existsSync(folder) && readdirSync(folder).length === 0) rmSync(folder, { recursive: true });
  }

  /** Marks a person's messages on these days as unknown, so that the next run exports them again. */
  #doubt(name: string, doubted: readonly string[]): void {
    if (doubted.length === 0) return;
    const days = { ...this.people.get(name)?.days };
    for (const day of doubted) days[day] = [UNKNOWN, UNKNOWN];
    this.people.set(name, { ...this.people.get(name), changed: UNKNOWN, days });
  }

  #days(): Set<string> {
    return new Set([...this.people.values()].flatMap(({ days }) => Object.keys(days)));
  }

  #save(): Promise<void> {
    const json = Buffer.from(JSON.stringify([...this.people]));
    return fileLocation(Part.statePath(this.#folder, this.#number)).write(Readable.from([json]));
  }

  #pathOf(day: string): string {
    return join(this.#folder, day in UNDATED ? day : `messages/day=${day}`, `part-${this.#number}.parquet`);
  }
}

/** Sorts lines by day, in bounded memory. */
class Spool {
  readonly folder: string;
  readonly #held = new Map<string, string[]>();
  readonly #charactersMax: number;
  #characters = 0;

  constructor(folder: string, charactersMax: number) {
    this.folder = folder;
    this.#charactersMax = charactersMax;
  }

  add(day: string, line: string): void {
    this.#held.getOrInsert(day, []).push(line);
    if ((this.#characters += line.length) < this.#charactersMax) return;
    mkdirSync(this.folder, { recursive: true });
    for (const [each, lines] of this.#held) appendFileSync(join(this.folder, each), `${lines.join("\n")}\n`);
    this.#held.clear();
    this.#characters = 0;
  }

  async *read(day: string): AsyncGenerator<readonly string[]> {
    const path = join(this.folder, day);
    let rest = "";
    for await (const text of existsSync(path) ? createReadStream(path, "utf8") : []) {
      const lines = (rest + (text as string)).split("\n");
      rest = lines.pop() ?? "";
      yield lines;
    }
    yield this.#held.get(day) ?? [];
  }
}
