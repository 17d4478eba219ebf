import { type AtOwner, gathered } from "../../cluster/hubs.ts";
import type { PersonKey } from "../keys/keys.ts";
import { ignore, mapInParallel } from "../../../common/concurrency.ts";
import { isDamaged } from "../parquet/files.ts";
import { personSlice } from "../../load/time-slices.ts";
import { CopyPace } from "./copy-pace.ts";
import { commitDetails, findDetails, readableDetails } from "./conversation/details.ts";
import type { FlushControl, LoadedPeople } from "./loaded-people.ts";
import type { Person } from "./person.ts";
import { findRows } from "./reads.ts";
import { type DetailsRecord, recordIn } from "../model/conversation/details.ts";
import { attachmentsOf, isLive, messageOf, type Row } from "../model/row.ts";
import type { Message } from "../model/schema.ts";
import type { PendingCopy } from "./tail.ts";
import { observed } from "../model/telemetry.ts";
import { commitDeletion, keyForWriting, removeReleased } from "./writes.ts";

/** A member gets a group's changes in slices of at most this many, and of about this size. */
const SLICE_COPIES = 64;
const SLICE_BYTES = 256 * 1024;
/** Copies count as large if all members together get this much. */
const LARGE_BYTES = 1024 * 1024;
/** Large copies go to this many members at once, because the writes of other callers queue behind them. */
const LARGE_MEMBERS = 4;
/** The deltas of a stream reach the members without followers together, once the oldest has waited for this long. */
export const STREAM_LAG_MS = 1000;

type Copy = Omit<PendingCopy, "members" | "streamedMs">;

/** Changes of a group for one member. */
interface Copies {
  readonly group: Pick<PersonKey, "name" | "id">;
  readonly name: string;
  readonly copies: readonly Copy[];
  readonly isLarge?: boolean;
  readonly payer?: string | undefined;
}

/**
 * Copies the changes of groups into the histories of their members, in each group's order. A group keeps the changes
 * in the journal until the copies are durable, and each copy records its origin, so a repeat adds nothing.
 */
export class Groups {
  readonly #people: LoadedPeople;
  readonly #copy: AtOwner<Copies, void>;
  readonly #finishCopies: AtOwner<number, void>;
  readonly #followed: (members: readonly string[]) => Promise<string[]>[];

