import { ConcordError, type ErrorCode } from "../../../common/errors.ts";
import { inBackground, pause } from "../../../common/timers.ts";
import { PROBE_KEY } from "../../contract/reserved-keys.ts";
import { RETRY_ANYWHERE, RETRY_ELSEWHERE } from "./attempts.ts";
import { errorOf, type MemberConnection } from "./member-connection.ts";

/** The link that a `Failover` moves between members. */
export interface FailoverLink {
  readonly endpoints: readonly string[];
  /** Aborts when the link closes. */
  readonly closed: AbortSignal;
  open(url: string, signal: AbortSignal): Promise<MemberConnection>;
  current(): MemberConnection | undefined;
  /** Closes `from` and continues with `to`, unless that belongs to another cluster. */
  move(from: MemberConnection, to: MemberConnection): void;
}

/** A request's check interval is the time without a response after which its member is checked. */
const INTERVAL_MS_MIN = 100;
const INTERVAL_MS_MAX = 3_000;
const CHECKS_PER_TIMEOUT = 5;
/**
 * The current member's advantage over the others, as a fraction of the interval. Its probe starts this much earlier
 * than theirs, and may finish this much later.
 */
const MARGIN = 1 / 4;
/** The number of intervals that a new connection to the current member may take to pass its probe. */
const REVISIT_INTERVALS = 2;
/** Requests with the same timeout that begin within this time share one timer. */
const SHARED_MS = 5;

/** Each of its `holders` disposes it once. */
interface Guard extends Disposable {
  readonly timeoutMs: number;
  readonly begunAt: number;
  holders: number;
}

interface Check {
  readonly connection: MemberConnection;
  readonly intervalMs: number;
  readonly hasMoved: Promise<boolean>;
}

/**
 * Moves a client away from a member that hangs or has lost its quorum, or from a connection that has died
 * (adr/0068), while requests still have time. Only probes are sent to several members, so a request that is merely slow
 * is neither interrupted nor repeated.
 */
export class Failover {
  readonly #link: FailoverLink;
  #servedAt = -Infinity;
  #check: Check | undefined;
  #lastGuard: Guard | undefined;

  constructor(link: FailoverLink) {
    this.#link = link;
  }

  /** Records that the current member has completed a request that needs a quorum. */
  served(now = performance.now()): void {
    this.#servedAt = now;
  }

