import type { Access } from "../../machine/access/accesses.ts";
import type { AccessView } from "../../machine/access/table.ts";
import type { Principal } from "../principal.ts";
import type { Authority } from "./authority.ts";
import { isAuthRefusal } from "./denials.ts";

/** An idle request ends at most this long after it loses its permission. */
const PATROL_MS = 500;

/** Keeps checking the permissions of one long-running request. */
export interface Guard {
  /** Must be called before any data is sent. It is cheap while nothing has changed. @throws ConcordError the denial */
  check(): void;
  /** Must be called when the request ends. */
  release(): void;
}

/** Ends watches, sessions and other long-running requests whose permission, user or credential is gone. */
export class Guards {
  readonly #authority: Authority;
  readonly #guards = new Map<Guard, (refusal: Error) => void>();
  #patrol: NodeJS.Timeout | undefined;

  constructor(authority: Authority) {
    this.#authority = authority;
  }

  /**
   * @param onRefused - called at most once, from a timer
   * @throws ConcordError when the request is not allowed now
   */
  add(principal: Principal, accesses: readonly Access[], onRefused: (refusal: Error) => void): Guard {
    const check = checker(this.#authority, principal, accesses);
    check();
    const guard: Guard = { check, release: () => this.#release(guard) };
    this.#guards.set(guard, onRefused);
    this.#patrol ??= setInterval(() => this.#review(), PATROL_MS).unref();
    return guard;
  }

  #release(guard: Guard): void {
    this.#guards.delete(guard);
    if (this.#guards.size > 0) return;
    clearInterval(this.#patrol);
    this.#patrol = undefined;
  }

  #review(): void {
    if (this.#authority.mode === "off") return;
    for (const [guard, onRefused] of this.#guards) {
      try {
        guard.check();
      } catch (error) {
        if (!isAuthRefusal(error)) throw error;
        guard.release();
        onRefused(error);
      }
    }
  }
}

/** A grant is cached until the access table changes or the token expires. A denial is permanent. */
function checker(authority: Authority, principal: Principal, accesses: readonly Access[]): () => void {
  let seen: AccessView | undefined;
  let writes = 0;
  let expiresMs = 0;
  let refusal: Error | undefined;
  return () => {
    if (refusal !== undefined) throw refusal;
    const { access } = authority;
    if (access === seen && access.writes === writes && (expiresMs === 0 || Date.now() < expiresMs)) return;
    try {
      const { actor } = authority.recheck(principal, accesses);
      expiresMs = authority.credentials.expiryOf(actor, principal, access);
    } catch (error) {
      if (isAuthRefusal(error)) refusal = error;
      throw error;
    }
    seen = access;
    writes = access.writes;
  };
}
