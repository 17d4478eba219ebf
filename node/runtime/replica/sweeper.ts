import type { Machine } from "../../machine/machine.ts";

/** The most versions that one tick removes: a few milliseconds of work, and 200,000 a second. */
const UNITS_MAX = 2_000;
/** Under load the sweep removes this many versions for each new one, so it always catches up. */
const UNITS_PER_VERSION = 1.25;

/** Removes compacted versions. At full speed that takes about half of a processor, so under load it follows the writes. */
export class Sweeper {
  #versions = 0;

  /** @param load - see `WriteLoad.level` */
  tick(machine: Machine, load: number): void {
    const added = machine.stats().versions - this.#versions;
    const spare = machine.hasRoom ? 1 - load : 1;
    machine.sweep(Math.ceil(Math.min(UNITS_MAX, Math.max(UNITS_MAX * spare, UNITS_PER_VERSION * added))));
    this.#versions = machine.stats().versions;
  }
}
