import { readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { MEMORY_BYTES } from "./memory.ts";
import { ANONYMOUS, type Hold, Pool } from "./pool.ts";

const KIB = 1024;
/** The memory that is set aside for each kind, including the buffers that a client can fill. */
export const CONNECTION_BYTES = { follower: 16 * KIB, http: 64 * KIB, call: 96 * KIB } as const;
/** The memory that connections must leave to the rest of the hub. */
export const KEPT_MEMORY_BYTES = 192 * KIB * KIB;
/** The file descriptors that they must leave for the store, the history's files and calls to channels. */
export const KEPT_DESCRIPTORS = 256;

interface Ends {
  readonly localPort?: number | undefined;
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
}

/** TLS and gRPC wrap the accepted socket, so it is found by its addresses. */
const keyOf = ({ localPort, remoteAddress, remotePort }: Ends): string => `${localPort} ${remoteAddress} ${remotePort}`;

/** Divides memory and file descriptors among connections. Each belongs to the caller who used it last. */
export class Connections {
  /** Further requests on a connection hold a part of it too. */
  readonly pool: Pool;
  readonly #leastBytes: number;
  readonly #holds = new Map<string, Hold>();

  constructor(capacity = Math.max(MEMORY_BYTES - KEPT_MEMORY_BYTES, MEMORY_BYTES / 4)) {
    const descriptors = descriptorsMax();
    this.pool = new Pool(capacity, "connections");
    this.#leastBytes = Math.ceil(capacity / Math.max(descriptors - KEPT_DESCRIPTORS, descriptors / 2));
  }

  accept(socket: Socket): void {
    const key = keyOf(socket);
    const evict = (): void => void socket.destroy();
    socket.on("close", () => {
      const hold = this.#holds.get(key);
      // A new connection can have the same addresses by now.
      if (hold?.evict !== evict) return;
      this.pool.release(hold);
      this.#holds.delete(key);
    });
    const former = this.#holds.get(key);
    if (former !== undefined) this.pool.release(former);
    this.#take(key, { caller: ANONYMOUS, amount: 0, evict }, CONNECTION_BYTES.http);
  }

  assign(ends: Ends, caller: string, bytes: number = CONNECTION_BYTES.http): void {
    const key = keyOf(ends);
    const hold = this.#holds.get(key);
    if (hold === undefined || (hold.caller === caller && hold.amount === Math.max(bytes, this.#leastBytes))) return;
    this.pool.release(hold);
    this.#take(key, { caller, amount: 0, evict: hold.evict }, bytes);
  }

  #take(key: string, hold: Hold, bytes: number): void {
    this.#holds.set(key, hold);
    // If no caller holds enough to be evicted, as when each has one connection, close the new one.
    if (!this.pool.take(hold, Math.max(bytes, this.#leastBytes))) (hold.evict as () => void)();
  }
}

function descriptorsMax(): number {
  try {
    return Number(/^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "latin1"))?.[1] ?? Infinity);
  } catch {
    return Infinity;
  }
}
