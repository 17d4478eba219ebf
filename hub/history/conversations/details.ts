import { mapInParallel } from "../../../common/concurrency.ts";
import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import { personSlice } from "../../load/time-slices.ts";
import { audienceOf, isAddressed, isTelling } from "../model/conversation/audience.ts";
import type { ActionOptions, CallerLimits, ConversationAction, DetailsBackend } from "../model/backend.ts";
import { type Details, patchedDetails } from "../model/conversation/details.ts";
import { checked, checkedName, checkSize, tooLarge } from "../model/input.ts";
import { LIMITS } from "../model/limits.ts";
import { isLive, isPersonsOwn, messageOf } from "../model/row.ts";
import {
  type Audience,
  type ConversationInfo,
  ConversationPatch,
  type MemberList,
  type Message,
  RegenerateRequest,
} from "../model/schema.ts";
import { unknownMessage } from "../model/visibility.ts";
import { stopAnswers } from "../partition/conversation/answers.ts";
import { commitDetails, describe, findDetails, type Stored } from "../partition/conversation/details.ts";
import { checkNoDotSegments, notMember } from "../partition/own-messages.ts";
import type { Person } from "../partition/person.ts";
import { findRow, newestRows } from "../partition/reads.ts";
import type { ForPerson, Runner } from "../partition/runner.ts";
import { choose, regenerate, undoRegeneration } from "../partition/conversation/versions.ts";
import { keyForWriting } from "../partition/writes.ts";

interface Request extends CallerLimits {
  readonly conversation: string;
}

interface Update extends Request {
  readonly name: string;
  readonly patch: ConversationPatch;
}

interface Action extends Request, Pick<Message, "body"> {
  readonly action: ConversationAction;
  readonly message: string;
}

/** The part of a conversation's details that concerns its group. */
interface Membership extends Pick<ConversationInfo, "group" | "members"> {
  readonly read?: Details["read"];
}

/** Reads and changes the details of conversations. It works at any hub. */
export class Conversations implements DetailsBackend {
  readonly #pseudonymOf: (name: string) => string;
  readonly #get: ForPerson<string, ConversationInfo>;
  readonly #audience: ForPerson<string, Audience>;
  readonly #update: ForPerson<Update, ConversationInfo>;
  readonly #act: ForPerson<Action, ConversationInfo>;
  readonly #membership: ForPerson<string, Membership>;

