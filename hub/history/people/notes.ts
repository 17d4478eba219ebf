import { randomUUID } from "node:crypto";
import { mapInParallel } from "../../../common/concurrency.ts";
import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import { op, when } from "../../../node/client/store/operations.ts";
import type { Row } from "../../../node/client/store/row.ts";
import { writeAsOwner } from "../../cluster/ownership.ts";
import { decrypt, encrypt } from "../keys/cipher.ts";
import type { PersonKey } from "../keys/keys.ts";
import { NewNote, type Note } from "../model/access-schema.ts";
import { checked, checkedName } from "../model/input.ts";
import { LIMITS } from "../model/limits.ts";
import { leaveOut, missingField, type MissingPerson } from "../model/partial.ts";
import type { Page, PersonInfo } from "../model/schema.ts";
import type { LoadedPeople } from "../partition/loaded-people.ts";
import type { Person } from "../partition/person.ts";
import type { ForPerson, Runner } from "../partition/runner.ts";
import { keepMsOf, type Services } from "../partition/services.ts";
import type { Member } from "./links.ts";

// Private notes are entries of the store, which no reader of messages knows. The key of one is
// `notes/<pseudonym>/<id of the history>/<hash of the note's id>`, and its value is encrypted with the person's key.

const PURPOSE = "note";
const PAGE_ROWS = 200;

type Draft = Omit<Note, "person" | "time">;
type Authorship = Pick<Note, "author" | "authorName">;

/** Selects the notes under a person's name, including those that an erasure by release 0.4.0 has left unreadable. */
export const notesUnder = ({ prefix }: Pick<Services, "prefix">, pseudonym: string): { prefix: string } => ({
  prefix: `${prefix}notes/${pseudonym}/`,
});

/** Keeps the notes that the staff write about people. It works at any hub. */
export class Notes {
  readonly #people: LoadedPeople;
  readonly #add: ForPerson<{ readonly draft: Draft; readonly caller: string }, Note>;

  constructor(people: LoadedPeople, runner: Runner) {
    this.#people = people;
    // The lock keeps an erasure or another note from running between the checks and the write.
    this.#add = runner.defineUse("addNote", (person, { draft, caller }) =>
      person.writing.run(() => this.#store(person, draft, caller)),
    );
  }

  /** @param caller - whose share of the store's space pays for the note */
  async add(name: string, given: unknown, by: Authorship, caller: string): Promise<Note> {
    const { id = `no_${randomUUID().replaceAll("-", "")}`, text } = checked("note", NewNote, given);
    if (text.trim() === "") throw invalidArgument("note.text is blank, expected some text");
    return this.#add(this.#pseudonymOf(name), { draft: { id: checkedName("note.id", id), text, ...by }, caller });
  }

