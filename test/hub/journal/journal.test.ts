import { describe, expect, onTestFinished, test } from "vitest";
import { ConcordJournal } from "../../../hub/journal/concord-journal.ts";
import { Concord } from "../../../node/index.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { bytes, journalSuite, numbers, P0, type Subject, texts } from "./journal.suite.ts";

async function inConcord(options: { memory: true } | { dataDir: string }): Promise<Subject> {
  const store = await Concord.open(options);
  onTestFinished(() => store.close());
  return { connect: () => Promise.resolve(new ConcordJournal(store, "journal/")) };
}

describe("Concord in memory", () => journalSuite(() => inConcord({ memory: true })));
describe("Concord on disk", () => journalSuite(() => inConcord({ dataDir: temporaryFolder() })));

test("entries and ends survive a restart of Concord", async () => {
  const dataDir = temporaryFolder();
  {
    await using store = await Concord.open({ dataDir });
    for (const each of numbers(3)) await new ConcordJournal(store, "journal/").append(P0, bytes(`e${each}`));
    await new ConcordJournal(store, "journal/").trim(P0, 1);
  }
  const subject = await inConcord({ dataDir });
  expect(await (await subject.connect()).append(P0, bytes("e3"))).toBe(3);
  expect(await texts(await subject.connect(), P0, 1, 3)).toEqual(["1 e1", "2 e2", "3 e3"]);
});