  constructor(runner: Runner, pseudonymOf: (name: string) => string) {
    this.#pseudonymOf = pseudonymOf;
    this.#get = runner.defineRead("getConversation", async (person, name: string) =>
      describe(person, await findDetails(person, name)),
    );
    this.#audience = runner.defineRead("audience", findAudience);
    this.#update = runner.defineWrite("updateConversation", async (person, request: Update) =>
      describe(person, await update(person, request)),
    );
    this.#act = runner.defineWrite("actOnConversation", async (person, request: Action) =>
      describe(person, await act(person, request)),
    );
    this.#membership = runner.defineRead("membership", async (person, name: string) => {
      const { record, details } = await findDetails(person, name);
      const { group, copyTo: members } = record ?? {};
      const { tenants } = person.partition.services.keys;
      const isTogether = (other: string): boolean => tenants.of(other) === tenants.of(person.key?.name ?? "");
      return {
        ...(details.membership === "member" && group && isTogether(group) && { group }),
        ...(members && { members: members.filter(isTogether) }),
        read: details.read,
      };
    });
  }

  async get(name: string, conversation: string): Promise<ConversationInfo> {
    return this.#get(this.#pseudonymOf(name), checkedName("conversation", conversation));
  }

  async audience(name: string, conversation: string): Promise<Audience> {
    return this.#audience(this.#pseudonymOf(name), checkedName("conversation", conversation));
  }

  async update(name: string, conversation: string, given: unknown, by: CallerLimits = {}): Promise<ConversationInfo> {
    const patch = checked("patch", ConversationPatch, given);
    const bytes = Buffer.byteLength(JSON.stringify(patch.data ?? {}));
    if (bytes > LIMITS.dataBytes) throw tooLarge(`patch.data has ${bytes} bytes, expected at most ${LIMITS.dataBytes}`);
    if (Object.keys(patch).length === 0)
      throw invalidArgument("patch is empty, expected title, pinned, archived, data or members");
    if (patch.members !== undefined)
      patch.members = [...new Set(patch.members?.map((each, at) => checkedName(`patch.members[${at}]`, each)))];
    if (patch.members?.includes(name) === true)
      throw invalidArgument("patch.members includes the group itself. List only its members");
    const request = { name, conversation: checkedName("conversation", conversation), patch, ...by };
    return this.#update(this.#pseudonymOf(name), request);
  }

  async act(
    name: string,
    conversation: string,
    action: ConversationAction,
    id?: string,
    { body, ...by }: ActionOptions = {},
  ): Promise<ConversationInfo> {
    const message = action === "stop" ? "" : checkedName("message", id);
    const asked = body === undefined ? {} : checked("request", RegenerateRequest, { message, body });
    checkSize("request", asked);
    const request = { conversation: checkedName("conversation", conversation), action, message, ...asked, ...by };
    return this.#act(this.#pseudonymOf(name), request);
  }

  /** Returns the members of a group's conversation and what each has read, to the group or to one of them. */
  async members(name: string, conversation: string): Promise<MemberList> {
    checkedName("conversation", conversation);
    const membershipOf = (person: string): Promise<Membership> =>
      this.#membership(this.#pseudonymOf(person), conversation);
    const own = await membershipOf(name);
    const group = own.members === undefined ? own.group : name;
    if (group === undefined)
      throw new ConcordError(
        "CONCORD_PERMISSION_DENIED",
        `The person is in no group's conversation "${conversation}". Check its name, or add them to the group's members`,
      );
    const members = own.members ?? (await membershipOf(group)).members;
    if (members === undefined || (group !== name && !members.includes(name))) throw notMember(conversation);
    const items = await mapInParallel(members, async (person) => {
      const { read, group: theirs } = await membershipOf(person);
      return { person, ...(theirs === group && read && { read: read.id, readUpTo: read.time }) };
    });
    return { items };
  }
}

async function findAudience(person: Person, conversation: string): Promise<Audience> {
  const found: Message[] = [];
  for await (const row of newestRows(person, person.tail.changed, conversation)) {
    const message = messageOf(row);
    if ([isAddressed, isTelling].some((is) => is(message) && !found.some(is))) found.push(message);
    // The application can append any role to a channel's conversation, but the person cannot post there.
    if (isPersonsOwn(row) || (found.some(isAddressed) && found.some(isTelling))) break;
    await personSlice(person.pseudonym);
  }
  return audienceOf(found);
}

async function update(person: Person, { name, conversation, patch, caller, isByPerson }: Update): Promise<Stored> {
  person.partition.services.keys.tenants.checkTogether(name, patch.members ?? []);
  if (isByPerson === true) await checkNoDotSegments(person, { conversation });
  const old = await findDetails(person, conversation);
  const to = [...new Set([...(old.record?.copyTo ?? []), ...(patch.members ?? [])])];
  if (caller !== undefined) person.admit(caller, Buffer.byteLength(JSON.stringify(patch)), 1 + to.length);
  await keyForWriting(person, name);
  const details = patchedDetails(old.details, patch);
  const isCopied = to.length > 0 && (patch.members !== undefined || details.title !== old.details.title);
  const copies = isCopied ? { to, isNew: patch.members !== undefined } : undefined;
  return commitDetails(person, old, details, { ...(patch.members && { copyTo: patch.members }), copies });
}

async function act(person: Person, { conversation, action, message, caller, body }: Action): Promise<Stored> {
  // Stopping frees resources, so it needs no share of the space.
  if (action === "stop") return stopAnswers(person, conversation).then(() => undoRegeneration(person, conversation));
  if (action === "regenerate") return regenerate(person, conversation, message, caller, body);
  if (action === "choose") return choose(person, conversation, message, caller);
  const row = await findRow(person, message);
  if (row?.conversation !== conversation || !isLive(row)) throw unknownMessage(message);
  const old = await findDetails(person, conversation);
  // A device that is behind must not move the mark back.
  if (row.position <= (old.details.read?.position ?? 0)) return old;
  if (caller !== undefined) person.admit(caller);
  const { id, position, time } = messageOf(row);
  return commitDetails(person, old, { ...old.details, read: { id, position, time } });
}
