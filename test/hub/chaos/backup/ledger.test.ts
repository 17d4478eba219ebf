import { expect, test } from "vitest";
import type { Message } from "../../../../hub/history/model/schema.ts";
import { Findings } from "../findings.ts";
import { RestoreLedger } from "./ledger.ts";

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
