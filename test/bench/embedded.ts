import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { optionalPositive, positiveInteger } from "./command-line.ts";
import { compareEmbedded } from "./embedded-comparison.ts";

// `npm run bench -- embedded`: the built library beside classic-level, and beside lmdb-js if it is installed.

const { values } = parseArgs({
  options: {
    keys: { type: "string", default: "1000000" },
    rounds: { type: "string", default: "3" },
    /** The duration of each load. The default is 10 for puts, and 2 for reads. */
    seconds: { type: "string" },
    /** Regular expressions for the labels of the loads and the names of the stores. */
    only: { type: "string", default: "" },
    stores: { type: "string", default: "" },
  },
});
const [keys, rounds, seconds] = [
  positiveInteger(values, "keys"),
  positiveInteger(values, "rounds"),
  optionalPositive(values, "seconds"),
];
assert(keys >= 1000, `--keys is ${keys}, expected at least 1000`);

await compareEmbedded({ keys, rounds, seconds, only: new RegExp(values.only), stores: new RegExp(values.stores) });
