import { isoTime } from "../../../common/text/iso-time.ts";
import type { Activity, PersonKey } from "../keys/keys.ts";
import type { PersonInfo } from "../model/schema.ts";
import { repairActivity } from "./activity-repair.ts";
import { holdOf, settledUpTo } from "./handling.ts";
import { addressesOf } from "../partition/activity.ts";
import { openWaitsOf } from "../partition/conversation/waits.ts";
import type { Person } from "../partition/person.ts";

/** Describes a person, except for `linked` and `last`. */
export function infoFrom(key: PersonKey, activity: Activity, changed: number): PersonInfo {
  const { profile } = key;
  const { author, language, active, question, agentReply } = activity;
  const isOfAgent =
    agentReply !== undefined &&
    agentReply.position > settledUpTo(profile) &&
    agentReply.conversation === (question ?? agentReply).conversation;
  const waits = openWaitsOf(key, activity);
  const [waiting] = waits;
  const waitingIn = waits.flatMap(({ conversation }) => conversation ?? []);
  const fields = {
    displayName: profile.displayName ?? author?.name ?? profile.recipientName ?? profile.onChannel?.name,
    username: author?.username ?? profile.onChannel?.username,
    language: language?.tag,
    addresses: addressesOf({ key, activity }),
    attributes: structuredClone(profile.attributes),
    optedOut: profile.optedOut !== undefined,
    handledBy: profile.handledBy ?? "bot",
    heldBy: holdOf(profile).heldBy,
    handoverReason: holdOf(profile).reason,
    lastActive: active && isoTime(active.timeMs),
    waitingSince: waiting && isoTime(waiting.timeMs),
    waitingIn: waitingIn.some((name) => name !== question?.conversation) ? waitingIn : undefined,
    conversation: question?.conversation,
    lastAgentReply: isOfAgent ? isoTime(agentReply.timeMs) : undefined,
  };
  const present = Object.entries(fields).filter(([, value]) => value !== undefined);
  return { name: key.name, changed, historyId: key.id, ...Object.fromEntries(present) };
}

/** Like `infoFrom`, for a loaded person. The caller must not hold `person.writing`. */
export async function infoOf(person: Person): Promise<PersonInfo | undefined> {
  while (person.activity.stale !== undefined) await repairActivity(person);
  return person.key && infoFrom(person.key, person.activity, person.tail.changed);
}
