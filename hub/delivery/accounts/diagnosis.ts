import type { Diagnosis } from "../../history/internal.ts";
import type { HttpClient } from "../http/http-client.ts";
import { retryAfter } from "../http/retry-after.ts";
import type { Accounts, ActiveAccount } from "./accounts.ts";

const DIAGNOSIS_MS = 15_000;

interface Parts {
  readonly accounts: Accounts;
  readonly http: HttpClient;
  readonly signal: AbortSignal;
}

/** Asks channels whether accounts are set up correctly. */
export class Diagnoses {
  readonly #parts: Parts;
  /** Callers share a running diagnosis, so that many requests cannot use up the channel's rate limit at once. */
  readonly #running = new WeakMap<ActiveAccount, Promise<Diagnosis>>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  of(name: string): Promise<Diagnosis> {
    const account = this.#parts.accounts.require(name);
    return this.#running.getOrInsertComputed(account, () =>
      this.#run(account).finally(() => this.#running.delete(account)),
    );
  }

  async #run(account: ActiveAccount): Promise<Diagnosis> {
    const signal = AbortSignal.any([this.#parts.signal, AbortSignal.timeout(DIAGNOSIS_MS)]);
    try {
      const exchange = account.connector.diagnose?.(account);
      const findings = exchange === undefined ? [] : await this.#parts.http.run(exchange, { account, signal });
      return { findings: findings.map((finding) => ({ ...finding, detail: account.redact(finding.detail) })) };
    } catch (error) {
      const silence = `The channel did not respond within ${DIAGNOSIS_MS / 1000} seconds. Check apiUrl and the network`;
      const detail = signal.aborted ? silence : account.redact(retryAfter(error, account).detail);
      return { findings: [{ step: "token", result: "failed", detail }] };
    }
  }
}
