import { ConcordError } from "../../../common/errors.ts";
import { checkedPatch } from "../../history/model/input.ts";
import { reachesChannel, withoutContent } from "../../history/model/messages.ts";
import { unknownMessage } from "../../history/model/visibility.ts";
import { partsOf, withRole } from "../../history/model/row.ts";
import type { Message, MessagePatch } from "../../history/model/schema.ts";
import { accountKey, callerKey } from "../access/caller.ts";
import { reaches } from "../access/narrow-tokens.ts";
import { namesIn } from "./batches.ts";
import { type Call, warn } from "../route.ts";

// Decides whether a change to a message may reach its channel, and tells the caller when it does not.

const NO_PERSON = "A person's token cannot use onChannel. Use a user's token";

type MessageCall = Call<"{person}/{id}", unknown>;

export async function updateMessage(call: MessageCall, isMinimal: boolean): Promise<Message> {
  const { engine, delivery, access, admission, exchange, names, body } = call;
  const { person, id } = names;
  const patch = checkedPatch(body);
  const old = await engine.get(person, id);
  if (patch.onChannel === true) {
    await checkSending(call, old);
    const target = { id, account: old?.account, caller: callerKey(admission.caller) };
    const edited = await delivery.changes.edit(person, target, patch);
    return isMinimal ? withoutContent(edited) : withRole(edited);
  }
  if (old === undefined) throw unknownMessage(id);
  // An edit of a group's message also changes the copies of its members.
  if (old.copyTo !== undefined && reaches(admission.caller, old.conversation))
    access.checkCopies(admission, old.copyTo);
  const { account = "" } = old;
  const isPermitted = admission.caller.may("write", accountKey(account)) || staysInHistory(call, old, patch);
  // The history itself rejects a person's token. It also checks `accounts`, because the message may change meanwhile.
  if (!isPermitted && reachesChannel(old, patch) && admission.caller.person === undefined)
    await checkSending(call, old);
  const accounts = isPermitted ? [account] : [];
  const message = await access.acting(admission, (by) =>
    engine.update(person, id, patch, { ...by, isMinimal, accounts }),
  );
  if (patch.text !== undefined && patch.text !== old.text && isOnChannel(old))
    warn(exchange, "Only the history has changed. Set onChannel to edit the message that the person sees");
  return message;
}

export async function deleteMessage(call: MessageCall, onChannel: boolean): Promise<void> {
  const { engine, delivery, access, admission, exchange, names } = call;
  const { person, id } = names;
  const old = await engine.get(person, id);
  if (onChannel) {
    await checkSending(call, old);
    return delivery.changes.delete(person, { id, account: old?.account });
  }
  await access.acting(admission, (by) => engine.delete(person, id, by));
  if (isOnChannel(old) || old?.previewId !== undefined)
    warn(exchange, "The message was deleted only from the history. Without onChannel, the person still sees it");
}

/** Warns if an open message is added to the conversation of an account, whose channel will never get it. */
export function warnOfUnsentStream({ delivery, admission, exchange }: Call<string, unknown>, given: unknown[]): void {
  if (admission.caller.person !== undefined) return;
  const open = given.filter((message) => namesIn([message], "status").includes("open"));
  if (namesIn(open, "conversation").some((name) => delivery.accounts.find(name) !== undefined))
    warn(
      exchange,
      "This stream is only stored, and the person gets nothing. Start it with POST /v1/messages to send it",
    );
}

/** Returns whether a patch only sets `metadata` that the channel never gets. Every edit of a stream counts as sending. */
function staysInHistory({ delivery }: MessageCall, { account = "", status }: Message, patch: MessagePatch): boolean {
  if (Object.keys(patch).join() !== "metadata" || status === "open" || status === "interrupted") return false;
  return delivery.accounts.find(account)?.connector.ignoresMetadata === true;
}

const isOnChannel = (message: Message | undefined): boolean =>
  message?.direction === "out" && (message.sent ?? partsOf(message)[0]) !== undefined;

/** Throws unless the caller may send with the account of a message. */
async function checkSending({ access, admission }: MessageCall, message: Message | undefined): Promise<void> {
  if (admission.caller.person !== undefined)
    await access.acting(admission, () => Promise.reject(new ConcordError("CONCORD_PERMISSION_DENIED", NO_PERSON)));
  if (message?.account !== undefined) access.checkAccounts(admission, [message.account]);
}
