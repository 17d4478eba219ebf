import { setFlagsFromString } from "node:v8";
import { MEMORY_BYTES } from "../load/memory.ts";

const CHECK_MS = 100;
/**
 * The growth of the heap between full collections, in percent. Each one slows requests for a tenth of a second, and V8
 * would run one every few seconds, because the heap of a hub is hardly larger than its young generation.
 */
const HEAP_GROWTH_PERCENT = 200;

/**
 * Sets the garbage collector for speed while the hub uses less than half of its memory, and for size above that. V8
 * itself lets the heap of each thread grow as if it had half of the memory, and keeps the pages that it frees.
 */
export function tuneCollector(): Disposable {
  // V8 would allocate requests in the old generation once many have survived a collection, and they would die there.
  setFlagsFromString("--no-allocation-site-pretenuring");
  let wasScarce: boolean | undefined;
  return setInterval(() => {
    const isScarce = process.memoryUsage.rss() > MEMORY_BYTES / 2;
    if (isScarce === wasScarce) return;
    wasScarce = isScarce;
    setFlagsFromString(isScarce ? "--optimize-for-size" : "--no-optimize-for-size");
    // With 0, V8 chooses the growth. A small hub cannot afford more.
    setFlagsFromString(`--heap-growing-percent=${isScarce || MEMORY_BYTES < 2 ** 30 ? 0 : HEAP_GROWTH_PERCENT}`);
  }, CHECK_MS).unref();
}
