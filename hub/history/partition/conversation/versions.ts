import { ConcordError, invalidArgument } from "../../../../common/errors.ts";
import { personSlice } from "../../../load/time-slices.ts";
import type { StoredBranch } from "../../model/conversation/details.ts";
import type { Switch } from "../../model/conversation/switch.ts";
import { LIMITS } from "../../model/limits.ts";
import { DEFAULT_CONVERSATION, type MessageInput } from "../../model/messages.ts";
import { hasContent, isLive, isShared, messageOf, type Row } from "../../model/row.ts";
import type { Message } from "../../model/schema.ts";
import { unknownMessage } from "../../model/visibility.ts";
import { commitStop } from "./answers.ts";
import { detailsId, findDetails, readableDetails, type Stored, storedIn } from "./details.ts";
import { changesOf } from "./switches.ts";
import type { Person } from "../person.ts";
import { blocksIn, findRow, newestRows } from "../reads.ts";
import { successorOf } from "../tail.ts";

// Keeps the earlier versions of a conversation. Only the chosen branch is live, so no reader has to follow a tree
// (ADR 72).

/** The live messages at the end of a conversation, oldest first, and the message before them. */
interface Ending {
  readonly rows: readonly Row[];
  readonly before: Row | undefined;
}

/** An earlier version with its rows, oldest first. */
interface Chosen {
  readonly branch: StoredBranch;
  readonly rows: readonly Row[];
}

/** Replaces one end of a conversation. It has made all checks, and does not wait. */
type Replacement = () => Stored;

const failure = (message: string): ConcordError => new ConcordError("CONCORD_CONDITION_FAILED", message);

/**
 * Checks the `replaces` of new messages. The first of a conversation can name a stored message, and the others one of
 * their batch. Returns by id what must run right before each of them is committed.
 */
export async function prepareReplacements(
  person: Person,
  fresh: readonly (readonly [id: string, input: MessageInput])[],
  caller: string | undefined,
): Promise<Map<string, Replacement>> {
  const replacements = new Map<string, Replacement>();
  for (const [name, messages] of Map.groupBy(fresh, ([, input]) => input.conversation ?? DEFAULT_CONVERSATION)) {
    if (messages.every(([, { replaces }]) => replaces === undefined)) continue;
    const [first, { replaces: target }] = messages[0] as (typeof messages)[number];
    const row = target === undefined ? undefined : await messageIn(person, name, target);
    if (row !== undefined && !isLive(row))
      throw failure(`The message "${row.id}" has been replaced already. Load the conversation again`);
    const ending = await endingOf(person, name, ({ position }) => position < (row?.position ?? Infinity));
    const stored = await findDetails(person, name);
    if (row !== undefined) replacements.set(first, prepareSwitch(person, stored, ending, caller));
    let branches = (stored.details.branches?.length ?? 0) + Number(row !== undefined);
    const line = messages.slice(0, 1);
    for (const message of messages.slice(1)) {
      const [id, { replaces }] = message;
      const at = replaces === undefined ? line.length : line.findIndex(([each]) => each === replaces);
      if (at < 0)
        throw invalidArgument(`The message "${replaces}" is not in the batch. Start a new batch with its replacement`);
      const [before] = line[at - 1] ?? [];
      const replaced = line.splice(at, Infinity, message);
      if (replaces === undefined) continue;
      for (const [each, input] of replaced) checkNotShared({ ...input, id: each });
      checkBranches(branches++);
      replacements.set(id, () => {
        const find = (each: string): Row => person.tail.find(each) as Row;
        const current = storedIn(name, person.tail.find(detailsId(person.existingKey, name)) ?? stored.row);
        const rows = replaced.map(([each]) => find(each));
        return prepareSwitch(person, current, { rows, before: before === undefined ? ending.before : find(before) })();
      });
    }
  }
  return replacements;
}

/**
 * Turns the answer to a question into an earlier version, and asks bots for a new one. A repeat with the id of the
 * answer changes nothing.
 *
 * @param id - names the question or its answer
 * @param body - replaces that of the question
 */
export async function regenerate(
  person: Person,
  conversation: string,
  id: string,
  caller?: string,
  body?: Message["body"],
): Promise<Stored> {
  const row = await messageIn(person, conversation, id);
  const stored = await findDetails(person, conversation);
  if (!isLive(row)) return stored;
  const isQuestion = (each: Row): boolean => each.position <= row.position && messageOf(each).role === "user";
  const ending = await endingOf(person, conversation, isQuestion);
  const { before } = ending;
  if (before === undefined) throw failure(`No message with the role user comes before "${id}". Post a question`);
  checkNotShared(messageOf(before));
  const result = commitAlone(person, prepareSwitch(person, stored, ending, caller));
  const changed = person.nextChange;
  const message = { ...messageOf(before), ...(body && { body }), asked: changed, changed };
  person.commit({ type: "updated", message, ...successorOf(before), timeMs: Date.now() });
  return result;
}

/** Makes the version that begins with a message the chosen one. */
export async function choose(person: Person, conversation: string, id: string, caller?: string): Promise<Stored> {
  const stored = await findDetails(person, conversation);
  const branch = stored.details.branches?.find((each) => each.id === id);
  if (branch === undefined && isLive(await messageIn(person, conversation, id))) return stored;
  if (branch === undefined || branch.inside !== undefined)
    throw failure(`The message "${id}" does not begin one of the conversation's branches. Pass the id of a branch`);
  const rows = await rowsIn(person, conversation, branch);
  const ending = await endingOf(person, conversation, ({ position }) => position <= branch.after);
  const isHalfChosen = ending.rows[0]?.id === id;
  const hidden = isHalfChosen ? { ...ending, rows: [] } : ending;
  return commitAlone(person, prepareSwitch(person, stored, hidden, caller, { branch, rows }));
}

