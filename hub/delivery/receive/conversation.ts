import { randomUUID } from "node:crypto";
import { ReadableStream } from "node:stream/web";
import type {
  ChannelEvent,
  MessageDeleted,
  MessageEdited,
  MessageReceived,
  Notice,
  Receipt,
} from "../../connectors/connector.ts";
import { present } from "../../connectors/content.ts";
import {
  attachmentsOf,
  type Change,
  commitDeletion,
  deletedMessage,
  findByChannelId,
  findRow,
  isLive,
  keyForWriting,
  type Message,
  type MessageInput,
  messageOf,
  newAttachmentId,
  newestRows,
  newMessage,
  optIn,
  optOut,
  type Period,
  type Person,
  placeOf,
  type Row,
  rowAt,
} from "../../history/internal.ts";
import type { ActiveAccount } from "../accounts/accounts.ts";
import { personAt } from "../accounts/address-resolver.ts";
import { optInForm, plainWords } from "../accounts/words.ts";
import type { Context } from "../context.ts";
import { commitProgress, commitStep, type Progress, rankOf } from "../progress.ts";
import { type Reference, referenceTo, roundOf } from "../reference.ts";
import { pausesCampaign } from "../send/auto-pause.ts";
import { failureOf } from "../send/calls.ts";
import { type Content, isName, OVERFLOW_FILE, storable, timeOf } from "../storable.ts";
import { isInstantReply, isLinkedChannel } from "./automatic.ts";
import { isUnplaced, updateTypeOf } from "./sync.ts";

/** Bounds the search for the messages that a receipt with a time covers. */
const WATERMARK_ROWS = 10_000;
/** The clocks of a channel and the hub may differ by this much when both are right. */
const CLOCK_SKEW_MS = 10_000;

/** Applies a channel's events to one conversation. A repeated event changes nothing. */
export class Conversation {
  /** The outgoing messages for which a receipt has arrived, with the id of the part that it names. */
  readonly receipts: { readonly message: Message; readonly channelId: string | undefined }[] = [];
  readonly #person: Person;
  readonly #name: string;
  readonly #account: ActiveAccount;
  readonly #campaigns: Context["campaigns"];
  readonly #firstPeriods: readonly Period[] | undefined;

  /** @param firstPeriods - the periods that the history gets if an event starts it */
  constructor(
    campaigns: Context["campaigns"],
    person: Person,
    name: string,
    account: ActiveAccount,
    firstPeriods?: readonly Period[],
  ) {
    person.assertWriting();
    this.#campaigns = campaigns;
    this.#firstPeriods = firstPeriods;
    this.#person = person;
    this.#name = name;
    this.#account = account;
  }

