import type { NodeInfo } from "../../runtime/node-api.ts";
import type { Silence } from "./report.ts";

/** Members ping each other every 2 s. One that missed two pings hung before its connection was dropped. */
const HUNG_MS = 5_000;
/** Covers ten minutes if the log grows continuously. */
const COMMITS_MAX = 600;

interface Contact {
  hasResponded: boolean;
  silentSinceMs: number | undefined;
  lastPing?: { readonly atMs: number; readonly durationMs: number };
}

/** This member's own observations of its peers: silence, round-trip time and replication lag. */
export class Contacts {
  readonly #contacts = new Map<string, Contact>();
  readonly #commits: { readonly atMs: number; readonly index: number }[] = [];

  pinged(id: string, durationMs: number, nowMs: number): void {
    const contact = this.#contacts.get(id);
    if (contact !== undefined) contact.lastPing = { atMs: nowMs, durationMs };
  }

  /** @returns The members that stopped or resumed responding since the last call. First contacts are omitted. */
  look(
    { members, commitIndex }: Pick<NodeInfo, "commitIndex"> & { members: readonly { id: string; answers: boolean }[] },
    nowMs: number,
  ): readonly { readonly id: string; readonly answers: boolean; readonly atMs: number }[] {
    if (commitIndex !== this.#commits.at(-1)?.index) this.#commits.push({ atMs: nowMs, index: commitIndex });
    if (this.#commits.length > COMMITS_MAX) this.#commits.shift();
    for (const id of this.#contacts.keys()) if (!members.some((each) => each.id === id)) this.#contacts.delete(id);
    return members.flatMap(({ id, answers }) => {
      const contact = this.#contacts.getOrInsert(id, { hasResponded: false, silentSinceMs: nowMs });
      if (answers === (contact.silentSinceMs === undefined)) return [];
      const { hasResponded, lastPing: { atMs: pingedAtMs = nowMs } = {} } = contact;
      const atMs = !answers && nowMs - pingedAtMs > HUNG_MS ? pingedAtMs : nowMs;
      this.#contacts.set(id, { hasResponded: true, silentSinceMs: answers ? undefined : atMs });
      return hasResponded ? [{ id, answers, atMs }] : [];
    });
  }

  get silences(): Silence[] {
    return [...this.#contacts].flatMap(([id, { silentSinceMs: sinceMs, hasResponded }]) =>
      sinceMs === undefined ? [] : [{ id, sinceMs, hasResponded }],
    );
  }

  roundTripMs(id: string): number | undefined {
    return this.#contacts.get(id)?.lastPing?.durationMs;
  }

  /** Returns a lower bound for how long the first entry after `index` has been committed. */
  behindMs(index: number, nowMs: number): number {
    return Math.max(0, nowMs - (this.#commits.find((commit) => commit.index > index)?.atMs ?? nowMs));
  }
}

/** Uses the latest contact that any member had. If none had any, uses the member that has been running longest. */
export function silentSince(silences: readonly Silence[]): number | undefined {
  const heard = silences.filter(({ hasResponded }) => hasResponded);
  if (heard.length > 0) return Math.max(...heard.map(({ sinceMs }) => sinceMs));
  return silences.length === 0 ? undefined : Math.min(...silences.map(({ sinceMs }) => sinceMs));
}