  /** Returns the notes of some histories, oldest first. */
  async of(histories: readonly Pick<Member, "pseudonym" | "id">[]): Promise<Note[]> {
    const notes = await mapInParallel(histories, async ({ pseudonym, id }) => {
      const key = await this.#people.keyOf(pseudonym);
      return key?.id === id ? (await this.#rowsOf(pseudonym, key)).map((row) => opened(key, row)) : [];
    });
    return notes.flat().sort((a, b) => Date.parse(a.time) - Date.parse(b.time));
  }

  /** Returns a page of everybody's notes. */
  async all(cursor = ""): Promise<Page<Note>> {
    const missing: MissingPerson[] = [];
    const { entries, next } = await this.#page(cursor, missing);
    const items = entries.flatMap(({ note }) => note ?? []);
    return { items, ...(next !== undefined && { cursor: next }), ...missingField(missing) };
  }

  /** Like `all`, for the people of one page of a list. */
  async ofPage({ items: people, cursor, missing = [] }: Page<PersonInfo>): Promise<Page<Note>> {
    const unreadable = missing.filter(({ person }) => person === undefined);
    const notes = await mapInParallel(people, ({ name, historyId: id = "" }) =>
      this.of([{ pseudonym: this.#pseudonymOf(name), id }]).catch((error: unknown) =>
        leaveOut(unreadable, name, error),
      ),
    );
    return { items: notes.flatMap((each) => each ?? []), ...(cursor && { cursor }), ...missingField(unreadable) };
  }

  /** Deletes a note, if it exists. With `author`, it rejects unless that user has written it. */
  async delete(name: string, id: string, author?: string): Promise<void> {
    const pseudonym = this.#pseudonymOf(name);
    checkedName("id", id);
    const key = await this.#people.keyOf(pseudonym);
    const row = key && (await this.#people.services.store.read(this.#prefixOf(pseudonym, key) + key.hash(id)));
    if (key === undefined || row === undefined) return;
    if (author !== undefined && opened(key, row).author !== author)
      throw new ConcordError(
        "CONCORD_PERMISSION_DENIED",
        "A colleague has written this note. Ask them or an administrator to delete it",
      );
    await this.#remove(row);
    await this.#people.services.erasures.withdrawals.save(pseudonym, key, { type: "note", digest: digestOf(key, row) });
  }

  /** Deletes the notes that have expired, and those whose history an older release has removed. */
  async sweep(signal: AbortSignal): Promise<void> {
    const isExpired = ({ person, time }: Note): boolean =>
      Date.parse(time) < Date.now() - keepMsOf(this.#people.services, person);
    for (let cursor: string | undefined = ""; cursor !== undefined && !signal.aborted;) {
      const { entries, next } = await this.#page(cursor, []);
      const gone = entries.filter(({ note }) => note === undefined || isExpired(note));
      await mapInParallel(gone, ({ row }) => this.#remove(row));
      cursor = next;
    }
  }

  async #store(person: Person, draft: Draft, caller: string): Promise<Note> {
    const { key, pseudonym, partition } = person;
    if (key === undefined)
      throw new ConcordError("CONCORD_NOT_FOUND", "There is no such person. Check the name or the number");
    const { store, space } = partition.services;
    const place = this.#prefixOf(pseudonym, key) + key.hash(draft.id);
    const rows = await this.#rowsOf(pseudonym, key);
    const row = rows.find((each) => each.key === place);
    if (row !== undefined) {
      const stored = opened(key, row);
      if (stored.text === draft.text && stored.author === draft.author) return stored;
      const message = `The id ${JSON.stringify(draft.id)} already belongs to another note. Use a new id`;
      throw new ConcordError("CONCORD_IDEMPOTENCY_CONFLICT", message);
    }
    const note = { ...draft, time: new Date().toISOString() };
    const value = encrypt(key.cipher, PURPOSE, JSON.stringify(note));
    if (rows.reduce((bytes, each) => bytes + each.value.length, value.length) > LIMITS.notesBytes) {
      const message = `The notes about this person would exceed ${LIMITS.notesBytes / 1024} KiB. Delete older ones`;
      throw new ConcordError("CONCORD_CONDITION_FAILED", message);
    }
    space.admitNote(caller, value.length);
    await writeAsOwner(store, partition.claim, [op.put(place, value)]);
    return { person: key.name, ...note };
  }

  /** Reads the entries after a cursor. One whose history is gone has no `note`, and a damaged one is left out. */
  async #page(
    cursor: string,
    missing: MissingPerson[],
  ): Promise<{ entries: { row: Row; note?: Note }[]; next: string | undefined }> {
    const { store, prefix, keys } = this.#people.services;
    const below = `${prefix}notes/`;
    const { rows, more } = await store.page({ from: `${below}${cursor}\0`, to: `${below}~` }, { limit: PAGE_ROWS });
    // The keys are read from the store after the notes, so a note without its key cannot belong to a newer history.
    const byPerson = Map.groupBy(rows, (row) => row.key.slice(below.length).split("/", 1).join());
    const entries = await mapInParallel([...byPerson], async ([pseudonym, own]) => {
      let key: PersonKey | undefined;
      try {
        key = await keys.find(pseudonym);
        return own.map((row) =>
          key && row.key.startsWith(this.#prefixOf(pseudonym, key)) ? { row, note: opened(key, row) } : { row },
        );
      } catch (error) {
        leaveOut(missing, key?.name, error);
        return [];
      }
    });
    return { entries: entries.flat(), next: more ? rows.at(-1)?.key.slice(below.length) : undefined };
  }

  async #remove({ key, modRevision }: Row): Promise<void> {
    await this.#people.services.store.txn({ if: [when.modRevision(key, modRevision)], then: [op.delete(key)] });
  }

  /** The order of the revisions decides between notes of the same millisecond. */
  async #rowsOf(pseudonym: string, key: PersonKey): Promise<Row[]> {
    const rows = await this.#people.services.store.list({ prefix: this.#prefixOf(pseudonym, key) });
    return rows.sort((a, b) => a.modRevision - b.modRevision);
  }

  #prefixOf(pseudonym: string, { id }: PersonKey): string {
    return `${notesUnder(this.#people.services, pseudonym).prefix}${id}/`;
  }

  #pseudonymOf(name: string): string {
    return this.#people.services.keys.pseudonymOf(checkedName("person", name));
  }
}

/** Identifies a note, and differs for a later one with the same id. */
const digestOf = (key: PersonKey, { value }: Row): string => key.hash(Buffer.from(value).toString("base64"));

/** Repeats the deletion of a note. */
export async function deleteNoteWith(
  services: Services,
  pseudonym: string,
  key: PersonKey,
  digest: string,
): Promise<void> {
  for (const row of await services.store.list(notesUnder(services, pseudonym)))
    if (digestOf(key, row) === digest) await services.store.delete(row.key);
}

function opened(key: PersonKey, row: Row): Note {
  const json = decrypt(key.cipher, PURPOSE, row.value);
  if (json !== undefined) return { person: key.name, ...(JSON.parse(json) as Omit<Note, "person">) };
  throw new ConcordError(
    "CONCORD_STORAGE_DAMAGED",
    `The note "${row.key}" in the store cannot be decrypted, because it was changed. Restore it, or delete that key`,
  );
}
