import { type Fields, fieldsOf, isFields } from "../content.ts";

export const words = (text: string): string[] => text.split(/\s+/);

/**
 * The kinds of update that the hub requests, as of Bot API 10.3. Telegram leaves out reactions and changes of members
 * unless they are named.
 */
export const UPDATE_TYPES = words(`message edited_message channel_post edited_channel_post callback_query
  message_reaction message_reaction_count my_chat_member chat_member chat_join_request business_connection
  business_message edited_business_message deleted_business_messages guest_message inline_query chosen_inline_result
  shipping_query pre_checkout_query purchased_paid_media poll poll_answer chat_boost removed_chat_boost managed_bot
  subscription stopped_message_generation`);

/** Returns the kind of an update, and its content. */
export function itemOf(update: unknown): readonly [string, Fields] {
  const [type = "", item] = Object.entries(fieldsOf(update)).find(([, value]) => isFields(value)) ?? [];
  return [type, fieldsOf(item)];
}

/** Returns the message in an update. For a press, this is the message that has the button. */
export function messageIn(update: unknown): Fields {
  const [type, item] = itemOf(update);
  return type === "callback_query" ? fieldsOf(item["message"]) : item;
}
