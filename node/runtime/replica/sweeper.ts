import type { Machine } from "../../machine/machine.ts";
import type { WriteLoad } from "./write-load.ts";

/** The most changes that one tick visits: a few milliseconds of work, and 200,000 a second. */
const UNITS_MAX = 2_000;
/** Under heavy load the sweep visits this many changes for each new one, so it always catches up. */
const UNITS_PER_CHANGE = 1.2;
/** Many reads take this share of the sweep's speed. */
const READS_SHARE = 0.9;

/** Removes compacted versions. At full speed that takes about half of a processor, so under load it follows the writes. */
export class Sweeper {
  /** The number of versions after the previous tick. */
  #versions = 0;

  /** @param readLevel - see `ReadLoad` */
  tick(machine: Machine, load: Pick<WriteLoad, "isHeavy">, readLevel = 0): void {
    const before = machine.stats().versions;
    const paced = Math.ceil(UNITS_PER_CHANGE * (before - this.#versions));
    const unpaced = load.isHeavy ? 0 : Math.round(UNITS_MAX * (1 - READS_SHARE * readLevel));
    const units = machine.hasSpace ? Math.min(UNITS_MAX, Math.max(paced, unpaced)) : UNITS_MAX;
    const isDone = machine.sweep(units);
    // Changes that created a key remove nothing and cost little, so they need not hold up the later ones.
    if (!isDone && units > 0 && machine.stats().versions === before) machine.sweep(UNITS_MAX - units);
    this.#versions = machine.stats().versions;
  }
}
