import { beforeAll, describe, expect, test } from "vitest";
import { RaftCore } from "../../../node/raft/core.ts";
import { IS_DEEP } from "../../support/depth.ts";
import { MUTANTS } from "../mutants.ts";
import { Simulation } from "../simulation.ts";
import type { TraceEvent } from "./convert.ts";
import type { Msg } from "./messages.ts";
import { record } from "./recorder.ts";
import { missingTools, type Outcome, validate } from "./tlc.ts";
import { runsOfMutant, traceOf } from "./traces.ts";

type Events = readonly TraceEvent[];

/** Replaces the first event that `matches` after the bootstrap has produced three voters. */
const edit =
  (matches: (event: TraceEvent) => boolean, replace: (event: TraceEvent) => Events) =>
  (events: Events): Events | undefined => {
    const at = events.findIndex((event) => event.conf[0].length === 3 && matches(event));
    return at < 0 ? undefined : events.toSpliced(at, 1, ...replace(events[at] as TraceEvent));
  };
const withState = (event: TraceEvent, state: Partial<TraceEvent["state"]>): Events => [
  { ...event, state: { ...event.state, ...state } },
];
const withMsg = (event: TraceEvent, msg: Partial<Msg>): Events => [
  { ...event, ...(event.msg && { msg: { ...event.msg, ...msg } }) },
];

/** Each lie comes with the event that TLC must reject, so that it cannot be rejected for another reason. */
const LIES: Record<string, [falsify: (events: Events) => Events | undefined, rejected: string]> = {
  "a raised commit index": [
    edit(
      ({ name, state, log }) => name === "Commit" && state.commit < log,
      (event) => withState(event, { commit: event.state.commit + 1 }),
    ),
    "Commit",
  ],
  "a commit index that nobody has reached": [
    edit(
      ({ name }) => name === "Replicate",
      (event) => [event, ...withState({ ...event, name: "LearnCommit" }, { commit: event.log })],
    ),
    "LearnCommit",
  ],
  "a second vote in a term": [
    edit(
      ({ name, msg, nid, state }) => name === "SendRequestVoteResponse" && msg?.reject === true && state.vote === nid,
      (event) => withMsg(event, { reject: false }),
    ),
    "SendRequestVoteResponse",
  ],
  "a leader without a quorum": [
    edit(
      ({ name, msg }) => name === "ReceiveRequestVoteResponse" && msg?.from === msg?.to,
      (event) => [event, { ...event, name: "BecomeLeader", role: "StateLeader" }],
    ),
    "BecomeLeader",
  ],
  "an acknowledgement beyond the log": [
    edit(
      ({ name, msg }) => name === "SendAppendEntriesResponse" && msg?.type === "MsgAppResp" && msg.reject === false,
      (event) => withMsg(event, { index: event.log + 1 }),
    ),
    "SendAppendEntriesResponse",
  ],
  "a lost append with a wrong previous term": [
    edit(
      ({ lost, msg }) => lost === true && msg?.type === "MsgApp",
      (event) => withMsg(event, { logTerm: 1 }),
    ),
    "SendAppendEntriesRequest",
  ],
  "a restart that forgets a vote": [
    edit(
      ({ name, state }) => name === "InitState" && state.vote !== "0",
      (event) => withState(event, { vote: "0" }),
    ),
    "InitState",
  ],
  "a restart that loses an entry": [
    edit(
      ({ name }) => name === "InitState",
      (event) => [{ ...event, log: event.log - 1 }],
    ),
    "InitState",
  ],
  "a wrong last event": [
    (events) => [...events, ...withState({ ...(events.at(-1) as TraceEvent), name: "LearnTerm" }, { term: 99 })],
    "LearnTerm",
  ],
};

/** The simulator detects these only after an unlucky crash. A trace shows the early message itself. */
const EARLY_MESSAGES = ["vote-not-durable", "entries-acknowledged-early"];
const SEEDS_MAX = 200;

test("recording changes nothing about a run, and leaves the core as it was", () => {
  const settings = { nodes: 3, durationMs: 200, membershipEveryMs: Infinity, lossEveryMs: Infinity };
  const run = (): string => new Simulation("1", { settings }).run().traceHash;
  const methods = Object.getOwnPropertyDescriptors(RaftCore.prototype);
  let recorded = "";
  const steps = record(() => (recorded = run()));
  expect(Object.getOwnPropertyDescriptors(RaftCore.prototype)).toEqual(methods);
  expect(recorded).toBe(run());
  expect(new Set(steps.map(({ member }) => member)).size).toBe(3);
});

const missing = IS_DEEP ? missingTools() : "only in deep runs";

describe.skipIf(missing !== undefined)(`etcd's specification${missing === undefined ? "" : ` (${missing})`}`, () => {
  const honest = new Map<number, Events>();
  const outcomes = new Map<string | number, Outcome>();

  // Starting TLC takes longer than a trace does, so all traces share one run.
  beforeAll(async () => {
    const traces = new Map<string | number, Events>();
    for (let seed = 1; seed <= SEEDS_MAX && Object.keys(LIES).some((lie) => !traces.has(lie)); seed += 1) {
      const { events } = traceOf(seed);
      for (const [lie, [falsify]] of Object.entries(LIES)) {
        const falsified = traces.has(lie) ? undefined : falsify(events);
        if (falsified === undefined) continue;
        traces.set(lie, falsified).set(seed, events);
        honest.set(seed, events);
      }
    }
    for (const mutant of MUTANTS.filter(({ name }) => EARLY_MESSAGES.includes(name)))
      for (const [at, { events }] of (await runsOfMutant(mutant, [1, 2, 3])).entries())
        traces.set(`${mutant.name} ${at}`, events);
    const results = validate([...traces.values()]);
    for (const [at, name] of [...traces.keys()].entries()) outcomes.set(name, results[at] as Outcome);
  }, 600_000);

  test("accepts real traces up to their last event", () => {
    expect(honest.size).toBeGreaterThan(0);
    for (const [seed, { length }] of honest)
      expect(outcomes.get(seed)).toMatchObject({ rejection: undefined, consumed: length });
  });

  test.each(Object.entries(LIES))("rejects %s", (lie, [, rejected]) => {
    expect(outcomes.get(lie)?.rejection).toContain(`{"name":"${rejected}"`);
  });

  test.each(EARLY_MESSAGES)("rejects the mutant %s", (name) => {
    expect([0, 1, 2].map((at) => outcomes.get(`${name} ${at}`)?.rejection).join()).toContain('"SendEarly"');
  });
});
