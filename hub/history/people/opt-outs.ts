import { type OptOutSource, strongerOf } from "../keys/opt-outs.ts";
import { addressesOf } from "../partition/activity.ts";
import type { Person } from "../partition/person.ts";

// Changes whether a person has opted out.

/** A time that is further ahead of the hub's clock is wrong, and must not block every later opt-in. */
const CLOCK_SKEW_MS = 86_400_000;

/** Opts a person out. `timeMs` is the time of their request, by the channel's clock. */
export async function optOut(person: Person, by: OptOutSource, timeMs?: number): Promise<void> {
  const { profile } = person.existingKey;
  const optedOut = strongerOf(by, profile.optedOut);
  const nowMs = Date.now();
  const givenMs = timeMs !== undefined && timeMs > nowMs + CLOCK_SKEW_MS ? nowMs : timeMs;
  const optedOutMs = givenMs === undefined ? profile.optedOutMs : Math.max(givenMs, profile.optedOutMs ?? 0);
  if (optedOut !== profile.optedOut || optedOutMs !== profile.optedOutMs)
    await person.partition.fileStates.saveProfile(person, { ...profile, optedOut, optedOutMs });
  // A repeated request writes the record too, because a crash may have prevented that.
  record(person);
}

/** Records the person's present choice for a restore. */
function record(person: Person): void {
  const { optedOut: by, optedOutMs: timeMs, optedInMs } = person.existingKey.profile;
  const change = by && person.partition.services.keys.optOuts.keeping(addressesOf(person), { by, timeMs });
  person.withdraw({ type: "opt-out", hashes: [], ...change, optedInMs });
}

/** Applies the opt-out that was kept for one of the person's addresses when another history was removed. */
export async function inheritOptOut(person: Person, address: string): Promise<void> {
  const kept = await person.partition.services.keys.optOuts.read(address);
  if (kept !== undefined) await optOut(person, kept.by, kept.timeMs);
}

/** Opts a person in. `others` lists the event's addresses, which may not be recorded as the person's yet. */
export async function optIn(person: Person, timeMs = Infinity, others: readonly string[] = []): Promise<void> {
  for (const address of others) await inheritOptOut(person, address);
  const { profile } = person.existingKey;
  // Channels retry their events for days, so an opt-in can arrive after the opt-out that followed it.
  if (timeMs < (profile.optedOutMs ?? 0)) return;
  const optedInMs = Math.max(timeMs === Infinity ? Date.now() : timeMs, profile.optedInMs ?? 0);
  if (profile.optedOut === undefined && optedInMs === profile.optedInMs) return;
  if (profile.optedOut !== undefined)
    await person.partition.services.keys.optOuts.remove([...addressesOf(person), ...others]);
  await person.partition.fileStates.saveProfile(person, {
    ...profile,
    optedOut: undefined,
    optedOutMs: undefined,
    optedInMs,
  });
  if (profile.optedOut !== undefined) record(person);
}
