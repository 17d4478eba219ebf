import { cpSync, rmSync } from "node:fs";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { openEngine } from "../../../hub/history/open.ts";
import { messagesOf } from "../../support/hub/reading.ts";
import { Child } from "../../support/child.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { sized } from "../../support/depth.ts";
import { Prng } from "../../support/prng.ts";
import { LEDGER_MEMBER, LEDGER_PEOPLE, textsAfter } from "../model/ledger.ts";

const WRITER = fileURLToPath(new URL("../model/writer-process.ts", import.meta.url));

/** Kills the writer after so many lines that follow its first flush of new changes, and updates the ledger. */
async function writeAndKill(dataDir: string, ledger: Map<string, number>, lines: number): Promise<void> {
  // The writer starts with the write that may have been under way, as a client without a response would.
  const starts = LEDGER_PEOPLE.map((person) => String(ledger.get(person)! + 1));
  await using child = Child.node([WRITER, dataDir, ...starts]);
  let stage: "starting" | "writing" | "flushing" | "counting" = "starting";
  let left = lines;
  for await (const line of createInterface(child.process.stdout!)) {
    const [person = "", number] = line.split(" ");
    if (number !== undefined) ledger.set(person, Number(number));
    if (stage === "starting" && number !== undefined) stage = "writing";
    else if (stage !== "starting" && number === undefined) stage = stage === "writing" ? "flushing" : "counting";
    if (stage === "counting" && left-- === 0) child.process.kill("SIGKILL");
  }
  expect((await child.exited).signal, child.err).toBe("SIGKILL");
}

test("after kill -9, every acknowledged write is there once and in order", async () => {
  const [dataDir, copy] = [temporaryFolder({ onDisk: true }), temporaryFolder()];
  const random = new Prng(1);
  const ledger = new Map(LEDGER_PEOPLE.map((person) => [person, 0]));
  for (let kill = 0; kill < sized(1, 25); kill += 1) {
    await writeAndKill(dataDir, ledger, random.between(1, 150));
    // The check opens a copy, so that the next writer has to recover from the kill too.
    rmSync(copy, { recursive: true, force: true });
    cpSync(dataDir, copy, { recursive: true });
    const engine = await openEngine({ dataDir: copy, partitions: 2 });
    try {
      const read = async (person: string) => (await messagesOf(engine, person)).map(({ id, text }) => [id, text]);
      for (const [person, acknowledged] of ledger) {
        const { changed } = await engine.list(person);
        expect([acknowledged, acknowledged + 1]).toContain(changed);
        expect(await read(person)).toEqual(textsAfter(changed));
      }
      await engine.flush();
      expect(await read(LEDGER_MEMBER)).toEqual(await read("group"));
    } finally {
      await engine.close();
    }
  }
});