  /**
   * Checks the current member whenever it has been quiet for a share of the timeout, until the result is disposed.
   * Dispose it only once.
   */
  guard(timeoutMs: number, now = performance.now()): Disposable {
    const last = this.#lastGuard;
    if (last?.timeoutMs !== timeoutMs || last.holders === 0 || now - last.begunAt > SHARED_MS)
      return (this.#lastGuard = this.#startGuard(timeoutMs, now));
    last.holders += 1;
    return last;
  }

  #startGuard(timeoutMs: number, begunAt: number): Guard {
    let intervalMs = Math.ceil(Math.max(INTERVAL_MS_MIN, Math.min(timeoutMs / CHECKS_PER_TIMEOUT, INTERVAL_MS_MAX)));
    let timer: ReturnType<typeof setTimeout> | undefined;
    const wait = (ms: number): void => inBackground((timer = setTimeout(onDue, ms)));
    const onDue = (): void => {
      const leftMs = this.#servedAt + intervalMs - performance.now();
      if (leftMs > 0) {
        wait(Math.ceil(leftMs));
        return;
      }
      void this.#checkCurrent(intervalMs).then((hasMoved) => {
        // The request itself may be stalling the member, so give the next member more time to finish it.
        if (hasMoved && Number.isFinite(timeoutMs)) intervalMs *= 2;
        if (timer !== undefined && !this.#link.closed.aborted) wait(intervalMs);
      });
    };
    wait(intervalMs);
    return {
      timeoutMs,
      begunAt,
      holders: 1,
      [Symbol.dispose](this: Guard) {
        this.holders -= 1;
        if (this.holders > 0) return;
        clearTimeout(timer);
        timer = undefined;
      },
    };
  }

  /** Requests share a check, unless it would take too long for one of them. */
  #checkCurrent(intervalMs: number): Promise<boolean> {
    const connection = this.#link.current();
    if (connection === undefined) return Promise.resolve(false);
    if (this.#check?.connection === connection && this.#check.intervalMs <= 2 * intervalMs) return this.#check.hasMoved;
    const hasMoved = this.#compare(connection, intervalMs).finally(() => {
      if (this.#check?.hasMoved === hasMoved) this.#check = undefined;
    });
    this.#check = { connection, intervalMs, hasMoved };
    return hasMoved;
  }

  /** Probes the current member and, if it is late, the others. Returns whether the link has a new connection. */
  async #compare(current: MemberConnection, intervalMs: number): Promise<boolean> {
    // Each connection has its own signal, because Node.js warns of more than ten listeners.
    const own = new AbortController();
    const others = this.#link.endpoints
      .filter((url) => url !== current.url)
      .map((url) => ({ url, over: new AbortController() }));
    const endOthers = (): void => others.forEach(({ over }) => over.abort());
    const end = (): void => {
      own.abort();
      endOthers();
    };
    const { signal } = own;
    const marginMs = MARGIN * intervalMs;
    const stayIf = (serves: boolean): void => {
      if (serves) this.served();
      if (serves || !current.open) end();
    };
    const probedAt = Date.now();
    void probe(current, signal).then(stayIf);
    if (!(await pause(marginMs, signal, { background: true }))) return false;

    let hasMoved = false;
    const begunAt = performance.now();
    const moveTo = (connection: MemberConnection): void => {
      if (this.#link.current() === current) this.#link.move(current, connection);
      hasMoved = this.#link.current() === connection;
      if (hasMoved) end();
    };

    // The first probe may be queued behind a large request or response. One on a new connection is not.
    let isReachable = false;
    const revisit = this.#visit(current.url, signal, async (fresh) => {
      isReachable = true;
      const handshakeMs = performance.now() - begunAt;
      const serves = await probe(fresh, signal);
      if (serves && current.isSilentSince(probedAt)) {
        endOthers();
        const hasWaited = await pause(marginMs + handshakeMs, signal, { background: true });
        if (hasWaited && fresh.open && current.isSilentSince(probedAt)) moveTo(fresh);
      }
      stayIf(serves);
    }).then((code) => stayIf(code === "CONCORD_TOO_MANY_REQUESTS"));

    const challenge = async (other: MemberConnection, wanted: AbortSignal): Promise<void> => {
      // A slow handshake shows that the network or this process is slow, which also delays the current member's probe.
      const handshakeMs = performance.now() - begunAt;
      const late = pause(intervalMs + handshakeMs, wanted, { background: true }).then(() => false);
      const serves = await Promise.race([probe(other, wanted), late]);
      if (!(await pause(marginMs + handshakeMs, wanted, { background: true }))) return;
      // During an election no member serves, but one that responds is still better than one that hangs.
      if (other.open && (serves || !isReachable)) moveTo(other);
    };
    const failures = await Promise.all(others.map(({ url, over }) => this.#visit(url, over.signal, challenge)));
    // If another member may serve soon, the next check matters more than this member's second probe.
    if (others.every(({ over }, at) => over.signal.aborted || failures[at] !== undefined))
      await Promise.race([revisit, pause(REVISIT_INTERVALS * intervalMs, signal, { background: true })]);
    end();
    return hasMoved;
  }

  /** Lends `use` a new connection, and closes it unless the link has moved to it. Returns the code of a failure. */
  async #visit(
    url: string,
    signal: AbortSignal,
    use: (connection: MemberConnection, signal: AbortSignal) => Promise<void>,
  ): Promise<ErrorCode | undefined> {
    let connection: MemberConnection | undefined;
    try {
      await use((connection = await this.#link.open(url, signal)), signal);
      return undefined;
    } catch (error) {
      return ConcordError.is(error) ? error.code : "CONCORD_UNREACHABLE";
    } finally {
      if (connection !== this.#link.current()) connection?.close(new ConcordError("CONCORD_CANCELLED"));
    }
  }
}

/**
 * Returns whether the member serves requests. The probe is the cheapest request that needs a quorum: it writes nothing,
 * every user may send it, and every release supports it.
 */
const probe = async (connection: MemberConnection, signal: AbortSignal): Promise<boolean> =>
  (await outageOf(connection, signal)) === undefined;

/** Sends a probe, and returns why the member does not serve requests, or undefined if it does. */
export function outageOf(connection: MemberConnection, signal?: AbortSignal): Promise<ConcordError | undefined> {
  const silence = (): ConcordError => new ConcordError("CONCORD_UNREACHABLE", `${connection.url} does not respond`);
  if (signal?.aborted === true) return Promise.resolve(silence());
  return new Promise((resolve) => {
    const { id, outcome } = connection.request({ type: "writeRevision", key: PROBE_KEY }, () => ({}));
    const cancel = (): void => {
      connection.cancel(id);
      resolve(silence());
    };
    signal?.addEventListener("abort", cancel, { once: true });
    void outcome
      .catch(() => undefined)
      .then((response) => {
        signal?.removeEventListener("abort", cancel);
        if (response === undefined) resolve(silence());
        else resolve(response.type !== "answer" && isOutage(response.code) ? errorOf(response) : undefined);
      });
  });
}

/** A member that rejects a probe for its user's rate or credentials does not hang, and another would do the same. */
function isOutage(code: ErrorCode): boolean {
  return code !== "CONCORD_TOO_MANY_REQUESTS" && (RETRY_ANYWHERE.has(code) || RETRY_ELSEWHERE.has(code));
}
