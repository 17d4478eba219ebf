import { createHmac, type KeyObject } from "node:crypto";
import { invalidArgument } from "../../common/errors.ts";
import type { Hubs } from "../cluster/hubs.ts";
import type { Claim } from "../cluster/ownership.ts";
import type { Space } from "../load/space.ts";
import { Across } from "./across/across.ts";
import type { Erasures } from "./erasure/erasures.ts";
import { allEventsOf, type FollowAll } from "./follow/all-events.ts";
import type { Broadcast } from "./follow/broadcast.ts";
import type {
  CallerLimits,
  Appended,
  AppendingCaller,
  AppendOptions,
  Attached,
  Backend,
  LinkedScope,
  ErasureReport,
  Following,
  FollowOptions,
  FollowScope,
  Querying,
  SqlFormat,
  UpdateOptions,
  UploadOptions,
  ReadLimits,
  Within,
} from "./model/backend.ts";
import { LINKS_OMITTED } from "./model/visibility.ts";
import { runBackgroundJobs } from "./background.ts";
import { defineBackup } from "./backup/save.ts";
import { Conversations } from "./conversations/details.ts";
import { checkedConversationList, checkedList } from "./conversations/lists.ts";
import { defineConversion } from "./files/conversion.ts";
import { Eraser } from "./erasure/eraser.ts";
import type { ExportScope } from "./exports.ts";
import { Feed } from "./follow/feed.ts";
import { FileTransfers } from "./files/file-transfers.ts";
import { Flusher } from "./files/flusher.ts";
import { Followers } from "./follow/followers.ts";
import type { Answerers, Dependents, Services } from "./partition/services.ts";
import { Groups } from "./partition/groups.ts";
import { checked, checkedMessages, checkedName, checkedPatch, checkedUpload } from "./model/input.ts";
import type { PersonKey } from "./keys/keys.ts";
import type { Tenants } from "./keys/tenants.ts";
import type { Revocations } from "./erasure/revocations.ts";
import { ignore } from "../../common/concurrency.ts";
import { defineOperations, type Operations } from "./operations.ts";
import type { Reach } from "./partition/own-messages.ts";
import { closedError, type LoadedPeople } from "./partition/loaded-people.ts";
import { PeopleDirectory } from "./people/directory.ts";
import { eraseLinked, type Erasing } from "./erasure/linked-erasure.ts";
import { LinkedPages, parsed } from "./people/linked-pages.ts";
import { Links } from "./people/links.ts";
import { Notes } from "./people/notes.ts";
import { Runner } from "./partition/runner.ts";
import * as schema from "./model/schema.ts";
import { WithdrawalReplay } from "./replay-withdrawals.ts";
import { SqlRunner } from "./sql/runner.ts";
import { statusOf } from "./status.ts";

/** Runs a history in this process. It checks arguments, and passes each operation to the person's owner. */
export class Engine implements Backend {
  readonly hubs: Hubs;
  readonly runner: Runner;
  readonly links: Links;
  readonly linkedPages: LinkedPages;
  readonly notes: Notes;
  readonly details: Conversations;
  readonly directory: PeopleDirectory;
  readonly across: Across;
  readonly erasures: Erasures;
  readonly withdrawalReplay: WithdrawalReplay;
  readonly revocations: Revocations;
  readonly transfers: FileTransfers;
  readonly tenants: Tenants;
  readonly saveTenant: Services["saveTenant"];
  /** Follows the changes of all people from now on. The iteration fails if its reader falls behind. */
  readonly followAll: FollowAll;
  /** Converts the files of format 1 to format 2. */
  readonly convert: () => Promise<schema.ConversionReport>;
  /** Finishes the unfinished erasures in this hub's partitions. */
  readonly finishErasures: () => Promise<void>;
  readonly #people: LoadedPeople;
  readonly #parts: AsyncDisposable;
  readonly #flusher: Flusher;
  readonly #broadcast: Broadcast;
  readonly #followers: Followers;
  readonly #owner: Operations;
  readonly #backUp: (request: schema.BackupRequest) => Promise<schema.BackupReport>;
  readonly #sql = new SqlRunner();
  readonly #stopping = new AbortController();
  readonly #background: Promise<void>;
  #closed: Promise<void> | undefined;