  /** Takes the flusher as a getter, because the two objects depend on each other. */
  constructor(people: LoadedPeople, flusher: () => FlushControl) {
    this.#people = people;
    const { hubs, keys } = people.services;
    const pace = new CopyPace(people, flusher);
    const copy = async (copies: Copies): Promise<void> => {
      await pace.admit(bytesOf(copies.copies), copies.isLarge === true);
      await people.use(keys.pseudonymOf(copies.name), async (member) => {
        await member.writing.run(() => applyCopies(people, member, copies));
        pace.copied(member);
        await member.settled();
        // If this fails, the member's next flush repeats it and reports the error.
        await removeReleased(member).catch(ignore);
      });
    };
    this.#copy = hubs.atOwner("copy", copy, { isRepeatable: true });
    this.#finishCopies = hubs.atOwner("finishCopies", (number) => this.#finishIn(number), { isRepeatable: true });
    this.#followed = hubs.atEach("followedMembers", (members: readonly string[]) =>
      Promise.resolve(members.filter((name) => this.#isFollowed(name))),
    );
  }

  /** Like `copyToMembers`, except that the recent deltas of streams go only to the members who have followers. */
  async copyAfterWrite(group: Person): Promise<void> {
    const nowMs = Date.now();
    const pending = [...group.tail.copies];
    const mayWait = pending.every(({ streamedMs = -Infinity }) => Math.abs(nowMs - streamedMs) < STREAM_LAG_MS);
    if (pending.length === 0 || !mayWait) return this.copyToMembers(group);
    // The followers at a hub that does not respond in time get the text with everybody else.
    const members = [...new Set(pending.flatMap((copy) => copy.members))];
    const followed = new Set((await gathered(this.#followed(members), STREAM_LAG_MS)).flat());
    if (followed.size === 0) return;
    await group.copying.run(async () => {
      // A delta that has been confirmed meanwhile may name a person who has been erased since.
      const unconfirmed = pending.filter((copy) => group.tail.copies.includes(copy));
      if (unconfirmed.length > 0) await this.#send(group, unconfirmed, followed);
    });
  }

  async copyToMembers(group: Person): Promise<void> {
    if (group.tail.copies.length === 0) return;
    const { mentions, logger } = this.#people.services;
    await group.copying.run(async () => {
      const pending = [...group.tail.copies];
      const last = pending.at(-1);
      if (last === undefined) return;
      await observed(logger, "copy", async (tally) => {
        tally.rows = pending.length;
        await group.settled();
        // A message that is deleted before the next flush leaves its names only in the journal.
        await mentions.note(
          group,
          pending.map(({ row }) => row),
        );
        await this.#send(group, pending);
        group.confirmCopies(last.row.changed);
      });
    });
  }

  /** Passes changes on to all of their members, or only to the given ones. */
  async #send(group: Person, pending: readonly PendingCopy[], only?: ReadonlySet<string>): Promise<void> {
    const { hubs, keys, logger } = this.#people.services;
    // A member with a damaged file is skipped and misses the change. Waiting for a repair would stop the whole group.
    const skipDamaged = (error: unknown): void => {
      if (!isDamaged(error)) throw error;
      logger?.error("A group's message was not copied", {
        event: "group.copy_skipped",
        detail: (error as Error).message,
      });
    };
    const newest = new Map(pending.map(({ row }) => [row.position, row]));
    const byMember = new Map<string, Copy[]>();
    let bytes = 0;
    for (const { members, streamedMs, ...copy } of pending) {
      // The next version of the message includes the text of this delta.
      if (streamedMs !== undefined && newest.get(copy.row.position) !== copy.row) continue;
      for (const name of members.filter((each) => only?.has(each) ?? true)) {
        bytes += copy.row.json.length;
        byMember.getOrInsert(name, []).push(copy);
      }
    }
    await group.settled();
    const source = { name: group.existingKey.name, id: group.existingKey.id };
    const isLarge = bytes >= LARGE_BYTES;
    // A member can be older than the tenant that has adopted them or their group.
    const tenant = keys.tenants.of(source.name);
    const members = [...byMember].filter(([name]) => keys.tenants.of(name) === tenant && keys.tenants.isOpen(tenant));
    while (members.length > 0)
      await mapInParallel(members.splice(0, isLarge ? LARGE_MEMBERS : Infinity), async ([name, all]) => {
        const partition = hubs.partitionOf(keys.pseudonymOf(name));
        for (const copies of slicesOf(all))
          await this.#copy(partition, { group: source, name, copies, isLarge, payer: group.payer }).catch(skipDamaged);
      });
  }

  /** Returns whether this hub owns a person, and has a follower who gets their changes. */
  #isFollowed(name: string): boolean {
    const { hubs, keys, broadcast } = this.#people.services;
    const pseudonym = keys.pseudonymOf(name);
    const partition = this.#people.ifRunning(hubs.partitionOf(pseudonym));
    return partition !== undefined && (broadcast.hasFollowers || (partition.peek(pseudonym)?.followers.size ?? 0) > 0);
  }

  /** Resolves when no group will make or repeat a copy of a change that it has now. */
  finishCopies(): Promise<void> {
    return this.#people.services.hubs.forEachPartition(this.#finishCopies);
  }

  async #finishIn(number: number): Promise<void> {
    const partition = await this.#people.running(number);
    const groups = [...partition.retaining].filter(
      ({ unreplayed, tail }) => unreplayed !== undefined || tail.copies.length > 0,
    );
    await mapInParallel(groups, ({ pseudonym }) =>
      this.#people
        .use(pseudonym, (group) => this.copyToMembers(group))
        .catch((error: unknown) => {
          // One damaged history must not keep everyone else from being erased.
          if (!isDamaged(error)) throw error;
        }),
    );
    await partition.writer.durable.catch(ignore);
    partition.checkRunning();
  }
}

const bytesOf = (copies: readonly Copy[]): number => copies.reduce((sum, { row }) => sum + row.json.length, 0);

function* slicesOf(copies: readonly Copy[]): Generator<Copy[]> {
  let slice: Copy[] = [];
  for (const copy of copies) {
    if (slice.length === SLICE_COPIES || (slice.length > 0 && bytesOf([...slice, copy]) > SLICE_BYTES)) {
      yield slice;
      slice = [];
    }
    slice.push(copy);
  }
  yield slice;
}

async function applyCopies(
  people: LoadedPeople,
  member: Person,
  { group, name, copies, payer }: Copies,
): Promise<void> {
  // An edit in the group, or the post of another member, must not bring back a member who was erased.
  if (member.key === undefined && !copies.some((copy) => startsHistory(copy, name))) return;
  member.payer = payer;
  const key = await keyForWriting(member, name);
  const fromGroup = `${key.hash(`group ${group.id}`)}:`;
  for (const { row: source, isNew, isDelta } of copies) {
    // All copies of a group share one flow, however many members it has.
    await personSlice(group.id);
    const record = recordIn(source);
    if (record !== undefined) {
      await copyDetails(member, record, group.name, fromGroup, isNew);
      continue;
    }
    // A copy has the id of its source, unless the member has another message with that id.
    const otherId = `ms_${key.hash(fromGroup + source.id)}`;
    const rows = await findRows(member, [source.id, otherId]);
    const old = [...rows.values()].find(({ origin }) => origin?.startsWith(fromGroup));
    if (isLive(source) && !(await mayReceive(member, source, group.name, old === undefined))) continue;
    const origin = fromGroup + String(source.changed);
    const changed = member.nextChange;
    const timeMs = Date.now();
    const copy = (id: string, position: number): Message => {
      const message = { ...messageOf(source), id, person: name, position, changed, group: group.name };
      delete message.copyTo;
      return message;
    };
    if (old === undefined) {
      if (!isNew || !isLive(source)) continue;
      const message = copy(rows.has(source.id) ? otherId : source.id, changed);
      await mapInParallel(attachmentsOf(message), async (id) => {
        const groupKey = await people.keyOf(people.services.keys.pseudonymOf(group.name));
        // The member who has posted a file keeps their own upload.
        const isOwn = message.byMember === true && message.sender === name;
        if (groupKey?.id === group.id && !isOwn) await people.services.attachments.share(groupKey, key, id);
      });
      member.commit({ type: "stored", message, origin, timeMs });
    } else if (isLive(old) && Number(old.origin?.slice(fromGroup.length)) < source.changed) {
      const message = copy(old.id, old.position);
      if (!isLive(source)) commitDeletion(member, old, origin);
      else
        member.commit({ type: "updated", message, origin, timeMs, delta: isDelta ? deltaOf(old, message) : undefined });
    }
  }
}

function startsHistory({ row, isNew }: Copy, name: string): boolean {
  const { byMember, copyTo } = messageOf(row);
  return isNew && byMember !== true && copyTo?.includes(name) === true;
}

/** Members' posts go only to members, and a former member gets no further text of an earlier message. */
async function mayReceive(member: Person, source: Row, group: string, isFirst: boolean): Promise<boolean> {
  const isPost = source.json.includes('"byMember":') && messageOf(source).byMember === true;
  if (isFirst && !isPost) return true;
  const { record, details } = await readableDetails(member, source.conversation);
  return isPost
    ? record?.group === group && details.membership === "member"
    : record?.group !== group || details.membership === "member";
}

/** Passes a group's title on to a member, and records whether they are one. */
async function copyDetails(
  member: Person,
  source: DetailsRecord,
  group: string,
  fromGroup: string,
  namesMembers: boolean,
): Promise<void> {
  const old = await findDetails(member, source.conversation);
  const { origin = "" } = old.row ?? {};
  const isMember = source.copyTo?.includes(member.existingKey.name) === true;
  if (
    origin.startsWith(fromGroup)
      ? Number(origin.slice(fromGroup.length)) >= source.changed
      : !(isMember && namesMembers)
  )
    return;
  const details = isMember
    ? { title: source.details.title, membership: "member" as const }
    : { membership: "former" as const };
  commitDetails(member, old, { ...old.details, ...details }, { group, origin: fromGroup + String(source.changed) });
}

/** Returns undefined if the new version differs in more than added text, as it does after a member's own edit. */
function deltaOf(old: Row, message: Message): { offset: number; text: string } | undefined {
  const before = messageOf(old);
  const start = before.text ?? "";
  const text = message.text ?? "";
  const rest = (version: Message): string => JSON.stringify({ ...version, text: undefined, changed: undefined });
  if (!text.startsWith(start) || rest(before) !== rest(message)) return undefined;
  return { offset: Buffer.byteLength(start), text: text.slice(start.length) };
}
