import assert from "node:assert/strict";
import { buffer } from "node:stream/consumers";
import { unzipSync } from "fflate";
import type { Engine } from "../../../hub/history/engine.ts";
import type { HistoryEvent, Message } from "../../../hub/history/model/schema.ts";
import type { Prng } from "../../support/prng.ts";
import { comparable, type PersonModel } from "./model.ts";
import { ignore } from "../../../common/concurrency.ts";
import { isInjected } from "../../support/hub/faults.ts";
import { allPages, rowsOf } from "../../support/hub/reading.ts";

// Every way to read a history, compared with the model.

/** Names the first difference, because a diff of two long histories is unreadable. */
function assertMessages(actual: readonly Message[], expected: readonly Message[]): void {
  for (let at = 0; at < Math.max(actual.length, expected.length); at += 1)
    assert.deepEqual(actual[at] && comparable(actual[at]!), expected[at]);
}

type Check = (engine: Engine, name: string, person: PersonModel, random: Prng) => Promise<void>;

export const CHECKS = {
  async list(engine, name, person, random) {
    const conversation = random.pick([
      undefined,
      undefined,
      person.live.at(-1)?.conversation,
      person.live[0]?.conversation,
    ]);
    const limit = Math.min(1000, random.between(1, 20) + Math.floor(person.messages.size / 5));
    const wholeTurns = random.chance(0.3);
    const items = await allPages(async (cursor) => {
      const page = await engine.list(name, { conversation, limit, wholeTurns, cursor });
      assert.equal(page.changed, person.changed);
      if (!wholeTurns) assert.ok(page.items.length <= limit);
      return page;
    });
    assertMessages(
      items.reverse(),
      person.live.filter((each) => (conversation ?? each.conversation) === each.conversation),
    );
  },

  async get(engine, name, person, random) {
    assert.equal(await engine.get(name, "unknown"), undefined);
    for (const expected of random.shuffle([...person.messages.values()]).slice(0, 10)) {
      const found = await engine.get(name, expected.id);
      assert.deepEqual(found && comparable(found), expected.status === "deleted" ? undefined : expected);
    }
  },

  async conversations(engine, name, person, random) {
    const limit = random.between(1, 4);
    const items = await allPages((cursor) => engine.conversations(name, { limit, cursor }));
    const expected = Map.groupBy(person.live.reverse(), ({ conversation }) => conversation);
    assert.deepEqual(
      items.map((each) => ({ ...each, last: comparable(each.last) })),
      [...expected].map(([conversation, all]) => ({ name: conversation, count: all.length, last: all[0] })),
    );
  },

  async people(engine, name, person) {
    const listed = await allPages((cursor) => engine.people({ limit: 2, cursor }));
    const expected = person.exists ? [{ name, changed: person.changed }] : [];
    assert.deepEqual(
      listed.flatMap((each) => (each.name === name ? { name, changed: each.changed } : [])),
      expected,
    );
    const sorted = await allPages((cursor) => engine.people({ limit: 2, cursor, sort: "active" }));
    assert.deepEqual(
      sorted.filter((each) => each.name === name),
      listed.filter((each) => each.name === name),
    );
  },

  async download(engine, name, person) {
    for (const { info, content } of person.downloads) {
      const { content: chunks, ...found } = await engine.download(name, info.id);
      assert.deepEqual([found, await buffer(chunks)], [info, content]);
    }
    const known = new Set(person.versions.flatMap(({ files = [] }) => files.map(({ id }) => id!)));
    for (const { info } of person.downloads) known.delete(info.id);
    for (const id of known) assert.equal(await codeOf(engine.download(name, id)), "CONCORD_NOT_FOUND");
  },

  async export(engine, name, person) {
    const entries = unzipSync(await buffer(engine.export(name)));
    const lines = Buffer.from(entries["messages.jsonl"]!).toString().split("\n").slice(0, -1);
    assertMessages(
      lines.map((line) => JSON.parse(line) as Message),
      person.live,
    );
    for (const { info, content } of person.downloads) {
      const [, bytes = []] = Object.entries(entries).find(([path]) => path.includes(info.id)) ?? [];
      assert.deepEqual(Buffer.from(bytes), content);
    }
  },

  async sql(engine, name, person) {
    const rows = await rowsOf(
      engine,
      name,
      "select id, changed, text, message::varchar as json from messages order by position",
    );
    assertMessages(
      rows.map(({ json }) => JSON.parse(json as string) as Message),
      person.live,
    );
    assert.deepEqual(
      rows.map(({ id, changed, text }) => [id, changed, text]),
      person.live.map(({ id, changed, text }) => [id, changed, text ?? null]),
    );
  },
} satisfies Record<string, Check>;