  /**
   * Use `openEngine`.
   *
   * @param parts - is disposed of last
   */
  constructor(people: LoadedPeople, erasures: Erasures, broadcast: Broadcast, parts: AsyncDisposable) {
    const groups = new Groups(people, () => this.#flusher);
    const flusher = (this.#flusher = new Flusher(people, groups));
    const runner = (this.runner = new Runner(people, flusher, groups));
    this.links = new Links(people, runner);
    this.linkedPages = new LinkedPages(runner);
    const notes = (this.notes = new Notes(people, runner));
    const eraser = new Eraser(people, erasures, runner, flusher, groups, this.links);
    const directory = (this.directory = new PeopleDirectory(people, runner, this.links));
    this.across = new Across(people, runner, this.#sql, directory);
    this.erasures = erasures;
    const replay = (this.withdrawalReplay = new WithdrawalReplay(people, erasures, runner, flusher));
    this.finishErasures = () => eraser.finishAll();
    this.revocations = erasures.revocations;
    this.hubs = people.services.hubs;
    this.details = new Conversations(runner, (name) => this.pseudonymOf(name));
    this.transfers = new FileTransfers(people, runner);
    this.tenants = people.services.keys.tenants;
    this.saveTenant = people.services.saveTenant;
    this.followAll = allEventsOf(this.hubs, broadcast, this.tenants);
    this.#broadcast = broadcast;
    this.#people = people;
    this.#parts = parts;
    this.#followers = new Followers(people, runner);
    this.#owner = defineOperations({
      people,
      runner,
      directory,
      notes,
      flusher,
      eraser,
      sql: this.#sql,
      transfers: this.transfers,
    });
    this.#backUp = defineBackup(people, runner);
    this.convert = defineConversion(people, runner);
    this.#background = runBackgroundJobs(people, flusher, eraser, directory, notes, replay, this.#stopping.signal);
  }

  async append(
    name: string,
    given: readonly schema.NewMessage[],
    options: AppendOptions = {},
    by: AppendingCaller = {},
  ): Promise<Appended> {
    const messages = checkedMessages(given);
    const { idempotencyKey, onConflict } = checked("options", schema.AppendOptions, options);
    if (idempotencyKey !== undefined) checkedName("idempotencyKey", idempotencyKey);
    if (messages.some(({ copyTo }) => copyTo?.includes(name)))
      throw invalidArgument(
        "copyTo includes the person whose history already stores the message. List only the other members",
      );
    for (const { copyTo } of messages) if (copyTo !== undefined) this.tenants.checkTogether(name, copyTo);
    return this.#owner.append(this.pseudonymOf(name), { name, messages, idempotencyKey, onConflict, ...by });
  }

  async update(
    name: string,
    id: string,
    given: schema.MessagePatch,
    options: UpdateOptions = {},
  ): Promise<schema.Message> {
    const change = { patch: checkedPatch(given), id: checkedName("id", id), ...options };
    if (change.patch.onChannel === true)
      throw invalidArgument("patch.onChannel needs the accounts of a hub. Use History.connect, or leave it out");
    return this.#owner.update(this.pseudonymOf(name), change);
  }

  async delete(name: string, id: string, by?: CallerLimits): Promise<void> {
    await this.#checkReach(name, "deleteMessage", id, by);
    await this.#deletions(by).delete(this.pseudonymOf(name), checkedName("id", id));
  }

  /**
   * Deletes a conversation. Returns the number of messages that were kept because a person's token may not delete them.
   */
  async deleteConversation(name: string, conversation: string, by?: CallerLimits): Promise<number> {
    return this.#deletions(by).deleteConversation(this.pseudonymOf(name), checkedName("conversation", conversation));
  }

  async get(name: string, id: string): Promise<schema.Message | undefined> {
    return this.#owner.get(this.pseudonymOf(name), checkedName("id", id));
  }

  async list(name: string, given: schema.ListOptions = {}): Promise<schema.MessagePage> {
    const options = checkedList(given);
    if (options.linked === true) return parsed(await this.listJson(name, options)) as schema.MessagePage;
    return this.#owner.list(this.pseudonymOf(name), options) as Promise<schema.MessagePage>;
  }

  /** Like `list`, but an item can be JSON text, which a server need not parse. */
  async listJson(
    name: string,
    given: schema.ListOptions,
    { may, within, isScreened }: LinkedScope = {},
  ): ReturnType<Operations["list"]> {
    const pseudonym = this.pseudonymOf(name);
    const options = { ...checkedList(given), within, isScreened };
    if (options.linked !== true || isScreened === true)
      return this.#owner.list(pseudonym, { ...options, asJson: true });
    const missing = options.partial === true ? [] : undefined;
    return this.linkedPages.messages(await this.links.groupOf(name, may, missing), { ...options, missing });
  }

  async conversations(name: string, given: schema.ConversationOptions = {}): Promise<schema.Page<schema.Conversation>> {
    const options = checkedConversationList(given);
    if (options.linked === true)
      return parsed(await this.conversationsJson(name, options)) as schema.Page<schema.Conversation>;
    return this.#owner.conversations(this.pseudonymOf(name), options) as Promise<schema.Page<schema.Conversation>>;
  }

  /** Like `conversations`, but an item can be JSON text. */
  async conversationsJson(
    name: string,
    given: schema.ConversationOptions,
    { may, within, isScreened }: LinkedScope = {},
  ): ReturnType<Operations["conversations"]> {
    const pseudonym = this.pseudonymOf(name);
    const options = { ...checkedConversationList(given), within, isScreened };
    if (options.linked !== true || isScreened === true)
      return this.#owner.conversations(pseudonym, { ...options, asJson: true });
    const missing = options.partial === true ? [] : undefined;
    return this.linkedPages.page(await this.links.groupOf(name, may, missing), "conversations", {
      ...options,
      missing,
    });
  }

  async search(name: string, given: schema.HistorySearch, by?: ReadLimits): Promise<schema.MatchPage> {
    return this.#owner.search(this.pseudonymOf(name), given, by);
  }

  async people(options: schema.PeopleOptions = {}): Promise<schema.Page<schema.PersonInfo>> {
    return this.directory.list(options);
  }

  async getPerson(name: string): Promise<schema.PersonInfo> {
    return this.directory.get(this.pseudonymOf(name));
  }

  async updatePerson(name: string, patch: schema.PersonPatch): Promise<schema.PersonInfo> {
    return this.directory.update(this.pseudonymOf(name), patch, name);
  }

  async link(name: string, other: string): Promise<schema.PersonInfo> {
    await this.links.link(name, other);
    return this.getPerson(name);
  }

  unlink(name: string, other: string): Promise<void> {
    return this.links.unlink(name, other);
  }

  follow(name: string, options: FollowOptions = {}, by: FollowScope = {}): Following {
    return this.#followers.follow((person) => this.pseudonymOf(person), name, options, by);
  }

  /** Opens the one durable reader of a partition's changes. Stop it before closing the engine. */
  openFeed(claim: Claim): Promise<Feed> {
    return Feed.open(this.#people, claim);
  }

  /** 0 if the store was never restored. Otherwise the value grows with each restore. */
  get restoredAt(): number {
    return this.#people.services.restores.floor;
  }

  /** The space that writes are charged to. It is unlimited until a hub sets it. */
  get space(): Space {
    return this.#people.services.space;
  }

  set space(space: Space) {
    this.#people.services.space = space;
  }

  /** Lets the delivery take part in the removal of people, and in stopping answers. */
  attach(dependents: Dependents | undefined, answerers?: Answerers): void {
    Object.assign(this.#people.services, { dependents, answerers });
  }

  /** Runs work for every person who has a history. */
  forEachPseudonym(work: (pseudonym: string) => Promise<void>): Promise<void> {
    return this.#people.services.keys.forEachPseudonym(work);
  }

  /** Like `flush`, for one partition. */
  flushPartition(number: number): Promise<void> {
    return this.#owner.flush(number, number);
  }

  keyOf(pseudonym: string): Promise<PersonKey | undefined> {
    return this.#people.keyOf(pseudonym);
  }

  async sql(name: string, given: schema.SqlQuery, format: SqlFormat, options: Querying = {}): Promise<Uint8Array> {
    const pseudonym = this.pseudonymOf(name);
    const query = checked("query", schema.SqlQuery, given);
    const { linked, may, caller, isScreened, signal } = options;
    if (linked !== true || isScreened === true)
      return this.#owner.sql(pseudonym, { query, format, caller, isScreened }, signal);
    const missing: schema.MissingPerson[] = [];
    const names = (await this.links.groupOf(name, may, missing)).map((member) => member.name);
    return this.across.sqlLinked(names, missing, query, format, options);
  }

  sqlAll(given: schema.SqlAllQuery, format: SqlFormat, options: Querying = {}): Promise<Uint8Array> {
    return this.across.sqlAll(given, format, options);
  }

  async upload(name: string, content: AsyncIterable<Uint8Array>, given: UploadOptions): Promise<schema.FileInfo> {
    return this.transfers.upload(checkedName("person", name), content, checkedUpload(given));
  }

  async download(name: string, id: string, by?: Within): Promise<Attached> {
    await this.#checkReach(name, "readFile", id, by);
    return this.transfers.download(checkedName("person", name), checkedName("id", id));
  }

  async forwardFile(name: string, given: schema.ForwardRequest): Promise<schema.FileInfo> {
    const { from, id } = checked("request", schema.ForwardRequest, given);
    this.tenants.checkTogether(name, [from]);
    const { content, ...file } = await this.download(from, id);
    return this.transfers.upload(checkedName("person", name), content, file);
  }

  async deleteFile(name: string, id: string, by?: CallerLimits): Promise<void> {
    await this.#checkReach(name, "deleteFile", id, by);
    await this.#deletions(by).deleteFile(this.pseudonymOf(name), checkedName("id", id));
  }

  async *export(name: string, given: schema.ExportOptions = {}): AsyncGenerator<Uint8Array> {
    const options = checked("options", schema.ExportOptions, given);
    yield* this.exportWith(name, { ...(await this.links.scopeOf(name, options.linked)), hasNotes: true }, options);
  }

  async *exportWith(
    name: string,
    scope: ExportScope,
    { linked, partial }: schema.ExportOptions,
  ): AsyncGenerator<Uint8Array> {
    const missing: schema.MissingPerson[] = [];
    const group = linked === false ? [] : await this.links.groupOf(name, undefined, missing);
    if (!scope.hasAttributes && group.length > 1)
      missing.push({ code: "CONCORD_PERMISSION_DENIED", message: LINKS_OMITTED });
    yield* await this.#owner.export(this.pseudonymOf(name), { ...scope, partial, missing });
  }

  async importSalt(name: string): Promise<string> {
    // Loading the person reports a storage problem before the import begins.
    await this.directory.find(this.pseudonymOf(name), { last: true });
    return createHmac("sha256", this.secret("imports")).update(name).digest("hex");
  }

  async erase(name: string, given: schema.EraseOptions = {}, by: Erasing = {}): Promise<ErasureReport> {
    const { linked, keepOptOut = true } = checked("options", schema.EraseOptions, given);
    const erased = eraseLinked(this.links, name, linked, by, (each) => this.#eraseOne(each, keepOptOut));
    return erased.finally(() => this.across.forget());
  }

  async #eraseOne(name: string, keepOptOut: boolean): Promise<ErasureReport> {
    const erase = keepOptOut ? this.#owner.erase : this.#owner.eraseWithOptOut;
    const { keptOptOut, ...erased } = await erase(this.pseudonymOf(name), name);
    const { optOuts } = this.#people.services.keys;
    const isStored = (await optOuts.find(name)) !== undefined;
    if (isStored && !keepOptOut) await optOuts.remove([name]);
    // A full store saves the opt-out later, so only the owner's report shows that it is kept.
    const isKept = keepOptOut && (isStored || keptOptOut === true);
    const isRepeat = !erased.found && (isStored || this.erasures.repeats.hasRemoved(this.pseudonymOf(name)));
    const facts = { ...(isKept && { keptOptOut: true }), ...(isRepeat && { repeated: true }) };
    return { person: name, ...erased, ...facts, others: [] };
  }

  /** Writes all waiting changes to Parquet files, and trims the journal. */
  async flush(): Promise<void> {
    await this.hubs.forEachPartition(this.#owner.flush);
  }

  async backup(target: string, options?: schema.BackupOptions): Promise<schema.BackupReport> {
    return this.#backUp(checked("backup", schema.BackupRequest, { ...options, target }));
  }

  /** Returns a stable key that is derived from the history's root key. */
  secret(purpose: string): KeyObject {
    return this.#people.services.keys.derive(`secret ${purpose}`);
  }

  /** Describes this process alone. */
  status(): schema.Status {
    return statusOf(this.#people, this.#flusher, this.#followers);
  }

  close(): Promise<void> {
    return (this.#closed ??= this.#close());
  }

  async #close(): Promise<void> {
    const { feeds, settings } = this.#people.services;
    this.#stopping.abort();
    this.#followers.close();
    this.#broadcast.close();
    await this.hubs.stopRouting();
    await Promise.allSettled([this.#sql.close(), this.across.close(), this.runner.stop(), this.#background]);
    await Promise.allSettled(this.#people.partitions.map(({ writer }) => writer.durable));
    await Promise.allSettled([...feeds.values()].map((feed) => feed.release()));
    // The journal has whatever cannot be flushed now, and the failure is in the log.
    await this.#people
      .allRunning()
      .then((partitions) => this.#flusher.flushAll(partitions, Date.now() + settings.closingFlushMs))
      .catch(ignore);
    await this.#people.stop();
    await this.#parts[Symbol.asyncDispose]();
    this.runner.checkNoneLost();
  }

  async #checkReach(name: string, use: Reach["use"], id: string, { within }: Within = {}): Promise<void> {
    if (within !== undefined)
      await this.#owner.checkReach(this.pseudonymOf(name), { use, id: checkedName("id", id), within });
  }

  #deletions(by: CallerLimits | undefined): Operations["byPerson"] {
    return by?.isByPerson === true ? this.#owner.byPerson : this.#owner;
  }

  pseudonymOf(name: string): string {
    if (this.#stopping.signal.aborted) throw closedError();
    return this.#people.services.keys.pseudonymOf(checkedName("person", name));
  }
}
