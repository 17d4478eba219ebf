import { describe, onTestFinished } from "vitest";
import { ConcordJournal } from "../../../hub/journal/concord-journal.ts";
import { Concord } from "../../../node/index.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { journalSuite, type Subject } from "./journal.suite.ts";

async function inConcord(options: { memory: true } | { dataDir: string }): Promise<Subject> {
  let store = await Concord.open(options);
  onTestFinished(() => store.close());
  return {
    connect: () => Promise.resolve(new ConcordJournal(store, "journal/")),
    async restart() {
      await store.close();
      store = await Concord.open(options);
    },
  };
}

describe("Concord in memory", () => journalSuite(() => inConcord({ memory: true }), { restarts: false }));
describe("Concord on disk", () => journalSuite(() => inConcord({ dataDir: temporaryFolder() }), { restarts: true }));
