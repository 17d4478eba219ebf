/**
 * What somebody has typed and not saved. It outlives the component, so leaving a page, a lost connection and a new sign-in lose
 * nothing. Drafts may be secrets: the browser holds them only from the moment the page goes until it is loaded again.
 */
import { signal } from "@preact/signals";
import { store, stored } from "./storage.ts";

const drafts = signal<Readonly<Record<string, unknown>>>(takeOver());

function takeOver(): Record<string, unknown> {
  const text = stored("sessionStorage", "drafts");
  store("sessionStorage", "drafts", undefined);
  return JSON.parse(text ?? "{}") as Record<string, unknown>;
}

function handOver(): boolean {
  return Object.keys(drafts.value).length === 0 || store("sessionStorage", "drafts", JSON.stringify(drafts.value));
}

addEventListener("pagehide", handOver);
// The back button may bring the page back without loading it.
addEventListener("pageshow", takeOver);
addEventListener("beforeunload", (event) => {
  // Where the browser has no room for them, it at least asks before they are lost.
  if (!handOver()) event.preventDefault();
  takeOver();
});

export interface Draft<T> {
  /** Undefined while nothing is typed. */
  readonly value: T | undefined;
  /** Anything that JSON can hold, but never a password or a token. */
  readonly set: (value: T) => void;
  /** When it is saved or cancelled. */
  readonly clear: () => void;
}

/** A component that reads `value` is drawn again when it changes. */
export function draft<T>(id: string): Draft<T> {
  return {
    get value() {
      return drafts.value[id] as T | undefined;
    },
    set: (value) => void (drafts.value = { ...drafts.peek(), [id]: value }),
    clear() {
      drafts.value = Object.fromEntries(Object.entries(drafts.peek()).filter(([each]) => each !== id));
    },
  };
}

export function clearDrafts(): void {
  drafts.value = {};
}
