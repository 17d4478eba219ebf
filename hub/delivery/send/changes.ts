import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import {
  attachmentsOf,
  checkedName,
  checkedPatch,
  deletedMessage,
  type Failure,
  findRow,
  type ForPerson,
  isLive,
  type Message,
  messageOf,
  type MessagePatch,
  partsOf,
  patchedMessage,
  type Person,
  type Row,
  rowAt,
  unknownMessage,
} from "../../history/internal.ts";
import { isoTime } from "../../../common/text/iso-time.ts";
import { anonymous } from "../anonymous.ts";
import { type Context, type Pointer, pointerTo } from "../context.ts";
import { commitStep } from "../progress.ts";
import { type Changed, type Task, taskFor } from "../queue/backlog.ts";
import { type Outcome, SKIPPED } from "../queue/outcome.ts";
import { DELIVERY_LIMITS } from "../schema.ts";
import { callChannel, failureOf, limitsOf, outgoingOf, persistently } from "./calls.ts";
import { NUMBER_LOST, readdressed } from "./recipient.ts";
import { checkQueue } from "./space.ts";

/** A task in the queue of sends that brings a message on the channel up to date with the history. */
type ChangeTask = Task & { readonly isChange?: true };
export const isChange = (task: ChangeTask): boolean => task.isChange === true;

interface Target {
  readonly id: string;
  /** The account for which the caller has the permission. Without it, only a repeat succeeds. */
  readonly account: string | undefined;
  /** The caller whose share of storage the edit counts against. */
  readonly caller?: string | undefined;
}

/** A task's progress, kept only in memory. Edits and deletions are idempotent, so a task can start over without it. */
interface Cursor {
  /** The text that the task applies. It is undefined for a deletion. */
  readonly text: string | undefined;
  /** The index of the next part. */
  part: number;
  /** The number of parts that the text needs, once that is known. The others are deleted. */
  kept: number | undefined;
}

type Result = Pointer & Pick<Cursor, "text" | "kept"> & { readonly error?: Failure | undefined };

const WAITING = { status: "accepted" } as const;

/**
 * Edits and deletes sent messages on their channels. A request changes the history and sets `channelChange`, from which
 * the feed makes a task. A deleted message keeps its address until that task has ended.
 */
export class Changes {
  readonly #context: Context;
  readonly #cursors = new WeakMap<Task, Cursor>();
  readonly #edit: ForPerson<Target & { readonly patch: MessagePatch }, Message>;
  readonly #delete: ForPerson<Target, void>;
  readonly #record: ForPerson<Result, boolean>;

  constructor(context: Context) {
    const { runner } = context.engine;
    const routing = { isRepeatable: true };
    this.#context = context;
    this.#edit = runner.defineWrite("editOnChannel", (person, edit) => acceptEdit(context, person, edit, edit.patch));
    this.#delete = runner.defineWrite("deleteOnChannel", (person, id) => acceptDeletion(context, person, id), routing);
    this.#record = runner.defineWrite("changed", recordResult, routing);
  }

  /** Replaces the text of a message in the history, and then on its channel. */
  async edit(name: string, { id, account, caller }: Target, given: unknown): Promise<Message> {
    const { engine } = this.#context;
    const { onChannel: _, ...patch } = checkedPatch(given);
    if (typeof patch.text !== "string" || patch.text.trim() === "")
      throw invalidArgument("patch.onChannel needs a text that is not empty. To remove the message, delete it");
    if ((patch.status ?? patch.attach ?? patch.rating) !== undefined)
      throw invalidArgument(
        "patch.onChannel changes only the text of a sent message. Leave out status, attach and rating",
      );
    return this.#edit(engine.pseudonymOf(name), { id: checkedName("id", id), account, caller, patch });
  }

  /** Deletes a message from the history, and then from its channel. */
  async delete(name: string, { id, account }: Target): Promise<void> {
    const { engine } = this.#context;
    await this.#delete(engine.pseudonymOf(name), { id: checkedName("id", id), account });
  }

  consume(item: Changed): void {
    const { type, message, timeMs } = item.change;
    if (message.channelChange?.status !== "accepted" || type === "accepted") return;
    const { queues } = this.#context;
    const expiresMs = timeMs + 1000 * DELIVERY_LIMITS.ttlSeconds;
    const task: ChangeTask = { ...taskFor(`send/${message.conversation}`, item), expiresMs, isChange: true };
    const tasks = queues.get(task.queue).tasksOf(task.lane);
    // Two tasks for a message are enough: at most one is running, so the other will see this change.
    if (tasks.filter((each) => isChange(each) && each.position === task.position).length < 2) queues.add(task);
  }

