import type { NodeInfo } from "../../runtime/node-api.ts";
import type { Silence } from "./report.ts";

/** Members ping each other every 2 s. One that missed two of them hung before its connection was given up. */
const HUNG_MS = 5_000;
/** Ten minutes, if the log grows all the time. */
const COMMITS_MAX = 600;

interface Contact {
  wasHeard: boolean;
  silentSinceMs: number | undefined;
  lastPing?: { readonly atMs: number; readonly durationMs: number };
}

/** What a member knows of the others by itself: since when one is silent, how far away it is, and how far behind. */
export class Contacts {
  readonly #contacts = new Map<string, Contact>();
  readonly #commits: { readonly atMs: number; readonly index: number }[] = [];

  pinged(id: string, durationMs: number, nowMs: number): void {
    const contact = this.#contacts.get(id);
    if (contact !== undefined) contact.lastPing = { atMs: nowMs, durationMs };
  }

  /** @returns The members that stopped or began to answer since the last look. A first contact is no news. */
  look(
    { members, commitIndex }: Pick<NodeInfo, "commitIndex"> & { members: readonly { id: string; answers: boolean }[] },
    nowMs: number,
  ): readonly { readonly id: string; readonly answers: boolean; readonly atMs: number }[] {
    if (commitIndex !== this.#commits.at(-1)?.index) this.#commits.push({ atMs: nowMs, index: commitIndex });
    if (this.#commits.length > COMMITS_MAX) this.#commits.shift();
    for (const id of this.#contacts.keys()) if (!members.some((each) => each.id === id)) this.#contacts.delete(id);
    return members.flatMap(({ id, answers }) => {
      const contact = this.#contacts.get(id) ?? { wasHeard: false, silentSinceMs: nowMs };
      this.#contacts.set(id, contact);
      if (answers === (contact.silentSinceMs === undefined)) return [];
      const { wasHeard, lastPing: { atMs: pingedAtMs = nowMs } = {} } = contact;
      const atMs = !answers && nowMs - pingedAtMs > HUNG_MS ? pingedAtMs : nowMs;
      this.#contacts.set(id, { wasHeard: true, silentSinceMs: answers ? undefined : atMs });
      return wasHeard ? [{ id, answers, atMs }] : [];
    });
  }

  get silences(): Silence[] {
    return [...this.#contacts].flatMap(([id, { silentSinceMs: sinceMs, wasHeard }]) =>
      sinceMs === undefined ? [] : [{ id, sinceMs, wasHeard }],
    );
  }

  roundTripMs(id: string): number | undefined {
    return this.#contacts.get(id)?.lastPing?.durationMs;
  }

  /** For how long the oldest entry behind `index` has been committed, at least. */
  behindMs(index: number, nowMs: number): number {
    return Math.max(0, nowMs - (this.#commits.find((commit) => commit.index > index)?.atMs ?? nowMs));
  }
}

/** The last who heard a member knows since when it is silent. If nobody did, the one that has run longest knows most. */
export function silentSince(silences: readonly Silence[]): number | undefined {
  const heard = silences.filter(({ wasHeard }) => wasHeard);
  if (heard.length > 0) return Math.max(...heard.map(({ sinceMs }) => sinceMs));
  return silences.length === 0 ? undefined : Math.min(...silences.map(({ sinceMs }) => sinceMs));
}
