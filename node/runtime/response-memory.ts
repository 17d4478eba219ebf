import { ConcordError } from "../../common/errors.ts";
import { RESPONSE_POOL_BYTES } from "../contract/load-limits.ts";
import type { Operation } from "../contract/operations.ts";
import type { Command, ReadOperation } from "../machine/commands.ts";
import type { Machine, ReadResult } from "../machine/machine.ts";
import { ReplyMeter, ROW_BYTES } from "../machine/reply-meter.ts";
import type { ByteArena } from "../machine/tables/byte-arena.ts";
import { needsEstimate, type WriteCost } from "../machine/write-cost.ts";
import { after, type Eventually } from "./eventually.ts";
import { FIRST_UNITS, type ReadScheduler } from "./read-scheduler.ts";

/** The memory that a member grants one request of a network client for its response. */
export interface ResponseMemory {
  /** The size of the largest response. */
  readonly bytesMax: number;
  /** Whether the client has disconnected. */
  readonly isClosed: boolean;
  /** Grows the reservation to `bytes` if that needs no wait. */
  tryReserve(bytes: number): boolean;
  /**
   * Releases the reservation, and waits for one of `bytes`.
   *
   * @throws ConcordError `CONCORD_CANCELLED`
   */
  reserve(bytes: number): Promise<void>;
  /** Reports the size of the finished response, which stays reserved until it is sent. */
  settle(bytes: number): void;
  /** Reports that a write has been applied, so that what it reserved now waits only for the client. */
  applied(): void;
  /** Runs `prepare` after that of the client's earlier writes, so that writes are proposed in arrival order. */
  inOrder(prepare: () => Promise<void> | undefined): Promise<void> | undefined;
}

interface MemoryOptions {
  readonly signal?: AbortSignal | undefined;
  /** Absent for a program that embeds the store, whose responses are its own memory. */
  readonly memory?: ResponseMemory | undefined;
}

interface Host {
  readonly machine: Machine;
  readonly scheduler: ReadScheduler;
}

/** An interrupted read does not know its final size, so it requests this multiple of its size so far. */
const GROWTH = 4;
/** The rows of a write are built by every member while later writes wait, so fewer such writes run at a time. */
const WRITE_WEIGHT = 4;
/** A list of this length takes about a millisecond, and need not wait. */
const SHORT_LIST_ITEMS = 500;

/** Result of an attempt that was denied memory. The attempt must be repeated once `bytes` are reserved. */
export class MemoryDenied {
  readonly bytes: number;

  constructor(meter: ReplyMeter, isFinished: boolean) {
    this.bytes = isFinished ? meter.bytes : GROWTH * meter.bytes;
  }
}

/**
 * Repeats `attempt` until its rows fit the memory that it is granted. A read holds nothing while it waits. It begins
 * again on a newer state, which is as consistent as the first one.
 */
export function withMemory<T>(
  memory: ResponseMemory | undefined,
  attempt: (meter: ReplyMeter) => Eventually<T | MemoryDenied>,
): Eventually<T> {
  const meter = new ReplyMeter(memory && ((bytes) => bytes <= memory.bytesMax && memory.tryReserve(bytes)));
  return after(attempt(meter), (result) => {
    if (!(result instanceof MemoryDenied)) {
      memory?.settle(meter.bytes);
      return result;
    }
    if (memory !== undefined && meter.bytes > memory.bytesMax) throw responseTooLarge(memory.bytesMax);
    return after(memory?.reserve(result.bytes), () => withMemory(memory, attempt));
  });
}

/**
 * Reads in slices.
 *
 * @throws ConcordError `CONCORD_REQUEST_TOO_LARGE`, `CONCORD_CANCELLED`
 */
export function readWithinMemory(
  host: Host,
  operation: ReadOperation,
  options: MemoryOptions & { readonly valueBytesMax?: number | undefined; readonly arena?: ByteArena | undefined },
): Eventually<ReadResult> {
  const { memory, valueBytesMax = Infinity } = options;
  return withMemory(memory, (meter) => {
    const { machine, scheduler } = host;
    const task = machine.read(operation, valueBytesMax, meter, options.arena);
    return finish(scheduler, task, options, (result) => {
      if (memory !== undefined && operation.type === "txn" && meter.bytes > machine.costs.replyBytesMax)
        throw responseTooLarge(machine.costs.replyBytesMax);
      return meter.isIncomplete ? new MemoryDenied(meter, result !== undefined) : result;
    });
  });
}

/**
 * Rejects a write that would return too much, and reserves memory for its rows. Returns undefined if it can be
 * proposed at once.
 *
 * @throws ConcordError `CONCORD_REQUEST_TOO_LARGE`, `CONCORD_CANCELLED`
 */
export function admitWrite(host: Host, command: Command, options: MemoryOptions): Promise<void> | undefined {
  const { memory } = options;
  return memory?.inOrder(() => {
    const { machine, scheduler } = host;
    if (command.type === "leaseTimeToLive" && command.keys)
      return reserveForWrite(memory, machine.costs.ofLeaseKeys(command.id));
    if (!isOperation(command) || !needsEstimate(command)) return undefined;
    const reserve = (cost: WriteCost): Promise<void> | undefined => {
      const bytesMax = Math.min(machine.costs.replyBytesMax, memory.bytesMax);
      if (cost.replyBytes > bytesMax) throw responseTooLarge(bytesMax);
      return reserveForWrite(memory, cost);
    };
    const cost = finish(scheduler, machine.costs.estimate(command), options, (result) => result);
    return cost instanceof Promise ? cost.then(reserve) : reserve(cost);
  });
}

function reserveForWrite(memory: ResponseMemory, { visits, replyBytes }: WriteCost): Promise<void> | undefined {
  // Scanned keys take no memory in the response. They count only so that long scans run one at a time.
  const bytes = Math.max(WRITE_WEIGHT * replyBytes, Math.min(WRITE_WEIGHT * ROW_BYTES * visits, RESPONSE_POOL_BYTES));
  return memory.tryReserve(bytes) ? undefined : memory.reserve(bytes);
}

/** Waits for memory and a time slice before a list of `count` small items is built in one step. */
export async function admitList(count: number, { memory }: MemoryOptions = {}): Promise<void> {
  if (count <= SHORT_LIST_ITEMS) return;
  await memory?.reserve(ROW_BYTES * count);
  memory?.settle(ROW_BYTES * count);
}

/** Advances a task until `check` returns something, and closes it. Most tasks need no promise. */
function finish<T, R>(
  scheduler: ReadScheduler,
  task: { advance(units: number): T | undefined; close(): void },
  { signal, memory }: MemoryOptions,
  check: (result: T | undefined) => R | undefined,
): Eventually<R> {
  let isWaiting = false;
  try {
    const result = check(task.advance(FIRST_UNITS));
    if (result !== undefined) return result;
    isWaiting = true;
  } finally {
    if (!isWaiting) task.close();
  }
  const advance = (units: number): R | undefined => {
    if (signal?.aborted === true || memory?.isClosed === true) throw new ConcordError("CONCORD_CANCELLED");
    return check(task.advance(units));
  };
  return scheduler.finish(advance).finally(() => task.close());
}

function isOperation(command: Command): command is Command & Operation {
  return command.type === "txn" || command.type === "put" || command.type === "delete";
}

function responseTooLarge(bytesMax: number): ConcordError {
  const message = `The response would exceed ${bytesMax} bytes; read fewer keys at a time`;
  return new ConcordError("CONCORD_REQUEST_TOO_LARGE", message, { details: { isExplained: true } });
}
