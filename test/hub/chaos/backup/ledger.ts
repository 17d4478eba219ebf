import type { Message } from "../../../../hub/history/model/schema.ts";
import type { Findings } from "../findings.ts";

// Checks the rules of backups and restores against what clients, the channel and the endpoint saw. It does no I/O.

/** A message of the load. Its text occurs nowhere else. */
export interface Entry {
  readonly person: string;
  readonly text: string;
  readonly isOutgoing: boolean;
  confirmedMs?: number;
  /** A restore may have lost it, because it was not confirmed before the backup began. */
  mayBeLost?: boolean;
  /** It can have survived a restore in a file, while its event was only in the lost journal. */
  mayLackEvent?: boolean;
  isErased?: boolean;
}

/** Remembers what each id and number has meant, in all lives of the history. */
export class RestoreLedger {
  readonly entries = new Map<string, Entry>();
  readonly #findings: Findings;
  readonly #meanings = new Map<string, string>();

  constructor(findings: Findings) {
    this.#findings = findings;
  }

  /** Rule 7: an id or a number has one meaning, whoever sees it. */
  means(kind: string, id: string, meaning: string): void {
    const name = `${kind} ${id}`;
    const earlier = this.#meanings.get(name);
    if (earlier === undefined) this.#findings.count(`7 values of ${kind}, each with one meaning`);
    this.#findings.require((earlier ?? meaning) === meaning, 7, `${name} meant "${earlier}" and "${meaning}"`);
    this.#meanings.set(name, meaning);
  }

  saw({ person, id, position, changed, status, text }: Message): void {
    this.means("message id", `${id} of ${person}`, String(text));
    this.means("position", `${position} of ${person}`, String(text));
    this.means("changed", `${changed} of ${person}`, `${text} is ${status}`);
  }

  /** Records that everything which a person has now is erased. None of their requests may be running. */
  erased(person: string): void {
    for (const entry of this.entries.values()) if (entry.person === person) entry.isErased = true;
  }

  /** Records that the history has gone back to a backup. A request that is still running will be repeated. */
  restored(backupStartedMs: number): void {
    for (const entry of this.entries.values()) {
      if ((entry.confirmedMs ?? Infinity) < backupStartedMs) continue;
      entry.mayLackEvent = true;
      entry.mayBeLost = entry.confirmedMs !== undefined;
    }
  }

  /** Rules 6 and 9: the histories have what they must have, once, and nothing that was erased. */
  checkHistories(messages: readonly Message[]): void {
    const byText = Map.groupBy(messages, ({ text }) => text);
    for (const message of messages) this.saw(message);
    for (const entry of this.entries.values()) {
      const { length } = byText.get(entry.text) ?? [];
      const name = `${entry.text} of ${entry.person}`;
      if (entry.isErased === true) {
        this.#findings.require(length === 0, 9, `${name} was erased, but is in the history`);
        this.#findings.count("9 checks that an erased message is absent");
      } else if (length > 0 || entry.mayBeLost !== true) {
        this.#findings.require(length === 1, 6, `${name} is in the history ${length} times`);
        this.#findings.count("6 checks that a message is there once");
        // What has survived one restore must survive the next.
        entry.mayBeLost = false;
      }
    }
  }

  /** Rule 8: no message still waits, and each one that counts as sent has reached the channel. */
  checkDelivery(messages: readonly Message[], atChannel: ReadonlySet<unknown>): void {
    for (const { person, text, status } of messages) {
      if (this.entries.get(String(text))?.isOutgoing !== true) continue;
      const isSent = status === "sent" && atChannel.has(text);
      this.#findings.require(isSent, 8, `${text} of ${person} is ${status}, and was not sent`);
      this.#findings.count("8 accepted messages that reached the channel");
    }
  }
}
