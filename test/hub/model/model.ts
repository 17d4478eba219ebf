import type { FileInfo, Message, MessagePatch, NewMessage } from "../../../hub/history/model/schema.ts";

// The expected contents of a history, as a list of versions for each person. It shares no code with the product.

/** The product takes the time of an edit from its clock, so only the presence of `edited` is compared. */
const EDITED = "some time";
export const comparable = (message: Message): Message => (message.edited ? { ...message, edited: EDITED } : message);

export type Input = NewMessage & { time: string };

export interface Request {
  readonly inputs: Input[];
  readonly idempotencyKey: string | undefined;
  readonly ids: string[];
}

export class PersonModel {
  /** The version of a message that each change produced. The first is at index 0. */
  readonly versions: Message[] = [];
  /** The newest versions by id, in the order of their positions. */
  readonly messages = new Map<string, Message>();
  /** The attachments that the person may download, with the history that has their content. */
  readonly files = new Map<string, { info: FileInfo; content: Buffer; owner: PersonModel }>();
  /** The appends that can be repeated. */
  readonly requests: Request[] = [];
  exists = false;
  /** The last number that an erased history of the same name has used. */
  readonly floor: number;

  constructor(floor = 0) {
    this.floor = floor;
  }

  get changed(): number {
    return this.versions.at(-1)?.changed ?? 0;
  }

  get nextChange(): number {
    return this.floor + this.versions.length + 1;
  }

  get live(): Message[] {
    return [...this.messages.values()].filter(({ status }) => status !== "deleted");
  }

  get downloads() {
    return [...this.files].filter(([id, { owner }]) => owner.files.has(id)).map(([, file]) => file);
  }
}

export class Model {
  readonly #people = new Map<string, PersonModel>();

  of(name: string): PersonModel {
    return this.#people.get(name) ?? this.#people.set(name, new PersonModel()).get(name)!;
  }

  append(person: string, id: string, input: Input): Message {
    const position = this.of(person).nextChange;
    const defaults = { conversation: "default", status: "complete" } as const;
    return this.#change({ ...defaults, ...input, id, person, position, changed: position }, true);
  }

  /** The patch must be valid and change something. */
  update(old: Message, { delta, ...patch }: MessagePatch): Message {
    const fields = Object.entries({ ...old, ...patch, offset: null }).filter(([, value]) => value !== null);
    const message = Object.fromEntries(fields) as Message;
    if (delta !== undefined) message.text = (old.text ?? "") + delta;
    const isReplaced = message.text !== old.text || (old.content !== undefined && "content" in patch);
    if (old.status !== "open" && isReplaced) message.edited = EDITED;
    return this.#change(message, false);
  }

  delete({ id, person, conversation, position, time, copyTo, files = [] }: Message): void {
    this.#change({ id, person, conversation, position, time, changed: 0, status: "deleted" }, false);
    const history = this.of(person);
    for (const file of files)
      if (!history.live.some((other) => other.files?.some((each) => each.id === file.id)))
        history.files.delete(file.id!);
    for (const member of copyTo ?? []) {
      const copy = this.of(member).messages.get(id);
      if (copy !== undefined && copy.status !== "deleted") this.delete(copy);
    }
  }

  erase(person: string): void {
    // A member's description of a group's attachment names the group, so it is removed too.
    const erased = this.of(person);
    for (const { files } of this.#people.values())
      for (const [id, { owner }] of files) if (owner === erased) files.delete(id);
    erased.files.clear();
    this.#people.set(person, new PersonModel(this.of(person).nextChange - 1));
    // The name leaves the messages of groups and the members' copies, each by a change that is not copied.
    for (const history of this.#people.values())
      for (const old of history.live.filter(({ group, copyTo = [] }) => [group, ...copyTo].includes(person))) {
        const message = { ...old, changed: history.nextChange };
        if (message.copyTo !== undefined) message.copyTo = message.copyTo.filter((name) => name !== person);
        if (message.group === person) {
          delete message.group;
          delete message.files;
          message.copied = true;
        }
        history.versions.push(message);
        history.messages.set(message.id, message);
      }
  }

  #change(version: Message, isNew: boolean): Message {
    const history = this.of(version.person);
    const message = { ...version, changed: history.nextChange };
    history.exists = true;
    history.versions.push(message);
    history.messages.set(message.id, message);

    const { copyTo = [], ...shared } = message;
    for (const person of copyTo) {
      const member = this.of(person);
      const old = member.messages.get(message.id);
      if (!isNew && (old === undefined || old.status === "deleted")) continue;
      this.#change({ ...shared, person, position: old?.position ?? member.nextChange, group: message.person }, isNew);
      if (isNew) for (const { id } of message.files ?? []) member.files.set(id!, history.files.get(id!)!);
    }
    return message;
  }
}
