import { randomInt } from "node:crypto";
import { ignore, mapInParallel } from "../../../common/concurrency.ts";
import type { AtOwner } from "../../cluster/hubs.ts";
import { LIMITS } from "../model/limits.ts";
import type { NameScope } from "../model/name-scope.ts";
import { leaveOut, type MissingPerson } from "../model/partial.ts";
import { ALL_TIME, type Period, type Selection, type Start } from "../parquet/select.ts";
import type { LoadedPeople } from "../partition/loaded-people.ts";
import type { ForPerson, Runner } from "../partition/runner.ts";
import type { Card } from "../people/cards.ts";
import { readCards } from "../people/roster.ts";
import type { TableName, Versions } from "../sql/joint.ts";
import { type Page, PageReader, type PageRequest } from "./pages.ts";

interface Question {
  readonly number: number;
  readonly table: Exclude<TableName, "usage">;
  readonly period: Period | undefined;
  readonly scope?: NameScope | undefined;
}

/** The people of one partition who may have messages in a period. */
interface Found {
  readonly versions: readonly (readonly [name: string, version: number])[];
  /** The estimated number of messages, assuming that each person's messages are spread evenly over time. */
  readonly messages: number;
  /** The people who cannot be read, and so may have messages in any period. */
  readonly missing?: readonly MissingPerson[];
}

const PAGE_PEOPLE = 256;
/** While one page is decoded, the files of the next ones are read. */
const PAGES_AT_ONCE = 3;
const REPEATABLE = { isRepeatable: true };

/**
 * Collects messages from the owners of all partitions. Each page goes to its current owner, so partitions can move. The
 * methods add the people who cannot be read to `missing`, and go on without them.
 */
export class Gatherer {
  readonly #people: LoadedPeople;
  readonly #find: AtOwner<Question, Found>;
  readonly #read: AtOwner<{ number: number } & PageRequest, Page>;
  readonly #version: ForPerson<undefined, number>;

  constructor(people: LoadedPeople, runner: Runner) {
    const { hubs } = people.services;
    this.#people = people;
    this.#find = hubs.atOwner("peopleInPeriod", (question) => find(people, question), REPEATABLE);
    this.#read = hubs.atOwner(
      "readPeople",
      async (request) => new PageReader(await people.running(request.number), runner, request).read(request.starts),
      REPEATABLE,
    );
    this.#version = runner.defineRead("version", ({ tail }) => tail.changed);
  }

  async versionsOf(names: readonly string[], missing: MissingPerson[]): Promise<Versions> {
    const versions: Versions = new Map();
    await mapInParallel(names, (name) =>
      this.#version(this.#people.services.keys.pseudonymOf(name), undefined).then(
        (version) => versions.set(name, version),
        (error: unknown) => leaveOut(missing, name, error),
      ),
    );
    return versions;
  }

  /** Returns the versions of the people whose history overlaps `period`, or of all people if it is omitted. */
  async survey(
    table: Question["table"],
    scope: NameScope | undefined,
    missing: MissingPerson[],
    period?: Period,
  ): Promise<{ readonly versions: Versions; readonly messages: number }> {
    const versions: Versions = new Map();
    let messages = 0;
    await this.#people.services.hubs.forEachPartition(async (number) => {
      const found = await this.#find(number, { number, table, period, scope });
      for (const [name, changed] of found.versions) versions.set(name, changed);
      messages += found.messages;
      for (const each of found.missing ?? []) {
        if (each.person !== undefined) versions.delete(each.person);
        missing.push(each);
      }
    });
    return { versions, messages };
  }

  /** Yields the lines of all pages, in no particular order. */
  async *messages(people: Versions, selection: Selection, missing: MissingPerson[]): AsyncGenerator<string> {
    const waiting = new Map<number, PageRequest["starts"][number][]>();
    const running: Promise<Page>[] = [];
    const fill = (): void => {
      for (const [number, starts] of waiting) {
        while (starts.length > 0 && running.length < PAGES_AT_ONCE) {
          const page = this.#read(number, { number, starts: starts.splice(-PAGE_PEOPLE), selection, isPartial: true });
          page.catch(ignore);
          running.push(page);
        }
      }
    };
    const add = (start: PageRequest["starts"][number]): void => {
      const number = this.#partitionOf(start);
      waiting.getOrInsert(number, []).push(start);
    };
    for (const [name, changed] of people) add({ name, changed });
    fill();
    while (running.length > 0) {
      const { lines, rest, missing: failed = [] } = await (running.shift() as Promise<Page>);
      missing.push(...failed);
      rest.forEach(add);
      fill();
      yield lines;
    }
  }

  /** Reads one page of whole messages. */
  async page(starts: readonly Start[], missing: MissingPerson[], hasHidden = false): Promise<Page> {
    const selection = { ...ALL_TIME, ...(hasHidden && { hasHidden }) };
    const rest: Start[] = [];
    let lines = "";
    for (const [number, own] of Map.groupBy(starts, (start) => this.#partitionOf(start))) {
      const isFull = lines.length >= LIMITS.pageBytes;
      const page: Page = isFull
        ? { lines: "", rest: own }
        : await this.#read(number, { number, starts: own, selection, isPartial: true });
      lines += page.lines;
      rest.push(...page.rest);
      missing.push(...(page.missing ?? []));
    }
    return { lines, rest };
  }

  #partitionOf({ name }: Start): number {
    const { hubs, keys } = this.#people.services;
    return hubs.partitionOf(keys.pseudonymOf(name));
  }
}

async function find(people: LoadedPeople, { number, table, period, scope }: Question): Promise<Found> {
  const { cards, missing } = await readCards(
    await people.running(number),
    { scope },
    ({ cards: { all }, rows, ...rest }) => ({
      cards: rows?.map((row) => all[row] as Card) ?? [...all],
      missing: rest.missing,
    }),
  );
  const { sinceMs, untilMs } = period ?? ALL_TIME;
  const touched = period ? cards.filter(({ firstMs, lastMs }) => lastMs >= sinceMs && firstMs < untilMs) : cards;
  if (table === "people") return { versions: touched.map((card) => [card.name, serialOf(card)]), messages: 0, missing };
  const shareOf = (firstMs: number, endMs: number): number =>
    (Math.min(endMs, untilMs) - Math.max(firstMs, sinceMs)) / (endMs - firstMs);
  return {
    versions: touched.map(({ name, changed }) => [name, changed]),
    messages: touched.reduce((sum, { firstMs, lastMs, messages }) => sum + messages * shareOf(firstMs, lastMs + 1), 0),
    missing,
  };
}

const SERIALS = new WeakMap<Card, number>();
/** Starts at a random number, so that the serial numbers of different hubs do not collide. */
let lastSerial = randomInt(2 ** 47);

/** Returns a card's serial number. Each change to a person replaces their card, so this serves as their version. */
function serialOf(card: Card): number {
  return SERIALS.getOrInsertComputed(card, () => (lastSerial += 1));
}
