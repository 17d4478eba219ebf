import type { Acting, Within } from "../../history/model/backend.ts";
import type { Caller } from "./caller.ts";

// The routes of tokens that have `post` or `conversations`. A new route is closed to them until it is listed here.

/** The operations for which `post` is enough. `own-messages.ts` decides what they may store. */
const POSTING = ["append", "update", "upload", "stop", "markRead"];

/** The operations for which a person's token needs `manage`. */
const MANAGING = ["updateConversation", "regenerate", "chooseVersion"];

/** The operations whose handlers keep a token within its conversations. */
const LIMITABLE = [
  ...POSTING,
  ...MANAGING,
  ...["getConversation", "listMembers", "search", "forwardFile"],
  ...["me", "list", "get", "conversations", "follow", "download", "delete", "deleteConversation", "deleteFile"],
];

const onlyPosts = ({ verbs }: Caller): boolean => verbs?.includes("post") === true && !verbs.includes("write");

/** Returns whether a token is limited by `post` or `conversations`, which 0.2.0 hubs do not support. */
export const isNarrow = (caller: Caller): boolean => caller.conversations !== undefined || onlyPosts(caller);

export const manages = ({ verbs }: Caller): boolean => verbs?.includes("manage") === true;

export const isManaging = (operation: string): boolean => MANAGING.includes(operation);

/** Returns whether `post` or `manage` takes the place of the route's permission in a request. */
export const hasNarrowVerb = (caller: Caller, operation: string, person: string): boolean =>
  person === caller.person &&
  ((onlyPosts(caller) && POSTING.includes(operation)) ||
    (manages(caller) && (isManaging(operation) || operation === "deleteConversation")));

export const isLimitable = (operation: string): boolean => LIMITABLE.includes(operation);

export const reaches = ({ conversations }: Caller, conversation: string): boolean =>
  conversations?.includes(conversation) ?? true;

export const withinOf = ({ conversations }: Caller): Within => ({ within: conversations });

/** Returns the limits on a caller's change, which the hub that owns the person's partition enforces. */
export function actingOf(caller: Caller): Acting {
  if (caller.person === undefined) return {};
  return isNarrow(caller)
    ? { isByPerson: true, isPost: onlyPosts(caller), within: caller.conversations }
    : { isByPerson: true };
}
