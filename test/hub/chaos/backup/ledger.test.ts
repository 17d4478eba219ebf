import { expect, test } from "vitest";
import type { Message } from "../../../../hub/history/model/schema.ts";
import { IS_DEEP } from "../../../support/depth.ts";
import { Findings } from "../delivery/ledger.ts";
import { RestoreLedger } from "./ledger.ts";
import { runRestores } from "./backup.ts";
import { temporaryPaths } from "../../backup/rig.ts";

test.runIf(IS_DEEP).for([
  { hubs: "one hub", restores: 3, journal: undefined },
  { hubs: "several hubs", restores: 1, journal: "concord" as const },
])("the rules hold through backups and restores of $hubs", async ({ restores, journal }) => {
  const directory = temporaryPaths()();
  const { figures, violations } = await runRestores({ seed: 1, rate: 20, directory, restores, journal });
  expect(violations).toEqual([]);
  for (const label of ["8 accepted messages that reached the channel", "9 checks that an erased message is absent"])
    expect(figures[label], label).toBeGreaterThan(0);
});

const sent: Message = {
  id: "a",
  person: "ann",
  conversation: "shop",
  text: "a",
  position: 1,
  changed: 2,
  time: "",
  status: "sent",
};

test.each<[string, string[], (ledger: RestoreLedger) => unknown, Message[]]>([
  ["nothing", [], () => undefined, [sent]],
  ["the loss of a message that is newer than the backup", [], (ledger) => ledger.restored(5), []],
  ["the loss of an older one", ["6"], (ledger) => ledger.restored(15), []],
  ["a number that is used again", ["7", "7"], (ledger) => ledger.saw({ ...sent, id: "b", text: "b" }), [sent]],
  ["a stranded message", ["8"], () => undefined, [{ ...sent, status: "accepted" }]],
  ["an erased message that is back", ["9"], (ledger) => ledger.erased("ann"), [sent]],
])("for %s, the ledger of restores reports the rules %j", (_, rules, happen, messages) => {
  const findings = new Findings();
  const ledger = new RestoreLedger(findings);
  ledger.entries.set("a", { person: "ann", text: "a", isOutgoing: true, confirmedMs: 10 });
  happen(ledger);
  ledger.checkHistories(messages);
  ledger.checkDelivery(messages, new Set(["a"]));
  expect(findings.violations.map((violation) => /\d/.exec(violation)?.[0])).toEqual(rules);
});
