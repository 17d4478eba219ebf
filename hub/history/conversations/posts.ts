import { mapInParallel } from "../../../common/concurrency.ts";
import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import type { FileTransfers } from "../files/file-transfers.ts";
import type { AppendingCaller, Appended, AppendOptions } from "../model/backend.ts";
import { DEFAULT_CONVERSATION, type MessageInput } from "../model/messages.ts";
import { isLive, messageOf, withRole } from "../model/row.ts";
import { findDetails, readableDetails } from "../partition/conversation/details.ts";
import { notMember, permittedInputs } from "../partition/own-messages.ts";
import type { Person } from "../partition/person.ts";
import { findRows } from "../partition/reads.ts";
import type { ForPerson, Runner } from "../partition/runner.ts";
import { appendMessages, checkedAgainst, conflict } from "../partition/writes.ts";

// Appends messages. A member's post goes to their group, and comes back as a copy like everybody else's (ADR 3).

export interface Append extends AppendOptions, AppendingCaller {
  readonly name: string;
  readonly messages: readonly MessageInput[];
}

interface Post extends Pick<Append, "messages" | "idempotencyKey" | "caller"> {
  readonly member: string;
  readonly group: string;
  readonly conversation: string;
}

export function defineAppend(
  runner: Runner,
  transfers: FileTransfers,
  pseudonymOf: (name: string) => string,
): ForPerson<Append, Appended> {
  const post = runner.defineWrite("postToGroup", appendToGroup);
  const relay = async (pseudonym: string, request: Post): Promise<Appended> => {
    const { member, group } = request;
    const files = request.messages.flatMap(({ files = [] }) => files.flatMap(({ id }) => id ?? []));
    await mapInParallel([...new Set(files)], (id) => transfers.copy(member, group, id));
    const { ids, added } = await post(pseudonymOf(group), request);
    const rows = await runner.read(pseudonym, (person) => findRows(person, ids));
    const messages = ids.flatMap((id) => rows.get(id) ?? []).map((row) => withRole(messageOf(row)));
    if (messages.length === ids.length) return { messages, added };
    const message = "The group has the message, but its members have no copies yet. Repeat it with the same id";
    throw new ConcordError("CONCORD_OUTCOME_UNKNOWN", message);
  };
  return runner.define("append", (pseudonym, { name, messages, ...options }: Append) => {
    const append = (person: Person): Promise<Appended> => appendMessages(person, name, messages, options);
    if (options.isByPerson !== true) return runner.write(pseudonym, append);
    return runner
      .write(pseudonym, async (person) => (await postOf(person, { name, messages, ...options })) ?? append(person))
      .then((result) => ("member" in result ? relay(pseudonym, result) : result));
  });
}

/** Checks a post in the member's own history. Returns undefined if its conversation is not a group's. */
async function postOf(person: Person, { name: member, messages, ...options }: Append): Promise<Post | undefined> {
  const names = new Set(messages.map(({ conversation = DEFAULT_CONVERSATION }) => conversation));
  for (const conversation of names) {
    const { record, details } = await readableDetails(person, conversation);
    if (details.membership === undefined) continue;
    const by = { ...options, isPost: true };
    const permitted = await permittedInputs(person, messages, by);
    const group = record?.group;
    if (details.membership !== "member" || group === undefined) throw notMember(conversation);
    person.partition.services.keys.tenants.checkTogether(member, [group]);
    if (names.size > 1 || messages.some(({ replaces }) => replaces !== undefined))
      throw invalidArgument("A post to a group has replaces, or a message of another conversation. Send it alone");
    const ids = messages.flatMap(({ id }) => id ?? []);
    for (const row of (await findRows(person, ids)).values())
      if (row.origin?.includes(":") !== true || (isLive(row) && messageOf(row).group !== group)) throw conflict(row.id);
    const inputs = await mapInParallel(permitted, (input) => checkedAgainst(person, input, by));
    return {
      member,
      group,
      conversation,
      messages: inputs,
      idempotencyKey: options.idempotencyKey,
      caller: options.caller,
    };
  }
  return undefined;
}

/** The group's own list decides, because the member's details follow it with a delay. */
async function appendToGroup(group: Person, post: Post): Promise<{ ids: string[]; added: number }> {
  const { member, conversation, idempotencyKey: key, caller } = post;
  const copyTo = (await findDetails(group, conversation)).record?.copyTo;
  if (copyTo?.includes(member) !== true) throw notMember(conversation);
  const inputs = post.messages.map((input) => ({ ...input, sender: member, byMember: true, copyTo }));
  const options = { caller, idempotencyKey: key === undefined ? undefined : `${member}\n${key}` };
  const { messages, added } = await appendMessages(group, post.group, inputs, options);
  return { ids: messages.map(({ id }) => id), added };
}
