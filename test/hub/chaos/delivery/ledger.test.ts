import { expect, test } from "vitest";
import type { Message, MessageEvent } from "../../../../hub/history/model/schema.ts";
import type { Life } from "../calls.ts";
import { Findings } from "../findings.ts";
import { check, marksIn } from "./ledger.ts";

test("a mark is not found inside a message's random id", () => {
  const body = { id: "ms_Qmk8bR-mk9z-Tw", text: "mk4z", files: [{ url: "https://files.invalid/mk4a.pdf" }] };
  expect(marksIn(JSON.stringify(body))).toEqual(["mk4z", "mk4a"]);
});

/** A conversation with two sent messages, of which the first has two parts. The tests below corrupt it. */
function faultless() {
  const life: Life = { signal: "SIGKILL", endedMs: 10 };
  const call = { life, atMs: 1, respondedMs: 2 as number | undefined };
  const messages = [1, 2].map((at): Message => {
    const names = { id: `ms${at}`, person: "ann", conversation: "shop", text: `mk${at}z` };
    return { ...names, position: at, changed: at, time: "", status: "sent" };
  });
  const entry = { direction: "out", startedMs: 0, mayFail: false } as const;
  const event = { ...call, type: "message.sent", timestamp: "" } as const;
  return {
    person: "ann",
    isHealthy: true,
    history: { changed: 2, messages },
    entries: [["mk1a", "mk1z"], ["mk2z"]].map((marks, at) => ({ ...entry, marks, ids: [`ms${at + 1}`] })),
    shown: ["mk1a", "mk1z", "mk2z"].map((mark) => ({ ...call, marks: [mark] })),
    events: { app: messages.map((data) => ({ ...event, data, webhookId: data.id })) },
    followers: [] as MessageEvent[][],
    reads: [{ changed: 2, acknowledged: 2 }],
  };
}

type Spoil = (conversation: ReturnType<typeof faultless>) => unknown;

const during = (fromMs: number, toMs: number) => ({ fromMs, toMs });

const showAgain =
  (at: number, earlier: Life, fields?: object): Spoil =>
  ({ shown }) => {
    Object.assign(shown[at]!.life, earlier);
    shown.splice(at + 1, 0, { ...shown[at]!, life: {} });
    Object.assign(shown[at]!, fields);
  };

test.each<[string, string[], Spoil]>([
  ["nothing", [], () => undefined],
  ["a duplicate after kill -9 during its call", [], showAgain(2, {})],
  ["a duplicate after a lost response", [], showAgain(2, { signal: "SIGTERM" }, { respondedMs: undefined })],
  ["a duplicate after SIGTERM", ["4"], showAgain(2, { signal: "SIGTERM" })],
  ["a duplicate after a much later kill", ["4"], showAgain(2, { endedMs: 60_000 })],
  ["a duplicate after a pause during its call", [], showAgain(2, { signal: "SIGTERM", stalls: [during(0, 9)] })],
  ["a duplicate after an earlier pause", ["4"], showAgain(2, { signal: "SIGTERM", stalls: [during(-9, 0)] })],
  ["an earlier part that is sent again", ["3", "4"], ({ shown }) => shown.splice(2, 0, { ...shown[0]!, life: {} })],
  ["a missing part", ["1"], ({ shown }) => shown.shift()],
  ["a message that still waits", ["1"], ({ history }) => (history.messages[0]!.status = "accepted")],
  ["a failure without a cause or event", ["1", "1"], ({ history }) => (history.messages[0]!.status = "failed")],
  ["a repeated request with a new id", ["2"], ({ entries }) => entries[0]!.ids.push("other")],
  ["a message that is stored twice", ["2", "2"], ({ history }) => history.messages.push(history.messages[0]!)],
  ["messages in another order", ["3"], ({ shown }) => shown.splice(1, 0, shown.pop()!)],
  ["events in another order", ["3", "3"], ({ events }) => events.app.reverse()],
  ["a missing event", ["3"], ({ events }) => events.app.pop()],
  [
    "an event with a new webhook-id",
    ["4"],
    ({ events: { app } }) => app.push({ ...app[0]!, life: {}, webhookId: "x" }),
  ],
  ["an event that is repeated without a cause", ["4"], ({ events: { app } }) => app.push(app[0]!)],
  ["a stale read", ["3"], ({ reads }) => reads.push({ changed: 1, acknowledged: 2 })],
  ["a follower with every event", [], ({ followers, events }) => followers.push(events.app)],
  ["a follower that skips a message", ["3"], ({ followers, events }) => followers.push(events.app.slice(1))],
  ["a follower that stays behind", ["3"], ({ followers, events }) => followers.push(events.app.slice(0, 1))],
  ["a follower with a repeat", ["3"], ({ followers, events: { app } }) => followers.push([app[0]!, ...app])],
  ["a copy that its group lacks", ["3"], ({ history }) => (history.messages[0]!.group = "team")],
  ["a response without the journal", ["1"], ({ entries }) => Object.assign(entries[0]!, { confirmedMs: 1 })],
  ["a message that waited for the repair", ["5"], ({ shown }) => (shown[2]!.atMs = 200)],
])("for %s, the ledger reports the rules %j", (_, rules, spoil) => {
  const conversation = faultless();
  spoil(conversation);
  const faults = [{ kind: "outage", ...during(0, 9), withoutJournal: during(0, 5) }];
  const recording = { conversations: [conversation], healthyEndpoint: "app", periods: {}, faults, repairedMs: 100 };
  const findings = new Findings();
  check(recording, findings);
  expect(findings.violations.map((violation) => /\d/.exec(violation)?.[0])).toEqual(rules);
});
