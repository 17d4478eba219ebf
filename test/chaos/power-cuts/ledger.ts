// A workload marks each state of its data as "sent" before it asks for it, and as "acked" once it was confirmed.
import { mark } from "./mark.ts";

export const markSent = (state: string): void => mark(`sent ${state}`);
export const markAcked = (state: string): void => mark(`acked ${state}`);

/** A state that a restart has shown to a client must survive like an acknowledged one. */
export function markFound(state: string): void {
  markSent(state);
  markAcked(state);
}

/** Returns the last acknowledged state and those sent after it. `empty` counts as acknowledged at the start. */
export function allowedStates(marks: readonly string[], empty: string): string[] {
  const all = [`sent ${empty}`, `acked ${empty}`, ...marks];
  const acked = all.findLast((each) => each.startsWith("acked "))!.replace("acked", "sent");
  return all.slice(all.lastIndexOf(acked)).flatMap((each) => (each.startsWith("sent ") ? [each.slice(5)] : []));
}

export function requireAllowed(found: string, allowed: readonly string[]): void {
  if (!allowed.includes(found))
    throw new Error(
      `Found state ${found}, expected the acknowledged ${allowed[0]} or one of ${allowed.length - 1} later`,
    );
}