/** Returns the code of a rejection. An injected fault is not a result, so it is thrown. */
export const codeOf = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => "no error",
    (error: unknown) => {
      if (isInjected(error)) throw error;
      return (error as { code?: unknown }).code;
    },
  );

/** A follower that has a gap would wait forever for its next event. */
const HANG_MS = 30_000;

export function nextEvent(next: Promise<IteratorResult<HistoryEvent>>): Promise<HistoryEvent | undefined> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error("A follower did not get an event that is due")), HANG_MS);
    next
      .then((result) => resolve(result.done ? undefined : result.value), reject)
      .finally(() => clearTimeout(timer))
      .catch(ignore);
  });
}

/** A client that builds its view from events alone. It reads only on demand, so it can be arbitrarily slow. */
export class ModelFollower {
  readonly name: string;
  readonly #person: PersonModel;
  readonly #view: Map<string, Message>;
  readonly #mayOverflow: boolean;
  #after: number;
  #subscription:
    | {
        engine: Engine;
        events: AsyncIterator<HistoryEvent>;
        next: Promise<IteratorResult<HistoryEvent>>;
        liveAfter: number;
      }
    | undefined;

  /** @param mayOverflow - whether messages are so large that a slow follower falls back to the stored ones */
  constructor(name: string, person: PersonModel, after: number, mayOverflow: boolean) {
    this.name = name;
    this.#person = person;
    this.#after = after;
    this.#mayOverflow = mayOverflow;
    this.#view = new Map(
      person.versions.filter(({ changed }) => changed <= after).map((message) => [message.id, message]),
    );
  }

  disconnect(): void {
    this.#subscription?.events.return?.().catch(ignore);
    this.#subscription = undefined;
  }

  async read(engine: Engine, count: number): Promise<void> {
    if (this.#subscription?.engine !== engine) await this.#subscribe(engine);
    for (let left = count; left > 0 && this.#after < this.#person.changed; left -= 1) this.#apply(await this.#next());
    if (this.#after === this.#person.changed) assert.deepEqual(this.#view, this.#person.messages);
  }

  /** Events that were under way before the erasure may still arrive. */
  async expectErasure(engine: Engine): Promise<void> {
    if (this.#subscription?.engine !== engine) return;
    for (let event = await this.#next(); event.type !== "person.erased"; event = await this.#next()) this.#apply(event);
  }

  async #subscribe(engine: Engine): Promise<void> {
    this.disconnect();
    const following = engine.follow(this.name, { after: this.#after });
    assert.equal(await following.started, this.#after);
    const events = following[Symbol.asyncIterator]();
    this.#subscription = { engine, events, next: prefetch(events), liveAfter: this.#person.changed };
  }

  async #next(): Promise<HistoryEvent> {
    const subscription = this.#subscription!;
    try {
      const event = await nextEvent(subscription.next);
      assert.ok(event, "A follower ended by itself");
      subscription.next = prefetch(subscription.events);
      return event;
    } catch (error) {
      this.disconnect();
      throw error;
    }
  }

  #apply({ type, data }: HistoryEvent): void {
    assert.ok(type !== "person.erased" && data.changed > this.#after, `${type} ${data.changed} after ${this.#after}`);
    const { liveAfter } = this.#subscription!;
    if (data.changed > liveAfter && !this.#mayOverflow)
      assert.equal(data.changed, Math.max(this.#after, liveAfter, this.#person.floor) + 1);
    const expected = this.#person.versions[data.changed - this.#person.floor - 1]!;
    if (type === "message.delta") {
      const old = this.#view.get(data.id);
      assert.ok(old, "A delta arrived before its message");
      assert.equal(data.offset, Buffer.byteLength(old.text ?? ""));
      assert.deepEqual({ ...old, changed: data.changed, text: (old.text ?? "") + data.text }, expected);
    } else {
      assert.deepEqual(comparable(data), expected);
      assert.equal(type === "message.deleted", expected.status === "deleted");
      if (type === "message.updated") assert.ok(this.#view.has(data.id), "An update arrived before its message");
    }
    this.#view.set(data.id, expected);
    this.#after = data.changed;
  }
}

/** One request is always under way, so the follower's own work runs concurrently with writes and flushes. */
function prefetch(events: AsyncIterator<HistoryEvent>) {
  const next = events.next();
  next.catch(ignore);
  return next;
}
