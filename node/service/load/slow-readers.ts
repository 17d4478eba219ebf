import type { Pool, Reservation } from "./pool.ts";

/** When no more responses can be set aside, a client must read `STALL_BYTES` of its responses in this time. */
export const STALL_MS = 5_000;
const STALL_BYTES = 256 * 1024;
/** Time is counted in checks, so that a pause of the process counts only once. */
const CHECK_MS = 250;

/** A client's connection. */
export interface Client {
  /** Bytes that the client has accepted so far. */
  sentBytes(): number;
  disconnect(): void;
}

export interface ResponseReservation extends Reservation {
  readonly client: Client;
  /** The response exists, and waits only for its client. A check marks it as slow, and the next one sets it aside. */
  state: "building" | "sending" | "slow";
}

interface Progress {
  readonly sentBytes: number;
  readonly stalledMs: number;
}

/**
 * Keeps slow readers from blocking the response pool. While requests wait for the pool, responses that are still being
 * sent are set aside: they leave the pool and count against a separate limit. Clients that have stopped reading are
 * disconnected only when that limit is reached.
 */
export class SlowReaders {
  readonly #pool: Pool<ResponseReservation>;
  readonly #capacityNow: () => number;
  /** The size of each response that is set aside, oldest first. */
  readonly #aside = new Map<ResponseReservation, number>();
  #used = 0;
  #progress = new Map<Client, Progress>();
  #timer: NodeJS.Timeout | undefined;

  constructor(pool: Pool<ResponseReservation>, capacityNow: () => number) {
    this.#pool = pool;
    this.#capacityNow = capacityNow;
  }

  get used(): number {
    return this.#used;
  }

  /** Returns the size of a response, whether it is in the pool or set aside. */
  bytesOf(response: ResponseReservation): number {
    return this.#aside.get(response) ?? response.bytes;
  }

  /** Checks the readers for as long as a request waits for the pool. */
  watch(): void {
    this.#timer ??= setInterval(() => this.#check(), CHECK_MS).unref();
  }

  /** Stops counting a response that was set aside, because it has ended or uses the pool again. */
  release(response: ResponseReservation): void {
    this.#used -= this.#aside.get(response) ?? 0;
    this.#aside.delete(response);
  }

  #check(): void {
    if (this.#pool.waitingClients.length === 0) {
      clearInterval(this.#timer);
      this.#timer = undefined;
      this.#progress.clear();
      return;
    }
    const capacity = this.#capacityNow();
    const remaining: ResponseReservation[] = [];
    for (const response of [...this.#pool.reservations]) {
      if (response.state === "building") continue;
      if (response.state === "slow" && this.#used + response.bytes <= capacity) this.#setAside(response);
      else remaining.push(response);
      response.state = "slow";
    }
    this.#measure([...this.#aside.keys(), ...remaining]);
    this.#makeRoom(remaining, capacity);
  }

  #setAside(response: ResponseReservation): void {
    this.#aside.set(response, response.bytes);
    this.#used += response.bytes;
    this.#pool.release(response);
  }

  #measure(responses: readonly ResponseReservation[]): void {
    const before = this.#progress;
    this.#progress = new Map();
    for (const { client } of responses) {
      const last = before.get(client);
      const sentBytes = client.sentBytes();
      const isStalled = last !== undefined && sentBytes - last.sentBytes < STALL_BYTES;
      this.#progress.set(
        client,
        isStalled ? { ...last, stalledMs: last.stalledMs + CHECK_MS } : { sentBytes, stalledMs: 0 },
      );
    }
  }

  /** Disconnects stalled clients, oldest first, until the stalled responses in the pool can be set aside. */
  #makeRoom(inPool: readonly ResponseReservation[], capacity: number): void {
    const waiting = this.#pool.waitingClients;
    const isInTheWay = ({ client }: ResponseReservation): boolean =>
      (this.#progress.get(client)?.stalledMs ?? 0) >= STALL_MS && waiting.some((other) => other !== client);
    const blocking = inPool.filter(isInTheWay);
    if (blocking.length === 0) return;
    let excess = blocking.reduce((sum, { bytes }) => sum + bytes, this.#used - capacity);
    for (const response of [...[...this.#aside.keys()].filter(isInTheWay), ...blocking]) {
      if (excess <= 0) return;
      excess -= this.bytesOf(response);
      response.client.disconnect();
    }
  }
}