  /**
   * Returns false if the event must be applied again later, because it may be about a message whose send is running.
   *
   * @param isSending - whether a send was running before this call
   */
  async apply(event: ChannelEvent, reference: Reference | undefined, isSending: boolean): Promise<boolean> {
    if (event.synced === true && (event.kind === "message" || event.kind === "echo")) return this.#synced(event);
    switch (event.kind) {
      case "receipt":
        return (await this.#receipt(event, reference)) || !isSending;
      case "echo":
        return this.#echo(event, reference, isSending);
      case "edit":
      case "delete":
        return this.#change(event, isSending);
      case "message":
        if (isSending && this.#person.key === undefined) return false;
        await this.#add("received", event);
        return true;
      case "notice":
        await this.#notice(event);
        return true;
      case "moved":
        // An alias must point to an existing history.
        await keyForWriting(this.#person, this.#name, this.#firstPeriods);
        return true;
    }
  }

  /** Applies only the opt-out that an event may contain, which needs none of the history's files. */
  async applyRefusal(event: ChannelEvent): Promise<void> {
    if (event.kind === "notice" && event.optedOut === true) await this.#optOut(event);
    if (event.kind !== "message" || event.synced === true || (event.sender ?? event.address) !== event.address) return;
    const { text = "" } = storable(event).content;
    if (this.#account.optOutWords.has(plainWords(text))) await optOut(this.#person, "word", event.timeMs);
  }

  async #echo(event: MessageReceived, reference: Reference | undefined, isSending: boolean): Promise<boolean> {
    if (reference !== undefined) {
      const row = await this.#referenced(reference);
      if (row !== undefined) this.#advance(row, { status: "sent", channelId: event.channelId }, event.timeMs);
      // The message is ours even if it has been erased since, and then it must not come back.
      return true;
    }
    const known = await this.#find(event.channelId);
    if (known !== undefined) await this.#fill(known, event);
    else if (isSending) return false;
    else await this.#add("sent", event);
    return true;
  }

  /** Applies a synced message. Returns false if it is content for a placeholder whose history does not exist yet. */
  async #synced(event: MessageReceived): Promise<boolean> {
    const known = await this.#find(event.channelId);
    if (known !== undefined) await this.#fill(known, event);
    else if (isUnplaced(event)) return this.#person.key !== undefined;
    else await this.#add(event.kind === "echo" ? "sent" : "received", event);
    return true;
  }

  /** Fills in a placeholder's content, for events that need no reply. The message keeps its time and direction. */
  async #fill(row: Row, event: MessageReceived): Promise<void> {
    const { placeholder, native: _, ...old } = messageOf(row);
    if (placeholder !== true || event.placeholder === true) return;
    const { senderName, senderUsername, ...content } = await this.#contentOf(event);
    const author = old.direction === "in" ? present({ senderName, senderUsername }) : {};
    const quoted = isName(event.replyTo) ? await this.#quoted(old.address ?? "", event.replyTo) : undefined;
    const message = { ...old, ...content, ...author, ...(quoted && { replyTo: quoted.id }) };
    commitStep(this.#person, row, { type: updateTypeOf(message), message }, attachmentsOf(old));
  }

  /** Applies a receipt. Returns whether it has certainly matched all of its messages. */
  async #receipt(receipt: Receipt, reference: Reference | undefined): Promise<boolean> {
    const { status, id, channelId, upToMs, timeMs } = receipt;
    const error = receipt.error && failureOf(receipt.error, this.#account);
    const progress = { status, error, time: timeMs === undefined ? undefined : timeOf(timeMs) };
    if (upToMs !== undefined) for (const row of await this.#sentUpTo(upToMs, status)) this.#advance(row, progress);
    const named = reference
      ? await this.#referenced(reference)
      : isName(id)
        ? await findRow(this.#person, id)
        : undefined;
    const row = named ?? (await this.#find(channelId ?? id));
    if (row === undefined) return reference !== undefined;
    // A receipt for an attempt before a retry counts only if it shows that the message was delivered after all.
    const isEarlier = reference !== undefined && reference.round !== roundOf(messageOf(row));
    if (isEarlier && (status === "sent" || status === "failed")) return true;
    // Any part can fail a message, but only the last part confirms that all of it has arrived.
    const isLastPart =
      named !== undefined || (row.status !== "accepted" && messageOf(row).channelId === (channelId ?? id));
    const scope = receipt.problem === undefined ? receipt.concernsAll === true && "content" : "account";
    if (error && scope && pausesCampaign(this.#campaigns, messageOf(row), scope))
      progress.error = { ...error, pausedCampaign: true };
    if (isLastPart || status === "failed") this.#advance(row, { ...progress, channelId }, timeMs);
    else this.receipts.push({ message: messageOf(row), channelId: status === "sent" ? undefined : channelId });
    return upToMs === undefined;
  }

  #advance(row: Row, { status, error, channelId, time }: Progress, timeMs?: number): void {
    if (row.conversation !== this.#account.name || rankOf(row.status) < 0) return;
    const news = { status, error, time, channelId: isName(channelId) ? channelId : undefined, sent: timeOf(timeMs) };
    const message = commitProgress(this.#person, row, news);
    this.receipts.push({ message, channelId: status === "sent" ? undefined : channelId });
  }

  /** Returns the messages that were sent by this time and have not reached the status yet, oldest first. */
  async #sentUpTo(timeMs: number, status: Receipt["status"]): Promise<Row[]> {
    const rows: Row[] = [];
    let searched = 0;
    for await (const row of newestRows(this.#person, this.#person.tail.changed, this.#account.name)) {
      // Only this status proves that an earlier receipt has covered the older messages too.
      if (row.status === "read" || (searched += 1) > WATERMARK_ROWS) break;
      const isBehind = (row.status === "sent" || row.status === "delivered") && row.status !== status;
      if (isBehind && Date.parse(messageOf(row).sent ?? "") <= timeMs) rows.push(row);
    }
    return rows.reverse();
  }

  async #change(event: MessageEdited | MessageDeleted, isSending: boolean): Promise<boolean> {
    const row = await this.#find(event.channelId);
    if (row === undefined && isSending) return false;
    if (row === undefined) {
      // Channels do not guarantee order. This is stored instead of the original, which is then skipped as a duplicate.
      if (event.kind === "delete") await this.#add("deleted", event);
      else await this.#add(event.byAccount === true ? "sent" : "received", event);
    } else if (event.kind === "delete") {
      if (isLive(row)) commitDeletion(this.#person, row);
      this.#person.withdraw({ type: "deletion", positions: [row.position] });
    } else if (isLive(row)) await this.#edit(row, event);
    return true;
  }

  async #edit(row: Row, event: MessageEdited): Promise<void> {
    const { placeholder: _, ...old } = messageOf(row);
    const edited = timeOf(event.timeMs);
    if (event.timeMs !== undefined && isOvertaken(edited, old.edited)) return;
    const { text, location, native, files: given } = await this.#contentOf(event);
    const keyOf = ({ channelId, url }: { channelId?: string; url?: string }): string | undefined => channelId ?? url;
    // An edit of a caption names the file again, which must not lose its download.
    const files = given?.map((file) => old.files?.find((each) => keyOf(each) === keyOf(file)) ?? file);
    const message = { ...old, text, location: location ?? old.location, native, files: files ?? old.files } as Message;
    if (JSON.stringify(message) === row.json) return;
    const released = attachmentsOf(old).filter((id) => !attachmentsOf(message).includes(id));
    const type = event.synced === true ? updateTypeOf(old) : "updated";
    commitStep(this.#person, row, { type, message: { ...message, edited } }, released);
  }

  async #add(
    type: "received" | "sent" | "deleted",
    event: MessageReceived | MessageEdited | MessageDeleted,
  ): Promise<void> {
    const { address, channelId, timeMs, synced } = event;
    const { key = channelId, replyTo, quote, status, standby, isAsChat } = event as Partial<MessageReceived>;
    const first = await this.#placeFor(address, key);
    const known = first.row ?? (event.kind === "message" && key === channelId ? await this.#find(key) : undefined);
    const replaced = known !== undefined && event.kind === "message" && supersedes(event, known) ? known : undefined;
    // A placeholder can come late, and under another address of the person.
    if (replaced === undefined && (first.row ?? ("placeholder" in event && event.placeholder && known))) return;
    const { id, row } = first.row === undefined ? first : await this.#placeFor(address, `${key} content`);
    const time = timeOf(timeMs);
    const quoted = isName(replyTo) ? await this.#quoted(address, replyTo) : undefined;
    // A quote must not bring back the content of a deleted message.
    const keepsQuote = quoted?.row === undefined || (isLive(quoted.row) && quote?.partial === true);
    const input: MessageInput = {
      status: type,
      time,
      address,
      direction: type === "sent" ? "out" : "in",
      ...(type === "sent" && synced !== true && { postedBy: "human" }),
      ...(await this.#contentOf(keepsQuote ? event : { ...event, quote: undefined })),
      ...(type === "sent" && { sent: time }),
      ...(event.kind === "edit" && { edited: time }),
      ...(quoted && { replyTo: quoted.id }),
      // Only live messages are `received`, so that synced ones never start a turn.
      ...(synced && { synced, status: status ?? "complete" }),
      ...("traceparent" in event && { traceparent: String(event.traceparent) }),
      ...(standby && { standby, status: "complete" }),
      ...(synced && status === "failed" && { error: { reason: "channel" } }),
    };
    if (
      type === "sent" &&
      input.postedBy === "human" &&
      this.#account.detectsGreetings &&
      (await isInstantReply(this.#person, this.#account.name, Date.parse(time)))
    )
      Object.assign(input, { postedBy: "bot", automatic: true });
    if (isAsChat && input.postedBy === undefined && (await isLinkedChannel(this.#person, this.#account.name, input)))
      input.postedBy = "human";
    // Store the content as a new message, because an application may have replied to the placeholder under its id.
    if (row === undefined && type === "received" && synced !== true) await this.#obey(input, event);
    if (row === undefined) this.#commit((synced ?? standby) && type !== "deleted" ? "stored" : type, id, input);
    if (replaced !== undefined) commitDeletion(this.#person, replaced);
  }

  /**
   * Applies an account's opt-out and opt-in words. This runs before the message is stored, because a redelivered event
   * would otherwise find the message and skip this step. A group member cannot opt the whole group out or in.
   */
  async #obey({ text, address, sender = address }: MessageInput, event: ChannelEvent): Promise<void> {
    const { optOutWords, optInWords } = this.#account;
    if (text === undefined || sender !== address) return;
    if (optOutWords.has(plainWords(text))) await optOut(this.#person, "word", event.timeMs);
    else if (optInWords.has(optInForm(text))) await this.#optIn(event);
  }

  #optOut({ timeMs }: Notice): Promise<void> {
    return optOut(this.#person, this.#account.connector.optsOutOfMarketing === true ? "offers" : "channel", timeMs);
  }

  #optIn({ address, aliases = [], timeMs }: ChannelEvent): Promise<void> {
    const names = [address ?? [], aliases].flat().map((each) => personAt(this.#account, each));
    return optIn(this.#person, timeMs, names);
  }

  async #placeFor(address: string, key: string | undefined): Promise<{ id: string; row: Row | undefined }> {
    const derived = await this.#idFor(address, key);
    // The person may have taken this id already. They can learn it from the `replyTo` of a reply that arrived first.
    return placeOf(this.#person, derived, await findRow(this.#person, derived));
  }

  /** Finds the message that a reply quotes. If it arrives later, it gets the returned id. */
  async #quoted(address: string, channelId: string): Promise<{ id: string; row: Row | undefined }> {
    const id = await this.#idFor(address, channelId);
    const row = (await this.#find(channelId)) ?? (await findRow(this.#person, id));
    return { id: row?.id ?? id, row };
  }

  async #notice(notice: Notice): Promise<void> {
    const { address, channelId, native, timeMs, needsHistory, optedOut } = notice;
    if (needsHistory === true && this.#person.key === undefined) return;
    const id = await this.#idFor("notice", JSON.stringify(native));
    if ((await findRow(this.#person, id)) !== undefined) return;
    if (optedOut !== undefined && address) await (optedOut ? this.#optOut(notice) : this.#optIn(notice));
    const content = await this.#contentOf({ channelId, native });
    this.#commit("stored", id, { role: "system", time: timeOf(timeMs), ...(address && { address }), ...content });
  }

  #commit(type: Change["type"], id: string, input: MessageInput): void {
    const { name } = this.#account;
    const number = this.#person.nextChange;
    const message = newMessage(this.#name, id, number, timeOf(), { conversation: name, account: name, ...input });
    const stored = type === "deleted" ? deletedMessage(message, number) : message;
    this.#person.commit({ type, message: stored, origin: undefined, timeMs: Date.now() });
  }

  async #contentOf(event: object): Promise<Content> {
    const { content, overflow } = storable(event);
    if (overflow === undefined) return content;
    const { attachments } = this.#person.partition.services;
    const bytes = ReadableStream.from([Buffer.from(overflow)]);
    const options = { name: OVERFLOW_FILE, type: "application/json" };
    return {
      ...content,
      files: [await attachments.write(this.#person.existingKey, newAttachmentId(), bytes, options)],
    };
  }

  /**
   * Derives a message's id from the event's key, so that a repeated event gets the same id. The address is part of it,
   * because Telegram restarts a group's message ids when the group moves.
   */
  async #idFor(address: string, key: string = randomUUID()): Promise<string> {
    const personKey = await keyForWriting(this.#person, this.#name, this.#firstPeriods);
    return `ms_${personKey.hash(JSON.stringify(["channel", this.#account.name, address, key]))}`;
  }

  async #find(channelId: string | undefined): Promise<Row | undefined> {
    return isName(channelId) ? findByChannelId(this.#person, this.#account.name, channelId) : undefined;
  }

  async #referenced({ pseudonym, position, text }: Reference): Promise<Row | undefined> {
    const { key } = this.#person;
    return key && referenceTo(key, pseudonym, position) === text ? rowAt(this.#person, position) : undefined;
  }
}

/** Returns whether a live message replaces a stored placeholder, or a synced or standby copy that arrived first. */
function supersedes(event: MessageReceived, row: Row): boolean {
  const { placeholder, synced, standby } = messageOf(row);
  if (standby === true && event.standby !== true) return true;
  return event.placeholder !== true && (placeholder === true || synced === true);
}

/**
 * Returns whether an edit is older than the last one. If only the last edit's time is in the future, it came from a
 * fast clock and is ignored.
 */
function isOvertaken(edited: string, last = ""): boolean {
  const now = timeOf(Date.now() + CLOCK_SKEW_MS);
  return edited < last && (last <= now || edited > now);
}
