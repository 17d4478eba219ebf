/** The last changes of a watch, and how it is doing. Taking a change costs the same however many have come. */
import type { WatchedChange } from "../../../client/store/row.ts";
import { KEY_BYTES_MAX } from "../../../contract/rest-limits.ts";
import { NO_BYTES, formatKey, visible } from "../../text/bytes.ts";

export const HELD_MAX = 2000;
const RATE_MS = 3000;
const decoder = new TextDecoder();

export interface ChangeEntry {
  readonly id: number;
  readonly type: "put" | "delete";
  /** When it arrived. */
  readonly timeMs: number;
  readonly revision: number;
  readonly key: Uint8Array;
  /** Only etcd's API allows keys that long. */
  readonly isKeyTruncated: boolean;
  readonly valueStart: Uint8Array;
  readonly valueBytes: number;
}

/** Revisions that no watch has covered. */
export interface Gap {
  readonly id: number;
  readonly type: "gap";
  readonly from: number;
  readonly to: number;
}

export type Entry = ChangeEntry | Gap;

export class Feed {
  /** Of all changes that came. */
  count = 0;
  perSecond = 0;
  lastGap: Gap | undefined;
  /** Changes arrive that the member had some seconds ago. */
  isBehind = false;
  readonly #ring: Entry[] = [];
  #entries = 0;
  /** The first revision that has not arrived whole. */
  #next: number | undefined;
  #samples: { readonly timeMs: number; readonly count: number; readonly revision: number }[] = [];

  started(revision: number): void {
    if (this.#next !== undefined && revision > this.#next) {
      this.lastGap = { id: this.#entries, type: "gap", from: this.#next, to: revision - 1 };
      this.#hold(this.lastGap);
    }
    this.#next = revision;
  }

  /** The client gives each change bytes of its own, so an entry keeps no frame of the network alive. */
  add({ type, revision, resumeFrom, keyBytes, value }: WatchedChange, timeMs: number): void {
    const isKeyTruncated = keyBytes.length > KEY_BYTES_MAX;
    const key = isKeyTruncated ? keyBytes.slice(0, KEY_BYTES_MAX) : keyBytes;
    const [valueStart, valueBytes] = [value?.value ?? NO_BYTES, value?.valueBytes ?? 0];
    this.#hold({ id: this.#entries, type, timeMs, revision, key, isKeyTruncated, valueStart, valueBytes });
    this.count += 1;
    this.#next = resumeFrom;
  }

  /** @param revision - the newest that the member is known to have */
  measure(timeMs: number, revision: number): void {
    const { count } = this;
    this.#samples.push({ timeMs, count, revision });
    while ((this.#samples[1]?.timeMs ?? timeMs) <= timeMs - RATE_MS) this.#samples.shift();
    const [then = { timeMs, count, revision }] = this.#samples;
    const spanMs = timeMs - then.timeMs;
    this.perSecond = (1000 * (count - then.count)) / Math.max(1000, spanMs);
    // Silence proves nothing: the newer revisions may concern other keys.
    const isArriving = count > (this.#samples.at(-2)?.count ?? count);
    if (isArriving || count === then.count)
      this.isBehind = isArriving && spanMs >= RATE_MS && (this.#next ?? Infinity) <= then.revision;
  }

  /** A copy, the newest first. */
  held(): Entry[] {
    const oldest = this.#entries % HELD_MAX;
    return [...this.#ring.slice(oldest), ...this.#ring.slice(0, oldest)].reverse();
  }

  #hold(entry: Entry): void {
    this.#ring[this.#entries % HELD_MAX] = entry;
    this.#entries += 1;
  }
}

/** On one line. Bytes that are not text, and a character that the cut has split, show as U+FFFD. */
export const valueText = ({ valueStart }: ChangeEntry): string =>
  visible(decoder.decode(valueStart).replace(/\s*\n\s*/g, " "));

/** Those whose key, or value if values are shown, contains the text in any case. Gaps stay: a match may be missing there. */
export function search(entries: readonly Entry[], text: string, inValues: boolean): readonly Entry[] {
  if (text === "") return entries;
  const requested = text.toLowerCase();
  const has = (displayed: string): boolean => displayed.toLowerCase().includes(requested);
  return entries.filter(
    (each) => each.type === "gap" || has(formatKey(each.key)) || (inValues && has(valueText(each))),
  );
}
