import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { compareEmbedded } from "./embedded-comparison.ts";

// `npm run bench -- embedded`: the built library beside classic-level, and beside lmdb-js if it is installed.

const { values } = parseArgs({
  options: {
    keys: { type: "string", default: "1000000" },
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "1" },
    /** Regular expressions for the labels of the loads and the names of the stores. */
    only: { type: "string", default: "" },
    stores: { type: "string", default: "" },
  },
});
const [keys, rounds, seconds] = [Number(values.keys), Number(values.rounds), Number(values.seconds)];
assert(Number.isInteger(keys) && keys >= 1000, `--keys is ${values.keys}, expected an integer of at least 1000`);
assert(Number.isInteger(rounds) && rounds > 0 && seconds > 0, "--rounds and --seconds must be positive");

await compareEmbedded({ keys, rounds, seconds, only: new RegExp(values.only), stores: new RegExp(values.stores) });
