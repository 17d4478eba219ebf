import { isoTime } from "../../../common/text/iso-time.ts";
import { type Person, rowAt, type UsageRecord } from "../../history/internal.ts";
import type { Lease } from "./lease.ts";

/** The position of each attempt's row. */
const positions = new WeakMap<Lease, number>();

/** Returns whether an attempt is recorded. That of a handover is not, because it has no conversation. */
export const recordsUsage = ({ source }: Lease): boolean => source.id !== "";

/** Adds or replaces the row of an attempt. */
export async function commitUsage(person: Person, lease: Lease): Promise<void> {
  const known = positions.get(lease);
  const { key } = person;
  if (key?.id !== lease.offer.task.personId || (known !== undefined && !(await rowAt(person, known)))) return;
  const changed = person.nextChange;
  const timeMs = Date.now();
  const message: UsageRecord = {
    id: `us_${lease.id}`,
    person: key.name,
    conversation: lease.source.conversation,
    position: known ?? changed,
    changed,
    time: isoTime(lease.startedAtMs),
    status: "deleted",
    usage: lease.usage,
  };
  person.commit({ type: "updated", message, origin: undefined, timeMs, wasHidden: true });
  positions.set(lease, message.position);
}
