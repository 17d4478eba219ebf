import { createHmac, type KeyObject } from "node:crypto";
import { ConcordError } from "../../node/contract/errors.ts";
import { isNotFound, newAttachmentId, unknownFile } from "./attachments.ts";
import type {
  Appended,
  AppendOptions,
  Backend,
  Download,
  Following,
  FollowOptions,
  SqlFormat,
  UploadOptions,
} from "./backend.ts";
import { runBackgroundJobs } from "./background.ts";
import { backUp } from "./backup.ts";
import { Feed } from "./feed.ts";
import { Flusher } from "./flusher.ts";
import { Followers } from "./followers.ts";
import { copyToMembers } from "./groups.ts";
import { checked, checkedMessages, checkedName, checkedPatch, checkedUpload, invalid } from "./input.ts";
import type { PersonKey } from "./keys.ts";
import { ignore } from "./mutex.ts";
import { listConversations, listMessages, listPeople } from "./pages.ts";
import { closedError, type People } from "./people.ts";
import type { Person } from "./person.ts";
import { findRow, lacksConversation, sourceOf } from "./reads.ts";
import { deleteMatching, erase } from "./removal.ts";
import { isLive, messageOf } from "./row.ts";
import * as schema from "./schema.ts";
import { SqlRunner } from "./sql/runner.ts";
import { exportArchive } from "./transfer/export.ts";
import { appendMessages, deleteMessage, keyForWriting, removeReleased, updateMessage } from "./writes.ts";

/** Changes that are not flushed in this time stay in the journal until the next start. */
const CLOSING_FLUSH_MS = 10_000;

/** Runs a history in this process. It checks arguments, and responds only with what is durable. */
export class Engine implements Backend {
  readonly #people: People;
  readonly #parts: AsyncDisposable;
  readonly #flusher: Flusher;
  readonly #followers: Followers;
  readonly #sql = new SqlRunner();
  readonly #stopping = new AbortController();
  readonly #background: Promise<void>;
  readonly #running = new Set<Promise<unknown>>();
  /** The error of a write that was acknowledged before it was durable. */
  #lostWrite: Error | undefined;
  #feed: Feed | undefined;
  #closed: Promise<void> | undefined;

  /** Use `openEngine`. @param parts - is disposed of last */
  constructor(people: People, parts: AsyncDisposable) {
    this.#people = people;
    this.#parts = parts;
    this.#flusher = new Flusher(people);
    this.#followers = new Followers((name) => people.acquire(this.pseudonymOf(name)));
    this.#background = runBackgroundJobs(people, this.#flusher, this.#stopping.signal);
  }

  async append(name: string, given: readonly schema.NewMessage[], options: AppendOptions = {}): Promise<Appended> {
    const messages = checkedMessages(given);
    const { idempotencyKey, onConflict } = checked("options", schema.AppendOptions, options);
    if (idempotencyKey !== undefined) checkedName("idempotencyKey", idempotencyKey);
    if (messages.some(({ copyTo }) => copyTo?.includes(name)))
      throw invalid("copyTo names the person whose history gets the message anyway. List only the other members");
    return this.write(this.pseudonymOf(name), (person) =>
      appendMessages(person, name, messages, { idempotencyKey, onConflict }),
    );
  }

  async update(name: string, id: string, given: schema.MessagePatch): Promise<schema.Message> {
    const patch = checkedPatch(given);
    checkedName("id", id);
    return this.write(this.pseudonymOf(name), (person) => updateMessage(person, id, patch));
  }

  async delete(name: string, id: string): Promise<void> {
    checkedName("id", id);
    await this.write(this.pseudonymOf(name), (person) => deleteMessage(person, id));
  }

