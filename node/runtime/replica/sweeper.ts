import type { Machine } from "../../machine/machine.ts";
import type { WriteLoad } from "./write-load.ts";

/** The most changes that one tick visits: a few milliseconds of work, and 200,000 a second. */
const UNITS_MAX = 2_000;
/** Under heavy load the sweep visits this many changes for each new one, so it always catches up. */
const UNITS_PER_CHANGE = 1.2;

/** Removes compacted versions. At full speed that takes about half of a processor, so under load it follows the writes. */
export class Sweeper {
  /** The number of versions after the previous tick. */
  #versions = 0;

  tick(machine: Machine, load: Pick<WriteLoad, "isHeavy">): void {
    const before = machine.stats().versions;
    const paced = Math.ceil(UNITS_PER_CHANGE * (before - this.#versions));
    const units = load.isHeavy && machine.hasSpace ? Math.min(UNITS_MAX, paced) : UNITS_MAX;
    const isDone = machine.sweep(units);
    // Changes that created a key remove nothing and cost little, so they need not hold up the later ones.
    if (!isDone && units > 0 && machine.stats().versions === before) machine.sweep(UNITS_MAX - units);
    this.#versions = machine.stats().versions;
  }
}
