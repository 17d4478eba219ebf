import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

const CHECK_MS = 25;
/** No process takes memory faster than this, so one that is far from its limit is checked less often. */
const BYTES_PER_MS_MAX = 2 << 20;
/** Above this much memory, a few large responses cannot use up what the quota leaves free. */
const SMALL_MEMORY_BYTES = 2 * 1024 ** 3;
/** Garbage is collected when the process uses more than this share of its memory and has grown by `GROWTH_SHARE`. */
const PRESSURE_SHARE = 5 / 8;
const GROWTH_SHARE = 1 / 16;
/** This is V8's own allowance for new buffers. */
const BUFFER_GROWTH_BYTES = 64 << 20;
const BUFFER_CHECK_MS = 1000;

export interface Heap {
  residentBytes(): number;
  /** The bytes of objects and buffers, including garbage. */
  allocatedBytes(): number;
  collect(): void;
}

/**
 * Collects garbage early in a process that is near a small memory limit. V8 paces its collections by the JavaScript
 * heap and does not know what else the process holds, so garbage from a few large responses could exceed the limit.
 */
export function collectUnderPressure(memoryBytes: number, heap: Heap = v8Heap()): Disposable {
  let lowestBytes = Infinity;
  const check = (): void => {
    const allocatedBytes = heap.allocatedBytes();
    lowestBytes = Math.min(lowestBytes, allocatedBytes);
    if (allocatedBytes - lowestBytes < memoryBytes * GROWTH_SHARE) return;
    if (heap.residentBytes() < memoryBytes * PRESSURE_SHARE) return;
    heap.collect();
    lowestBytes = heap.allocatedBytes();
  };
  let timer: NodeJS.Timeout | undefined;
  const repeat = (): void => {
    check();
    const spareBytes = memoryBytes * PRESSURE_SHARE - heap.residentBytes();
    timer = setTimeout(repeat, Math.max(CHECK_MS, Math.floor(spareBytes / BYTES_PER_MS_MAX))).unref();
  };
  if (memoryBytes <= SMALL_MEMORY_BYTES) timer = setTimeout(repeat, CHECK_MS).unref();
  return { [Symbol.dispose]: () => clearTimeout(timer) };
}

/**
 * Gives buffers and objects one limit, so that fewer full collections are needed for large requests. V8 takes
 * the buffers' share as a factor of their size. They hold the store's data, so the factor must shrink as they grow.
 */
export function allowBufferGrowth(): Disposable {
  const adjust = (): void => {
    const factor = 1 + BUFFER_GROWTH_BYTES / getHeapStatistics().external_memory;
    setFlagsFromString(`--external-memory-max-growing-factor=${factor.toFixed(2)}`);
  };
  setFlagsFromString("--external-memory-accounted-in-global-limit");
  adjust();
  return setInterval(adjust, BUFFER_CHECK_MS).unref();
}

function v8Heap(): Heap {
  let collect: (() => void) | undefined;
  return {
    residentBytes: () => process.memoryUsage.rss(),
    allocatedBytes: () => {
      const { used_heap_size: objects, external_memory: buffers } = getHeapStatistics();
      return objects + buffers;
    },
    collect: () => {
      if (collect === undefined) {
        // The flag takes effect only in contexts that are created after it is set.
        setFlagsFromString("--expose-gc");
        collect = runInNewContext("gc") as () => void;
      }
      collect();
    },
  };
}