function commitAlone(person: Person, replacement: Replacement): Stored {
  person.partition.writer.keepTogether();
  return replacement();
}

/** Chooses the earlier answer again, if the conversation ends with a question whose regeneration has produced nothing. */
export async function undoRegeneration(person: Person, name: string): Promise<Stored> {
  const stored = await findDetails(person, name);
  const { details } = stored;
  if (details.branches === undefined) return stored;
  const newest = (await newestRows(person, person.tail.changed, name).next()).value as Row | undefined;
  const askedAt = (newest && messageOf(newest).asked) ?? Infinity;
  const earlier = details.branches.findLast(({ after, inside }) => after === newest?.position && inside === undefined);
  if (earlier === undefined || askedAt > Math.max(details.stopped ?? 0, details.failed ?? 0)) return stored;
  return choose(person, name, earlier.id);
}

/** Returns the earlier versions that nobody could find once this message is deleted, because it is the last one. */
export async function versionsBehind(person: Person, row: Row): Promise<{ stored: Stored; rows: Row[] } | undefined> {
  if (!isLive(row)) return undefined;
  const stored = await readableDetails(person, row.conversation);
  if (stored.details.branches === undefined) return undefined;
  for await (const { id } of newestRows(person, person.tail.changed, stored.name)) if (id !== row.id) return undefined;
  const rows: Row[] = [];
  for (const branch of stored.details.branches) rows.push(...(await rowsIn(person, stored.name, branch)));
  return { stored, rows };
}

async function rowsIn(person: Person, conversation: string, { id, position, last }: StoredBranch): Promise<Row[]> {
  const hidden: Row[] = [];
  for await (const { rows } of blocksIn(person, { first: position, last }))
    for (const row of rows)
      if (row.conversation === conversation && !isLive(row) && messageOf(row).replaced?.branch === id) hidden.push(row);
  return hidden;
}

/** Returns a live message of a conversation, or one of its earlier versions. */
async function messageIn(person: Person, conversation: string, id: string): Promise<Row> {
  const row = await findRow(person, id);
  if (row?.conversation === conversation && hasContent(row)) return row;
  throw unknownMessage(id);
}

async function endingOf(person: Person, conversation: string, isBefore: (row: Row) => boolean): Promise<Ending> {
  const rows: Row[] = [];
  for await (const row of newestRows(person, person.tail.changed, conversation)) {
    if (isBefore(row)) return { rows: rows.reverse(), before: row };
    await personSlice(person.pseudonym);
    checkNotShared(messageOf(row));
    if (rows.push(row) > LIMITS.branchMessages)
      throw invalidArgument(`A version can replace at most ${LIMITS.branchMessages} messages. Choose a later message`);
  }
  return { rows: rows.reverse(), before: undefined };
}

function checkBranches(count: number): void {
  if (count >= LIMITS.branches)
    throw failure(`The conversation has ${LIMITS.branches} earlier versions, which is the limit. Start a new one`);
}

function checkNotShared(message: Pick<Message, "id" | "account" | "copyTo" | "group" | "copied">): void {
  if (isShared(message))
    throw failure(
      `The message "${message.id}" belongs to a channel or a group, so it has no versions. Edit it instead`,
    );
}

/** Checks that an ending can become an earlier version, in favor of `chosen` or of new messages. */
function prepareSwitch(
  person: Person,
  stored: Stored,
  { rows, before }: Ending,
  caller?: string,
  chosen?: Chosen,
): Replacement {
  const [first] = rows;
  const { branches = [] } = stored.details;
  if (first !== undefined && chosen === undefined) checkBranches(branches.length);
  const all = [...rows, ...(chosen?.rows ?? [])];
  if (caller !== undefined) person.admit(caller, bytesOf(all), all.length + 1);
  const positionsOf = (given: readonly Row[]): number[] => given.map(({ position }) => position);
  const branchAt = (row: Row): StoredBranch => {
    const { id, position, time } = messageOf(row);
    const last = Math.max(rows.at(-1)?.position ?? 0, branches.find((each) => each.id === id)?.last ?? 0);
    return { id, after: before?.position ?? 0, position, last, time };
  };
  return () => {
    const { services } = person.partition;
    if (first === undefined && chosen === undefined) return commitStop(person, stored, [], person.tail.changed);
    const details = (stored.row ?? commitStop(person, stored, [], person.tail.changed).row) as Row;
    const changed = person.nextChange;
    const record: Switch = {
      type: "switch",
      changed,
      ...(changed > person.tail.changed + 1 && { previous: person.tail.changed }),
      timeMs: Date.now(),
      details: details.position,
      hidden: first && { branch: branchAt(first), positions: positionsOf(rows).reverse() },
      shown: chosen && { branch: chosen.branch, positions: positionsOf(chosen.rows) },
    };
    const changes = [...changesOf(record, new Map([details, ...all].map((row) => [row.position, row])))];
    person.commitSwitch(record, changes);
    services.answerers?.stopAnswers(person.existingKey.id, stored.name, changed - 1);
    return storedIn(stored.name, person.tail.rows.get(details.position));
  };
}

const bytesOf = (rows: readonly Row[]): number => rows.reduce((sum, { json }) => sum + json.length, 0);