  /** Makes one call: it edits or deletes the next part. */
  async run(name: string, task: Task): Promise<Outcome> {
    const context = this.#context;
    const message = await context.engine.runner.read(task.pseudonym, async (person) => {
      const row = await changingRow(person, task);
      // A message that is still waiting gets another change task once it has been sent.
      return row === undefined || row.status === "accepted" ? undefined : outgoingOf(person, messageOf(row));
    });
    if (message === undefined) return SKIPPED;
    const account = context.accounts.find(name);
    if (account === undefined) return this.giveUp(task, { reason: "account_removed" });
    const { status } = message;
    const text = wantedText(message);
    const known = this.#cursors.get(task);
    const start = { text, part: 0, kept: isLive(message) ? undefined : 0 };
    const cursor = known !== undefined && known.text === text ? known : start;
    this.#cursors.set(task, cursor);
    const finish = async (error?: Failure): Promise<boolean> => {
      const result = { ...pointerTo(task), text, kept: cursor.kept, error };
      return persistently(context, () => this.#record(task.pseudonym, result));
    };
    const ids = partsOf(message);
    while (ids[cursor.part] === "" && cursor.kept !== undefined) cursor.part += 1;
    if (status === "failed" || cursor.part >= ids.length) {
      const error = status === "failed" ? NOT_SENT : cursor.kept === undefined ? TOO_LONG : undefined;
      return { result: "skipped", more: !(await finish(error)) };
    }
    const addressed = await readdressed(context, account, await context.engine.keyOf(task.pseudonym), message);
    if (addressed === undefined) return { result: "skipped", more: !(await finish(NUMBER_LOST)) };
    const part = { ...addressed, part: cursor.part, channelId: ids[cursor.part] ?? "" };
    const response = await callChannel(context, account, task, part, cursor.kept === undefined ? "edit" : "delete");
    const limits = limitsOf(account, message);
    if (response.result === "retry")
      return { ...response, detail: anonymous(account.redact(response.detail), message) };
    if (response.result === "rejected")
      return { result: "done", isRejected: true, limits, more: !(await finish(failureOf(response, account))) };
    cursor.part += 1;
    if (response.more !== true) cursor.kept ??= cursor.part;
    const isLast = cursor.part === ids.length && cursor.kept !== undefined;
    return { result: "done", limits, more: !(isLast && (await finish())) };
  }

  async giveUp(task: Task, error: Failure): Promise<Outcome> {
    await this.#context.engine.runner.write(task.pseudonym, async (person) => {
      const row = await changingRow(person, task);
      if (row !== undefined) commitResult(person, row, { error });
    });
    return SKIPPED;
  }
}

const NOT_SENT: Failure = { reason: "content", detail: "The message has failed, so it cannot be edited" };
const TOO_LONG: Failure = { reason: "content", detail: "The text needs more parts than the message was sent in" };

const wantedText = (message: Message): string | undefined => (isLive(message) ? (message.text ?? "") : undefined);

/** Returns the message of a task, even a deleted one, if its change has not reached the channel yet. */
async function changingRow(person: Person, { personId, position }: Pointer): Promise<Row | undefined> {
  const row = person.key?.id === personId ? await rowAt(person, position) : undefined;
  return row !== undefined && messageOf(row).channelChange?.status === "accepted" ? row : undefined;
}

/** Returns false if the message has changed again, so that the task must start again. */
async function recordResult(person: Person, result: Result): Promise<boolean> {
  const row = await changingRow(person, result);
  if (row === undefined) return true;
  if (wantedText(messageOf(row)) !== result.text) return false;
  commitResult(person, row, result);
  return true;
}

function commitResult(person: Person, row: Row, { kept, error }: Partial<Pick<Result, "kept" | "error">>): void {
  const old = messageOf(row);
  const message = isLive(row) ? old : deletedMessage(old, old.changed);
  message.channelChange = error === undefined ? { status: "sent" } : { status: "failed", error };
  const { channelIds } = old;
  if (isLive(row) && error === undefined && channelIds !== undefined) {
    delete message.channelIds;
    Object.assign(message, idFields(channelIds.slice(0, kept)));
  }
  commitStep(person, row, { type: isLive(row) ? "updated" : "deleted", message });
}

