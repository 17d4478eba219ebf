import { isOlderReleaseRefusal } from "../admission.ts";
import type { TransportLogger } from "../logger.ts";

/** Bounds the reports and their log lines, because the names in them come from other processes. */
const REFUSALS_MAX = 32;

/** Remembers the peers that were refused for running an older release, and logs each of them once (adr/0088). */
export class Refusals {
  readonly #logger: TransportLogger;
  /** The monotonic time at which each refusal last occurred. */
  readonly #times = new Map<string, number>();

  constructor(logger: TransportLogger) {
    this.#logger = logger;
  }

  /** One message for each peer that was refused lately. */
  get messages(): string[] {
    return [...this.#times.keys()];
  }

  /** Takes the reason for any refused handshake, and records it if it is about an older release. */
  report(reason: string): void {
    if (!isOlderReleaseRefusal(reason)) return;
    if (!this.#times.has(reason)) {
      if (this.#times.size >= REFUSALS_MAX) return;
      this.#logger.warn("Refused a member that runs an older release", { event: "peer.too_old", reason });
    }
    this.#times.set(reason, performance.now());
  }

  /** Forgets the peers that were not refused since this monotonic time, because they are gone or upgraded. */
  forgetBefore(timeMs: number): void {
    for (const [reason, at] of this.#times) if (at < timeMs) this.#times.delete(reason);
  }
}
