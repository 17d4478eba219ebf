import { op, when } from "../../../node/client/store/operations.ts";
import { changeIn, encrypt, type Message, type PersonKey } from "../../history/internal.ts";
import { personSlice } from "../../load/time-slices.ts";
import type { Context } from "../context.ts";
import { encodeTask, type Task, tasksBetween } from "../queue/backlog.ts";

// Removes an erased person from the events of other histories. An event that remains keeps its id and its place.

/** Returns the edited message, the same object to leave the event unchanged, or undefined to drop the event. */
export type Edit = (message: Message, key: PersonKey) => Message | undefined | Promise<Message | undefined>;

/** Edits the waiting events of a history that this hub owns, and saves them. */
export async function editWaiting(context: Context, pseudonym: string, key: PersonKey, edit: Edit): Promise<void> {
  const { backlogs, queues } = context;
  const backlog = backlogs.of(pseudonym);
  await backlog.feed.caughtUp();
  for (const queue of queues.names("webhook").map((name) => queues.get(`webhook/${name}`)))
    for (const task of queue.tasksOf(key.id)) {
      await personSlice(pseudonym);
      const payload = queue.has(task) ? await backlog.payloadOf(task) : undefined;
      const rest = await edited(key, payload, edit);
      if (rest === payload || !queue.has(task)) continue;
      queues.drop(task);
      if (rest !== undefined) queues.add({ ...task, payload: rest, bytes: rest.length });
    }
  await backlog.checkpoint();
}

/** @param keys - the keys of the histories whose failed events are edited */
export async function editFailed({ store, prefix }: Context, keys: readonly PersonKey[], edit: Edit): Promise<void> {
  if (keys.length === 0) return;
  const byId = new Map(keys.map((key) => [key.id, key]));
  for await (const { key: row, task } of tasksBetween(store, `${prefix}failed-events/`)) {
    const key = byId.get(task.personId);
    const rest = key === undefined ? task.payload : await edited(key, task.payload, edit);
    if (rest === task.payload) continue;
    const then = [rest === undefined ? op.delete(row) : op.put(row, encodeTask(task, rest))];
    await store.txn({ if: [when.exists(row)], then });
  }
}

/** Removes a name from the fields with which a group and its members refer to each other. */
export function withoutName(message: Message, name: string): Message {
  if (message.sender !== name && message.group !== name && message.copyTo?.includes(name) !== true) return message;
  const { copyTo = [], ...rest } = message;
  if (rest.group === name) delete rest.group;
  if (rest.sender === name) {
    delete rest.sender;
    delete rest.senderName;
  }
  const members = copyTo.filter((member) => member !== name);
  return members.length > 0 ? { ...rest, copyTo: members } : rest;
}

async function edited(key: PersonKey, payload: Task["payload"], edit: Edit): Promise<Task["payload"]> {
  const change = payload && changeIn(key, payload);
  if (change === undefined || !("message" in change)) return payload;
  const { type, timeMs } = change;
  const message = await edit(change.message, key);
  // A deletion's record lists the group members even though its message does not. Events do not need them, so rewrite
  // it.
  if (message === change.message && message.copyTo?.length === change.copyTo?.length) return payload;
  return message && encrypt(key.cipher, "journal", JSON.stringify({ type, timeMs, message }));
}
