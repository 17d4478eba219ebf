import { ConcordError } from "../../../common/errors.ts";
import type { Handling, Profile } from "../keys/keys.ts";
import { isLive, messageOf } from "../model/row.ts";
import type { PersonPatch } from "../model/schema.ts";
import { sideOf } from "../partition/activity.ts";
import type { Person } from "../partition/person.ts";
import { blocksIn } from "../partition/reads.ts";

// Changes who handles a person (ADR 58). The caller holds `person.writing`.

/** Returns who holds a person and why. Version 0.3.0 changes `handledBy` alone, which outdates both. */
export function holdOf({ handledBy, handledSince, handling }: Profile): Pick<Handling, "heldBy" | "reason"> {
  return handling !== undefined && handling.by === handledBy && handling.since === handledSince ? handling : {};
}

/** Rejects a change whose caller has not seen all that the person has written. */
export async function checkSeen(person: Person, seen: number): Promise<void> {
  for await (const { rows } of blocksIn(person, { first: seen + 1, last: person.tail.changed }))
    if (rows.some((row) => isLive(row) && sideOf(messageOf(row)) === "person"))
      throw new ConcordError(
        "CONCORD_CONDITION_FAILED",
        "The person has written again in the meantime, so nothing was changed. Read their new message first",
      );
}

export async function changeHandling(person: Person, patch: PersonPatch): Promise<void> {
  const { profile } = person.existingKey;
  const { handledBy: before = "bot", handledSince = 0, handling: old } = profile;
  const { changed } = person.tail;
  const by = patch.handledBy ?? (patch.done === true ? "bot" : before);
  const hold = holdOf(profile);
  const heldBy = by === "bot" ? undefined : patch.heldBy === undefined ? hold.heldBy : (patch.heldBy ?? undefined);
  const doneAt = patch.done === true ? changed : old?.doneAt;
  const isMoved = by !== before || heldBy !== hold.heldBy;
  if (!isMoved && doneAt === old?.doneAt) return;
  const firstReason = patch.reason ?? (heldBy === undefined ? "requested" : undefined);
  await person.commitHandling({
    by,
    since: by === before ? handledSince : changed,
    heldBy,
    reason: by === "bot" ? undefined : before === "bot" ? firstReason : hold.reason,
    doneAt,
    changed,
    step: old?.changed === changed ? old.step + 1 : 1,
    timeMs: Math.max(Date.now(), (old?.timeMs ?? 0) + 1),
    isMoved,
  });
}
