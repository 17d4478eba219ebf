/** Small reservations may exceed the capacity by this share of it, so that one busy client cannot block the others. */
const HEADROOM_SHARE = 1 / 2;
/** The largest reservation that may use the headroom, as a share of the capacity. */
const SMALL_SHARE = 1 / 16;

interface Waiter {
  readonly reservation: Reservation;
  readonly bytes: number;
  readonly resolve: () => void;
}

/** One request's part of a pool. Only the pool changes `bytes`. */
export interface Reservation {
  /** Requests with the same client take turns with those of other clients. */
  readonly client: object;
  bytes: number;
}

/**
 * A number of bytes that requests share. A request that does not fit waits, and clients are served in turn. A request
 * that is larger than the pool runs alone. Waiting requests hold nothing, so they cannot deadlock.
 */
export class Pool<R extends Reservation = Reservation> {
  readonly capacity: number;
  readonly #reservations = new Set<R>();
  readonly #countsByClient = new Map<object, number>();
  /** Clients in round-robin order. No queue is empty. */
  readonly #queues = new Map<object, Map<R, Waiter>>();
  #used = 0;

  constructor(capacity: number) {
    this.capacity = capacity;
  }

  get used(): number {
    return this.#used;
  }

  get reservations(): ReadonlySet<R> {
    return this.#reservations;
  }

  get waitingClients(): readonly object[] {
    return [...this.#queues.keys()];
  }

  /** Grows a reservation to `bytes` if that needs no wait. */
  tryReserve(reservation: R, bytes: number): boolean {
    if (bytes <= reservation.bytes) return true;
    const isFree = this.#queues.size === 0 && this.#fits(reservation, bytes);
    if (!isFree && reservation.bytes < this.capacity && !this.#fitsHeadroom(reservation, bytes)) return false;
    this.#set(reservation, bytes);
    return true;
  }

  /** Releases what the reservation holds, and resolves when it holds `bytes` or was released again. */
  reserve(reservation: R, bytes: number): Promise<void> {
    this.#dequeue(reservation)?.resolve();
    this.#set(reservation, 0);
    return new Promise((resolve) => {
      const queue = this.#queues.getOrInsertComputed(reservation.client, () => new Map());
      queue.set(reservation, { reservation, bytes, resolve });
      this.#admit();
    });
  }

  /** Sets a reservation to what its request really uses, even if that exceeds the capacity. */
  resize(reservation: R, bytes: number): void {
    this.#set(reservation, bytes);
    this.#admit();
  }

  release(reservation: R): void {
    this.#dequeue(reservation)?.resolve();
    this.resize(reservation, 0);
  }

  /** The first request that does not fit keeps its turn, so that smaller ones cannot starve it. */
  #admit(): void {
    let isBlocked = false;
    // A client that is served moves to the end of the map, where this loop visits it again.
    for (const [client, queue] of this.#queues) {
      const [reservation, { bytes, resolve }] = queue.entries().next().value as [R, Waiter];
      if ((isBlocked || !this.#fits(reservation, bytes)) && !this.#fitsHeadroom(reservation, bytes)) {
        isBlocked = true;
        continue;
      }
      this.#dequeue(reservation);
      if (this.#queues.delete(client)) this.#queues.set(client, queue);
      this.#set(reservation, bytes);
      resolve();
    }
  }

  #fits(reservation: R, bytes: number): boolean {
    return this.#usedWith(reservation, bytes) <= this.capacity;
  }

  #fitsHeadroom(reservation: R, bytes: number): boolean {
    const others = (this.#countsByClient.get(reservation.client) ?? 0) - Number(reservation.bytes > 0);
    if (others > 0 || bytes > this.capacity * SMALL_SHARE) return false;
    return this.#usedWith(reservation, bytes) <= this.capacity * (1 + HEADROOM_SHARE);
  }

  #usedWith(reservation: R, bytes: number): number {
    return this.#used - Math.min(reservation.bytes, this.capacity) + Math.min(bytes, this.capacity);
  }

  #set(reservation: R, bytes: number): void {
    const { client } = reservation;
    const change = Number(bytes > 0) - Number(reservation.bytes > 0);
    this.#used = this.#usedWith(reservation, bytes);
    reservation.bytes = bytes;
    if (change === 0) return;
    if (change > 0) this.#reservations.add(reservation);
    else this.#reservations.delete(reservation);
    const count = (this.#countsByClient.get(client) ?? 0) + change;
    if (count === 0) this.#countsByClient.delete(client);
    else this.#countsByClient.set(client, count);
  }

  #dequeue(reservation: R): Waiter | undefined {
    const queue = this.#queues.get(reservation.client);
    const waiter = queue?.get(reservation);
    queue?.delete(reservation);
    if (queue?.size === 0) this.#queues.delete(reservation.client);
    return waiter;
  }
}
