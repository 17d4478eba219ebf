import type { Diagnosis } from "../../history/internal.ts";
import { type Context, retryAfter } from "../context.ts";
import type { ActiveAccount } from "./accounts.ts";

const DIAGNOSIS_MS = 15_000;

/** Asks channels whether accounts are set up correctly. */
export class Diagnoses {
  readonly #context: Context;
  /** Callers share a running diagnosis, so that many requests cannot use up the channel's rate limit at once. */
  readonly #running = new WeakMap<ActiveAccount, Promise<Diagnosis>>();

  constructor(context: Context) {
    this.#context = context;
  }

  of(name: string): Promise<Diagnosis> {
    const account = this.#context.accounts.require(name);
    const diagnosis = this.#running.get(account) ?? this.#run(account).finally(() => this.#running.delete(account));
    this.#running.set(account, diagnosis);
    return diagnosis;
  }

  async #run(account: ActiveAccount): Promise<Diagnosis> {
    const signal = AbortSignal.any([this.#context.signal, AbortSignal.timeout(DIAGNOSIS_MS)]);
    try {
      const exchange = account.connector.diagnose?.(account);
      const findings = exchange === undefined ? [] : await this.#context.http.run(exchange, { account, signal });
      return { findings: findings.map((finding) => ({ ...finding, detail: account.redact(finding.detail) })) };
    } catch (error) {
      const silence = `The channel did not respond within ${DIAGNOSIS_MS / 1000} seconds. Check apiUrl and the network`;
      const detail = signal.aborted ? silence : account.redact(retryAfter(error, account).detail);
      return { findings: [{ step: "token", result: "failed", detail }] };
    }
  }
}
