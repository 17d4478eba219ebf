import { mapInParallel, Mutex } from "../../common/concurrency.ts";
import { deleteConversation, deleteFile } from "./deletions.ts";
import type { Erasures } from "./erasure/erasures.ts";
import type { WithdrawalRecord } from "./erasure/withdrawals.ts";
import type { Flusher } from "./files/flusher.ts";
import { decrypt } from "./keys/cipher.ts";
import { strongerOf } from "./keys/opt-outs.ts";
import { isUnreadable } from "./model/partial.ts";
import { hasContent, messageOf } from "./model/row.ts";
import { addressesOf } from "./partition/activity.ts";
import type { LoadedPeople } from "./partition/loaded-people.ts";
import type { Person } from "./partition/person.ts";
import { rowAt } from "./partition/reads.ts";
import type { Runner } from "./partition/runner.ts";
import { successorOf } from "./partition/tail.ts";
import { deleteMessage } from "./partition/writes.ts";
import { deleteNoteWith } from "./people/notes.ts";
import { optOut } from "./people/opt-outs.ts";

/** Repeats the deletions, cancellations and opt-outs that a restore has undone. Each hub does so for its own people. */
export class WithdrawalReplay {
  readonly #people: LoadedPeople;
  readonly #erasures: Erasures;
  readonly #runner: Runner;
  readonly #flusher: Flusher;
  readonly #running = new Mutex();
  /** The floor of the restore after which each partition was last replayed. */
  readonly #done = new Map<number, number>();
  /** The partitions in which a damaged history has kept a record from being repeated. */
  readonly #damaged = new Set<number>();

  constructor(people: LoadedPeople, erasures: Erasures, runner: Runner, flusher: Flusher) {
    this.#people = people;
    this.#erasures = erasures;
    this.#runner = runner;
    this.#flusher = flusher;
  }

  /** @param retriesDamaged - also tries the histories that could not be read before */
  run(retriesDamaged = false): Promise<void> {
    return this.#running.run(async () => {
      const { store, prefix, hubs, restores } = this.#people.services;
      const { floor } = restores;
      const rowOf = (number: number): string => `${prefix}withdrawn/${hubs.ownership.partitions}/${number}`;
      const isOpen = (number: number): boolean =>
        (this.#done.get(number) ?? 0) !== floor || (retriesDamaged && this.#damaged.has(number));
      const open = this.#people.numbers.filter(isOpen);
      const due = new Set<number>();
      for (const number of open) if ((await store.read(rowOf(number)))?.text() !== String(floor)) due.add(number);
      const damaged = await this.#repeatIn(due);
      for (const number of open) {
        if (due.has(number) && !damaged.has(number)) await store.put(rowOf(number), String(floor));
        this.#done.set(number, floor);
        this.#damaged[damaged.has(number) ? "add" : "delete"](number);
      }
    });
  }

  /** Returns the partitions with a history that could not be read. */
  async #repeatIn(partitions: ReadonlySet<number>): Promise<Set<number>> {
    const { records, withdrawals } = this.#erasures;
    const damaged = new Set<number>();
    await mapInParallel(partitions.size === 0 ? [] : await withdrawals.paths(), async (paths) => {
      for (const record of await records.read<WithdrawalRecord>(paths)) {
        const number = this.#people.services.hubs.partitionOf(record.pseudonym);
        if (!partitions.has(number)) return;
        await this.#repeat(record).catch((error: unknown) => {
          if (!isUnreadable(error)) throw error;
          damaged.add(number);
        });
      }
    });
    return damaged;
  }

  async #repeat(record: WithdrawalRecord): Promise<void> {
    const { pseudonym, personId } = record;
    if (record.type === "opt-out") return this.#runner.write(pseudonym, (person) => this.#optOut(person, record));
    const key = await this.#people.keyOf(pseudonym);
    if (key?.id !== personId) return;
    if (record.type === "note") return deleteNoteWith(this.#people.services, pseudonym, key, record.digest);
    return this.#runner.use(pseudonym, async (person) => {
      if (record.type === "conversation") {
        const name = decrypt(key.cipher, "conversation", Buffer.from(record.name, "base64")) ?? "";
        await deleteConversation(this.#runner, this.#flusher, person, name, record, true);
      } else
        await this.#runner.write(pseudonym, async () => {
          if (person.key?.id !== personId) return;
          if (record.type === "file") return deleteFile(person, record.id);
          for (const position of record.positions)
            await (record.type === "deletion" ? deleteAt : cancelAt)(person, position);
        });
      await person.settled();
    });
  }

  async #optOut(person: Person, record: WithdrawalRecord & { type: "opt-out" }): Promise<void> {
    const { store, prefix, keys } = this.#people.services;
    const { hashes, kept, personId, optedInMs = 0 } = record;
    const { optedOut, optedInMs: lastOptInMs = 0 } = person.key?.profile ?? {};
    if (kept === undefined || lastOptInMs > optedInMs) return;
    const isRestored = person.key?.id === personId;
    // The store may never have known the history. The record of a removal decides by itself what outlasts it.
    const row = `${prefix}withdrawn/opt-outs/${personId}`;
    if (!isRestored && ((await this.#erasures.records.find(personId)) ?? (await store.read(row))) !== undefined) return;
    if (isRestored && strongerOf(kept.by, optedOut) === optedOut) return;
    // The addresses that the store does not know get a hash, as after an erasure.
    const known = person.key === undefined ? [] : keys.optOuts.keeping(addressesOf(person), kept).hashes;
    const unknown = hashes.filter((hash) => !known.includes(hash));
    await keys.optOuts.add(unknown, hashes, kept);
    if (person.key !== undefined) await optOut(person, kept.by, kept.timeMs);
    if (!isRestored) await store.put(row, "");
  }
}

async function deleteAt(person: Person, position: number): Promise<void> {
  const row = await rowAt(person, position);
  if (row !== undefined && hasContent(row)) await deleteMessage(person, row.id);
}

async function cancelAt(person: Person, position: number): Promise<void> {
  const row = await rowAt(person, position);
  if (row === undefined || !["accepted", "open", "interrupted"].includes(row.status)) return;
  const failure = { status: "failed", error: { reason: "cancelled" } } as const;
  const message = { ...messageOf(row), ...failure, changed: person.nextChange };
  person.commit({ type: "failed", message, ...successorOf(row), timeMs: Date.now() });
}
