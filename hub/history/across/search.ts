import { mapInParallel } from "../../../common/concurrency.ts";
import { isoTime } from "../../../common/text/iso-time.ts";
import type { AtOwner } from "../../cluster/hubs.ts";
import { CallerQueues } from "../../load/caller-queues.ts";
import { checked } from "../model/input.ts";
import type { NameScope } from "../model/name-scope.ts";
import { isListed, leaveOut, missingField, type MissingPerson } from "../model/partial.ts";
import { MessageSearch, type SearchResult } from "../model/schema.ts";
import { type Found, MATCHES_MAX, splitMatches, TextSearch } from "../parquet/matches.ts";
import type { Period, Selection } from "../parquet/select.ts";
import type { LoadedPeople } from "../partition/loaded-people.ts";
import { type Card, NEVER_MS } from "../people/cards.ts";
import type { PeopleDirectory } from "../people/directory.ts";
import { readCards } from "../people/roster.ts";
import { cursorOf, firstIn, orderOf, type Place, placeIn } from "../people/selection.ts";
import type { Gatherer } from "./gatherer.ts";
import { periodOf } from "./period.ts";

/** A person who may have messages in the period of a search. */
type Candidate = Required<Place> & Pick<Card, "name" | "changed" | "messages">;

interface Question {
  readonly partition: number;
  readonly period: Period;
  readonly after: Place | undefined;
  readonly scope?: NameScope | undefined;
}

interface Candidates {
  readonly people: readonly Candidate[];
  readonly missing: readonly MissingPerson[];
}

interface Searcher extends Pick<Question, "scope"> {
  readonly caller: string;
  readonly signal?: AbortSignal;
}

const SEARCH_MS = 2000;
const DEFAULT_PEOPLE = 20;
const PARTITION_PEOPLE = 256;
/** A batch is always finished, so these limits bound how far a search exceeds its time. */
const BATCH = { people: 1024, messages: 50_000 };
const inOrder = orderOf("active");

/** Searches the histories themselves, starting with the most recently active people. There is no index (ADR 67). */
export class MessageSearcher {
  /** @internal Tests shorten it. */
  timeLimitMs = SEARCH_MS;
  readonly #people: LoadedPeople;
  readonly #gatherer: Gatherer;
  readonly #directory: PeopleDirectory;
  readonly #candidatesAt: AtOwner<Question, Candidates>;
  readonly #callers = new CallerQueues(1);