  async deleteConversation(name: string, conversation: string): Promise<void> {
    checkedName("conversation", conversation);
    await this.#use(this.pseudonymOf(name), async (person) => {
      const skips = lacksConversation(person, conversation);
      try {
        await deleteMatching(person, this.#flusher, skips, (row) => row.conversation === conversation && isLive(row));
      } finally {
        await this.#finishWrite(person, false);
      }
    });
  }

  async get(name: string, id: string): Promise<schema.Message | undefined> {
    checkedName("id", id);
    const row = await this.read(this.pseudonymOf(name), (person) => findRow(person, id));
    return row !== undefined && isLive(row) ? messageOf(row) : undefined;
  }

  async list(name: string, given: schema.ListOptions = {}): Promise<schema.MessagePage> {
    const options = checked("options", schema.ListOptions, given);
    return this.read(this.pseudonymOf(name), (person) => listMessages(person, options));
  }

  async conversations(name: string, given: schema.PageOptions = {}): Promise<schema.Page<schema.Conversation>> {
    const options = checked("options", schema.PageOptions, given);
    return this.read(this.pseudonymOf(name), (person) => listConversations(person, options));
  }

  async people(given: schema.PageOptions = {}): Promise<schema.Page<schema.PersonInfo>> {
    return listPeople(this.#people, checked("options", schema.PageOptions, given));
  }

  follow(name: string, options: FollowOptions = {}): Following {
    return this.#followers.follow(name, options);
  }

  /** Follows the changes of all people from now on. The iteration fails if its reader falls behind. */
  followAll(signal?: AbortSignal): AsyncIterable<schema.HistoryEvent> {
    return this.#people.services.broadcast.follow(signal);
  }

  /** Opens the one durable reader of all changes. Stop it before closing the engine. */
  async openFeed(): Promise<Feed> {
    return (this.#feed = await Feed.open(this.#people));
  }

  keyOf(pseudonym: string): Promise<PersonKey | undefined> {
    return this.#people.keyOf(pseudonym);
  }

  async sql(name: string, given: schema.SqlQuery, format: SqlFormat, signal?: AbortSignal): Promise<Uint8Array> {
    const query = checked("query", schema.SqlQuery, given);
    return this.#use(this.pseudonymOf(name), (person) => this.#sql.query(sourceOf(person), query, format, signal));
  }

  async upload(name: string, content: AsyncIterable<Uint8Array>, given: UploadOptions): Promise<schema.FileInfo> {
    const keyOf = (person: Person): Promise<PersonKey> => person.writing.run(() => keyForWriting(person, name));
    return this.attach(this.pseudonymOf(name), keyOf, content, checkedUpload(given));
  }

  /** Stores an attachment. `keyOf` decides whether an unknown person is created or rejected. */
  attach(
    pseudonym: string,
    keyOf: (person: Person) => PersonKey | Promise<PersonKey>,
    content: AsyncIterable<Uint8Array>,
    options: UploadOptions,
  ): Promise<schema.FileInfo> {
    const { attachments, cleanup } = this.#people.services;
    // An upload takes as long as its caller wants, so closing does not wait for it.
    return this.#people.use(pseudonym, async (person) => {
      const key = await keyOf(person);
      const id = newAttachmentId();
      return cleanup.upload(key.id, id, async () => {
        const info = await attachments.write(key, id, content, options);
        if (person.key === key) return info;
        throw new ConcordError("CONCORD_NOT_FOUND", "The person was erased during the upload");
      });
    });
  }

  async download(name: string, id: string): Promise<Download> {
    const { attachments } = this.#people.services;
    const find = (holder: string) =>
      this.#use(this.pseudonymOf(holder), async ({ key }) => ({
        key,
        ...(await attachments.find(key, checkedName("id", id))),
      }));
    const { owner, ...own } = await find(name);
    const { key, info } = owner === undefined ? own : await find(owner);
    if (key === undefined) throw unknownFile(id);
    return { ...info, content: attachments.read(key, id) };
  }

  async deleteFile(name: string, id: string): Promise<void> {
    const { attachments } = this.#people.services;
    await this.#use(this.pseudonymOf(name), (person) =>
      person.writing.run(async () => {
        await attachments.find(person.key, checkedName("id", id));
        await attachments.remove(person.existingKey, id);
      }),
    );
  }

  async *export(name: string): AsyncGenerator<Uint8Array> {
    const person = await this.#people.acquire(this.pseudonymOf(name));
    try {
      yield* exportArchive(sourceOf(person), this.#downloads(person));
    } finally {
      person.partition.release(person);
    }
  }

  async importSalt(name: string): Promise<string> {
    return this.#use(this.pseudonymOf(name), () =>
      Promise.resolve(createHmac("sha256", this.secret("imports")).update(name).digest("hex")),
    );
  }

  async erase(name: string): Promise<void> {
    await this.#use(this.pseudonymOf(name), async (person) => {
      const { cacheKey } = person;
      await erase(this.#people, person).finally(() => this.#sql.forget(cacheKey));
    });
  }

  /** Writes all waiting changes to Parquet files, and trims the journal. */
  async flush(): Promise<void> {
    await this.#flusher.flushAll();
  }

  async backup(target: string): Promise<schema.BackupReport> {
    await Promise.all(this.#people.partitions.map(({ writer }) => writer.durable));
    return backUp(this.#people, checked("backup", schema.BackupRequest, { target }).target);
  }

  /** Returns a stable key that is derived from the history's root key. */
  secret(purpose: string): KeyObject {
    return this.#people.services.keys.derive(`secret ${purpose}`);
  }

  status(): schema.Status {
    const { partitions, services } = this.#people;
    const retaining = partitions.flatMap((partition) => [...partition.retaining]);
    const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
    return {
      partitions: partitions.length,
      failedPartitions: partitions.filter(({ isRunning }) => !isRunning).length,
      waitingPeople: retaining.length,
      waitingMessages: sum(retaining.map(({ tail, recovered }) => recovered?.length ?? tail.rows.size)),
      journalBytes: sum(partitions.map(({ journalBytes }) => journalBytes)),
      cachedPeople: sum(partitions.map(({ cachedPeople }) => cachedPeople)),
      followers: this.#followers.count,
      flushFailing: this.#flusher.failure !== undefined,
      damagedFiles: [...services.files.damaged],
    };
  }

  close(): Promise<void> {
    return (this.#closed ??= this.#close());
  }

  async #close(): Promise<void> {
    this.#stopping.abort();
    this.#followers.close();
    this.#people.services.broadcast.close();
    await Promise.allSettled([this.#sql.close(), ...this.#running, this.#background]);
    await Promise.allSettled(this.#people.partitions.map(({ writer }) => writer.durable));
    await this.#feed?.release().catch(ignore);
    // The journal has whatever cannot be flushed now, and the failure is in the log.
    await this.#flusher.flushAll(Date.now() + CLOSING_FLUSH_MS).catch(ignore);
    await this.#people.stop();
    await this.#parts[Symbol.asyncDispose]();
    if (this.#lostWrite !== undefined) throw unknownOutcome(this.#lostWrite);
  }

  pseudonymOf(name: string): string {
    if (this.#stopping.signal.aborted) throw closedError();
    return this.#people.services.keys.pseudonymOf(checkedName("person", name));
  }

  async #use<Result>(pseudonym: string, work: (person: Person) => Promise<Result>): Promise<Result> {
    if (this.#stopping.signal.aborted) throw closedError();
    const running = this.#people.use(pseudonym, work);
    this.#running.add(running);
    try {
      return await running;
    } finally {
      this.#running.delete(running);
    }
  }

  /** Runs a read, and resolves when everything that it saw is durable. */
  read<Result>(pseudonym: string, read: (person: Person) => Promise<Result>): Promise<Result> {
    return this.#use(pseudonym, async (person) => {
      const result = await read(person);
      await person.settled();
      return result;
    });
  }

  /** Runs a write under the person's lock, and resolves when it is durable. */
  write<Result>(pseudonym: string, write: (person: Person) => Promise<Result>): Promise<Result> {
    return this.#use(pseudonym, async (person) => {
      // Backpressure comes first and has its own queue, so that writes keep their order while flushes go on.
      await person.admitting.run(() => this.#flusher.admit(person.partition));
      const result = await person.writing
        .run(() => write(person))
        .catch(async (error: unknown) => {
          // A rejection reveals the state of the history too.
          await person.settled();
          throw error;
        });
      await this.#finishWrite(person, !this.#people.services.settings.sync);
      return result;
    });
  }

  /** Waits until a write is durable and has reached the members of a group and the attachments. */
  async #finishWrite(person: Person, mayReturnEarly: boolean): Promise<void> {
    this.#flusher.afterWrite(person);
    const hasEffects = person.tail.copies.length > 0 || person.tail.released.size > 0;
    if (mayReturnEarly && !hasEffects) {
      person.durable.catch((error: unknown) => (this.#lostWrite ??= error as Error));
      return;
    }
    await person.durable.catch((cause: unknown) => {
      throw unknownOutcome(cause as Error);
    });
    // The write has succeeded. If one of these steps fails, the next flush repeats it and reports the error.
    if (hasEffects) await Promise.allSettled([copyToMembers(this.#people, person), removeReleased(person)]);
  }

  async *#downloads({ key }: Person): AsyncGenerator<Download> {
    if (key === undefined) return;
    for (const id of await this.#people.services.attachments.ids(key))
      yield* await this.download(key.name, id).then(
        (download) => [download],
        (error: unknown) => {
          // The attachment was deleted meanwhile, or belonged to a group that was erased.
          if (isNotFound(error)) return [];
          throw error;
        },
      );
  }
}

const unknownOutcome = (cause: Error): ConcordError =>
  new ConcordError(
    "CONCORD_OUTCOME_UNKNOWN",
    `The journal did not confirm a write: ${cause.message}. Repeat it with the same id or idempotency key`,
    { cause },
  );