function idFields(ids: readonly string[]): Pick<Message, "channelId" | "channelIds"> {
  const channelId = ids.findLast((id) => id !== "");
  return { ...(channelId !== undefined && { channelId }), ...(ids.length > 1 && { channelIds: [...ids] }) };
}

/** Records the id from a call that was still running when its message was deleted with `onChannel`. */
export async function noteLateId(person: Person, pointer: Pointer, id: string | undefined): Promise<void> {
  const row = id === undefined ? undefined : await changingRow(person, pointer);
  if (row === undefined || id === undefined) return;
  const old = messageOf(row);
  if (partsOf(old).includes(id)) return;
  commitStep(person, row, { type: "deleted", message: { ...old, ...idFields([...partsOf(old), id]) } });
}

const cannot = (change: "edit" | "delete", { id }: Pick<Message, "id">, cause: string): ConcordError =>
  new ConcordError(
    "CONCORD_CONDITION_FAILED",
    `Cannot ${change} the message "${id}" on its channel: ${cause}. Leave out onChannel to change only the history`,
  );

/** Throws if the channel is known not to support this change. */
async function checkChange(
  context: Context,
  person: Person,
  change: "edit" | "delete",
  message: Message,
): Promise<void> {
  const { direction, status, reaction, template } = message;
  if (message.account === undefined || direction !== "out") throw cannot(change, message, "no account has sent it");
  const account = context.accounts.require(message.account);
  if (account.connector[change] === undefined)
    throw cannot(change, message, `accounts of the type "${account.connector.name}" cannot ${change} messages`);
  if (reaction !== undefined) throw cannot(change, message, "it is a reaction, which only another reaction replaces");
  if (change === "edit" && (["open", "interrupted", "failed"].includes(status) || template !== undefined))
    throw cannot(change, message, template === undefined ? `it is ${status}` : "it is a template");
  if (message.sent !== undefined && status !== "failed" && partsOf(message).length === 0)
    throw cannot(change, message, "the channel has returned no id for it");
  const outgoing = await outgoingOf(person, { ...message });
  try {
    if (change === "edit") account.connector.validate?.(outgoing, account);
    account.connector.validateChange?.(change, outgoing, account);
  } catch (cause) {
    throw cannot(change, message, cause instanceof Error ? cause.message : String(cause));
  }
  checkQueue(context, account.name, person, 0);
}

/** Finds the target message, and checks that it still has the account for which the caller was authorized. */
async function targetRow(person: Person, { id, account }: Target): Promise<Row> {
  const row = await findRow(person, id);
  if (row === undefined || (isLive(row) && messageOf(row).account !== account)) throw unknownMessage(id);
  return row;
}

async function acceptEdit(context: Context, person: Person, target: Target, patch: MessagePatch): Promise<Message> {
  const row = await targetRow(person, target);
  if (!isLive(row)) throw unknownMessage(target.id);
  if (target.caller !== undefined) person.admit(target.caller, row.json.length);
  const old = messageOf(row);
  const edited = patchedMessage(old, patch, person.nextChange, isoTime(Date.now()))?.message;
  if (edited === undefined && old.channelChange?.status === "accepted") return old;
  // Send even an unchanged text, because an earlier edit may have changed only the history.
  const message = { ...(edited ?? old), channelChange: WAITING };
  await checkChange(context, person, "edit", message);
  return commitStep(person, row, { type: "updated", message });
}

async function acceptDeletion(context: Context, person: Person, target: Target): Promise<void> {
  const row = await targetRow(person, target);
  const old = messageOf(row);
  if (!isLive(row)) {
    if (old.channelChange !== undefined) return;
    throw cannot("delete", old, "it was deleted from the history before, with its address");
  }
  await checkChange(context, person, "delete", old);
  const ids = old.previewId === undefined ? {} : idFields([old.previewId]);
  const channel = { account: old.conversation, address: old.address ?? "", channelChange: WAITING };
  const message = { ...deletedMessage(old, old.changed), ...ids, ...channel };
  commitStep(person, row, { type: "deleted", message }, attachmentsOf(old));
  person.withdraw({ type: "deletion", positions: [row.position] });
}
