import type { Ready } from "../../raft/types.ts";
import { PersistQueue } from "./persist-queue.ts";
import type { ReplicaHost } from "./replica-host.ts";

const QUIET_MS = 1_000;

type WriterHost = Pick<
  ReplicaHost,
  "options" | "environment" | "events" | "core" | "machine" | "stopped" | "send" | "fatal"
>;

/** Writes each `Ready` to the log. Once it is durable, sends the messages that depend on it and notifies the core. */
export class LogWriter {
  readonly #replica: WriterHost;
  readonly #onWritten: () => void;
  readonly #persists: PersistQueue;

  /** @param onWritten - called after a write that has given the core more to do */
  constructor(replica: WriterHost, onWritten: () => void) {
    this.#replica = replica;
    this.#onWritten = onWritten;
    this.#persists = new PersistQueue({ now: () => replica.environment.now() });
  }

  /** The duration of the last write if the disk is idle, and otherwise Infinity. */
  get nextWriteMs(): number {
    return this.#persists.nextWriteMs;
  }

  /**
   * Records the commit index once writes pause, since it otherwise waits for the next entries. A copy of the disk then
   * proves that its last entries were committed, so that another log cannot silently overwrite them (adr/0073).
   */
  tick(idleMs: number): void {
    const { core, machine } = this.#replica;
    if (idleMs >= QUIET_MS && machine.members().length > 1) core.step({ type: "recordCommit" });
  }

  write({ number, hardState, entries, messagesAfterPersist }: Ready): void {
    const replica = this.#replica;
    const persisted = replica.events.persisting(entries);
    const whenDurable = (): void => {
      if (replica.stopped) return;
      persisted();
      for (const { to, message } of messagesAfterPersist) replica.send(to, message);
      replica.core.step({ type: "persisted", ready: number });
    };
    if (hardState === undefined && entries.length === 0) {
      this.#persists.nothing(number, whenDurable);
      return;
    }
    const durable = this.#persists.writing(number, whenDurable);
    replica.options.log.append({ hardState, entries }, (error) => {
      if (error !== undefined) replica.fatal(error);
      else durable();
      if (replica.core.hasReady()) this.#onWritten();
    });
  }
}
