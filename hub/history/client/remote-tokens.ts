import { fromBase64 } from "../../../common/base64.ts";
import { ignore } from "../../../common/concurrency.ts";
import { ConcordError, invalidArgument } from "../../../common/errors.ts";

/** A token, or the result of `createToken`. */
export type IssuedToken = string | { readonly token: string; readonly expiresAt?: string | undefined };

/** Returns a token. It is called again when the hub rejects the token, and shortly before the token expires. */
export type TokenFunction = () => IssuedToken | Promise<IssuedToken>;

/** Supplies the token of a connection. */
export interface Tokens {
  token(): string | undefined | Promise<string | undefined>;
  /** Reports that the hub has rejected this token, so that `token` tries to get another. */
  rejected(token: string | undefined): void;
}

/** A token is renewed this long before it expires, or after half of its life if that is later. */
const RENEWAL_MS = 60_000;

/** Returns a token that a header can carry. The error never quotes the value. */
export function checkedToken(what: string, given: unknown): string {
  const token = typeof given === "string" ? given.trim() : "";
  if (/^[!-~]+$/.test(token)) return token;
  throw invalidArgument(`${what} is not a token, expected a non-empty string without spaces`);
}

/** Caches and renews the token that a token function returns. Concurrent calls share one renewal. */
export class RenewedTokens implements Tokens {
  readonly #issue: TokenFunction;
  readonly #timeoutMs: number;
  #token: string | undefined;
  #renewAtMs = 0;
  #expiresAtMs = 0;
  #renewal: Promise<string> | undefined;

  constructor(issue: TokenFunction, timeoutMs: number) {
    this.#issue = issue;
    this.#timeoutMs = timeoutMs;
  }

  token(): string | Promise<string> {
    const now = Date.now();
    if (this.#token === undefined || now >= this.#expiresAtMs) return this.#renewed();
    if (now >= this.#renewAtMs) {
      // The token still works, so no call waits for the next one. A failed renewal is repeated at half the time left.
      this.#renewAtMs = (now + this.#expiresAtMs) / 2;
      this.#renewed().catch(ignore);
    }
    return this.#token;
  }

  rejected(token: string | undefined): void {
    if (token === this.#token) this.#token = undefined;
  }

  #renewed(): Promise<string> {
    return (this.#renewal ??= this.#renew().finally(() => (this.#renewal = undefined)));
  }

  async #renew(): Promise<string> {
    const issued = await this.#call();
    const fields = (typeof issued === "string" ? { token: issued } : Object(issued)) as Exclude<IssuedToken, string>;
    const token = checkedToken("The result of the token function", fields.token);
    const expiresAtMs = Date.parse(fields.expiresAt ?? "") || expiryOf(token);
    const leftMs = expiresAtMs - Date.now();
    // If a new token seems to have expired already, the local clock is wrong. Use it until the hub rejects it.
    this.#expiresAtMs = leftMs > 0 ? expiresAtMs : Infinity;
    this.#renewAtMs = leftMs > 0 ? expiresAtMs - Math.min(RENEWAL_MS, leftMs / 2) : Infinity;
    return (this.#token = token);
  }

  /** Calls the token function. Its failures count as retryable, because it usually needs the network too. */
  async #call(): Promise<IssuedToken> {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise<never>((_, reject) => {
      timer = setTimeout(() => reject(new Error("It did not return in time")), this.#timeoutMs);
    });
    try {
      return await Promise.race([this.#issue(), late]);
    } catch (cause) {
      if (ConcordError.is(cause) && !cause.retryable) throw cause;
      const reason = cause instanceof Error ? cause.message : String(cause);
      throw new ConcordError("CONCORD_UNREACHABLE", `The token function failed: ${reason}`, { cause });
    } finally {
      clearTimeout(timer);
    }
  }
}

/** Returns when a JWT expires, or NaN for another token. */
function expiryOf(token: string): number {
  try {
    const claims = new TextDecoder().decode(fromBase64(token.split(".")[1] ?? ""));
    return 1000 * (JSON.parse(claims) as { exp: number }).exp;
  } catch {
    return NaN;
  }
}
