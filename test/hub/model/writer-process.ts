import { EventEmitter, once } from "node:events";
import { writeSync } from "node:fs";
import { openEngine } from "../../../hub/history/open.ts";
import { LEDGER_PEOPLE, writeOf } from "./ledger.ts";

// Writes until it is killed, and prints each write that was acknowledged. Arguments: the data directory, and for each
// person the number of the first write.

const [dataDir, ...starts] = process.argv.slice(2);
const engine = await openEngine({ dataDir, partitions: 2 });
const writes = new EventEmitter();

async function writeForever(person: string, start: number): Promise<never> {
  for (let number = start; ; number += 1) {
    await writeOf(number).send(engine, person);
    writeSync(1, `${person} ${number}\n`);
    writes.emit("acknowledged");
  }
}

async function flushForever(): Promise<never> {
  for (;;) {
    await engine.flush();
    writeSync(1, "flushed\n");
    // A flush without changes resolves immediately, and a loop of those would starve the writers.
    await once(writes, "acknowledged");
  }
}

await Promise.all([...LEDGER_PEOPLE.map((person, at) => writeForever(person, Number(starts[at]))), flushForever()]);