  constructor(people: LoadedPeople, gatherer: Gatherer, directory: PeopleDirectory) {
    this.#people = people;
    this.#gatherer = gatherer;
    this.#directory = directory;
    this.#candidatesAt = people.services.hubs.atOwner(
      "searchCandidates",
      (question: Question) => candidatesIn(people, question),
      { isRepeatable: true },
    );
  }

  async search(given: unknown, searcher: Searcher): Promise<SearchResult> {
    const { search, since, until, cursor, limit = DEFAULT_PEOPLE } = checked("query", MessageSearch, given);
    const selection = { ...periodOf(since, until), search, hasTitles: true };
    const after = placeIn(cursor, "active");
    if (new TextSearch(search).isEmpty) return { items: [] };
    await this.#callers.enter(searcher.caller, 1);
    return await this.#scan(selection, after, limit, searcher).finally(() => this.#callers.leave(searcher.caller, 1));
  }

  async #scan(
    selection: Selection,
    after: Place | undefined,
    limit: number,
    { signal, scope }: Searcher,
  ): Promise<SearchResult> {
    const deadlineMs = performance.now() + this.timeLimitMs;
    const items: SearchResult["items"] = [];
    const missing: MissingPerson[] = [];
    const soFar = (): SearchResult => ({ items, ...missingField(missing) });
    const stoppedAt = (last: Candidate, timedOut: boolean): SearchResult => ({
      ...soFar(),
      cursor: cursorOf(last, "active"),
      ...(timedOut && { timedOut }),
      ...(last.activeMs > NEVER_MS && { activeSince: isoTime(last.activeMs) }),
    });
    let searched: Candidate | undefined;
    for await (const batch of batchesOf(this.#candidates(selection, after, scope, missing), limit)) {
      signal?.throwIfAborted();
      if (searched && (items.length === limit || performance.now() >= deadlineMs))
        return stoppedAt(searched, items.length < limit);
      const matches = await this.#matchesOf(batch, selection, missing);
      const found = batch.filter(({ name }) => matches.has(name));
      const shown = found.slice(0, limit - items.length);
      for (const item of await mapInParallel(shown, (each) => this.#itemOf(each, matches, missing)))
        if (item !== undefined) items.push(item);
      if (shown.length < found.length) return stoppedAt(shown.at(-1) as Candidate, false);
      searched = batch.at(-1);
    }
    return soFar();
  }

  /** Yields the people of all partitions in order. */
  async *#candidates(
    { sinceMs, untilMs }: Period,
    start: Place | undefined,
    scope: NameScope | undefined,
    missing: MissingPerson[],
  ): AsyncGenerator<Candidate[]> {
    const { hubs } = this.#people.services;
    const { partitions } = hubs.ownership;
    for (let after = start; ;) {
      const parts = await Promise.all(
        Array.from({ length: partitions }, (_, partition) =>
          this.#candidatesAt(partition, { partition, period: { sinceMs, untilMs }, after, scope }),
        ),
      );
      if (after === start) missing.push(...parts.flatMap((part) => part.missing));
      // The merged list has no gaps up to the first place at which a partition's own list was cut.
      const [cut] = parts.flatMap(({ people }) => people[PARTITION_PEOPLE - 1] ?? []).sort(inOrder);
      const merged = parts.flatMap(({ people }) => people).filter((each) => !cut || inOrder(each, cut) <= 0);
      yield merged.sort(inOrder).filter(({ name }) => !isListed(missing, name));
      if (cut === undefined) return;
      after = { pseudonym: cut.pseudonym, activeMs: cut.activeMs };
    }
  }

  async #matchesOf(
    batch: readonly Candidate[],
    selection: Selection,
    missing: MissingPerson[],
  ): Promise<Map<string, Found[]>> {
    const versions = new Map(batch.map(({ name, changed }) => [name, changed]));
    const found: Found[] = [];
    for await (const lines of this.#gatherer.messages(versions, selection, missing))
      for (const line of lines.split("\n").slice(0, -1)) found.push(JSON.parse(line) as Found);
    return Map.groupBy(found, ({ person }) => person);
  }

  /** Returns undefined for a person who has been erased meanwhile. */
  async #itemOf(
    { pseudonym, name }: Candidate,
    all: Map<string, Found[]>,
    missing: MissingPerson[],
  ): Promise<SearchResult["items"][number] | undefined> {
    const person = await this.#directory.find(pseudonym).catch((error: unknown) => leaveOut(missing, name, error));
    const matches = (all.get(name) ?? []).sort((a, b) => b.position - a.position).slice(0, MATCHES_MAX);
    return person && { person, ...splitMatches(matches) };
  }
}

async function candidatesIn(people: LoadedPeople, { partition, period, after, scope }: Question): Promise<Candidates> {
  return readCards(await people.running(partition), { scope }, (visible) => {
    const cardAt = (row: number): Card => visible.cards.all[row] as Card;
    const isInPeriod = (row: number): boolean =>
      cardAt(row).lastMs >= period.sinceMs && cardAt(row).firstMs < period.untilMs;
    const first = firstIn(visible, { partition, sort: "active", after, limit: PARTITION_PEOPLE }, isInPeriod);
    return {
      people: first.map(({ row, ...place }) => ({
        ...place,
        changed: cardAt(row).changed,
        messages: cardAt(row).messages,
      })),
      missing: visible.missing,
    };
  });
}

/** Divides lists of people into batches. They start small, because a common word fills a result at once. */
async function* batchesOf(lists: AsyncIterable<Candidate[]>, firstSize: number): AsyncGenerator<Candidate[]> {
  let size = firstSize;
  let batch: Candidate[] = [];
  let messages = 0;
  for await (const list of lists)
    for (const person of list) {
      messages += person.messages;
      if (batch.push(person) < size && messages < BATCH.messages) continue;
      yield batch;
      [batch, messages, size] = [[], 0, Math.min(4 * size, BATCH.people)];
    }
  if (batch.length > 0) yield batch;
}
