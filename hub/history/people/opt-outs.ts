import type { OptOutSource } from "../keys/opt-outs.ts";
import { addressesOf } from "../partition/activity.ts";
import type { Person } from "../partition/person.ts";

// Changes whether a person has opted out. The caller holds `person.writing`.

/** @param timeMs - the time of the person's request, by the channel's clock */
export async function optOut(person: Person, by: OptOutSource, timeMs?: number): Promise<void> {
  const { profile } = person.existingKey;
  // An opt-out by request stops more messages, so no other replaces it.
  const optedOut = profile.optedOut === "request" ? "request" : by;
  const optedOutMs = timeMs === undefined ? undefined : Math.max(Math.min(timeMs, Date.now()), profile.optedOutMs ?? 0);
  if (optedOut !== profile.optedOut || optedOutMs !== profile.optedOutMs)
    await person.partition.fileStates.saveProfile(person, { ...profile, optedOut, optedOutMs });
}

export async function optIn(person: Person, by: OptOutSource, timeMs = Infinity): Promise<void> {
  const { profile } = person.existingKey;
  // Channels retry their events for days, so an opt-in can arrive after the opt-out that followed it.
  if (profile.optedOut === undefined || (by === profile.optedOut && timeMs < (profile.optedOutMs ?? 0))) return;
  await person.partition.services.keys.optOuts.remove(addressesOf(person));
  await person.partition.fileStates.saveProfile(person, { ...profile, optedOut: undefined, optedOutMs: undefined });
}
