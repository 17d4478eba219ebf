import { changingPermissions } from "./changing-permissions.ts";
import { holds, lastIndexOf, type Scenario, type Script, termOf } from "./stage.ts";

/** This is long enough for a response in flight to arrive, but too short for an election. */
const RESPONSE_MS = 60;
const REPAIR_MS = 6_000;

/**
 * Figure 8 of the paper: a leader replicates an entry of an older term to a majority, and crashes before it replicates
 * one of its own term. The next leader overwrites that entry, so it must not have been considered committed.
 */
const figure8: Scenario = {
  name: "figure-8",
  // Every entry is sent in its own message.
  settings: { nodes: 5, spares: 0, appendBytesMax: 1 },
  *play(stage) {
    const first = yield* stage.steadyLeader(stage.nodes);
    if (first === undefined) return false;
    const [keeper, ...others] = stage.nodes.filter((node) => node !== first);
    if (keeper === undefined) return false;
    const [index, term] = [lastIndexOf(first) + 1, termOf(first)];

    // (a) The entry reaches only one follower.
    stage.isolate(first, [keeper]);
    stage.propose(first);
    if (!(yield* stage.until(() => holds(keeper, index, term)))) return false;
    first.kill("kill");
    stage.isolate(keeper);

    // (b) Another leader, which lacks it, writes its own entry at that index, only to its own disk.
    const rival = yield* stage.leader(others, term);
    if (rival === undefined) return false;
    stage.isolate(rival);
    const rivalTerm = termOf(rival);
    if (!(yield* stage.until(() => holds(rival, index, rivalTerm)))) return false;
    rival.kill("kill");

    // (c) A holder of the first entry leads again, and replicates it to a majority, but nothing after it.
    const [third, fourth] = others.filter((node) => node !== rival);
    if (third === undefined || fourth === undefined) return false;
    first.start();
    stage.heal();
    const again = yield* stage.leader([first, keeper], rivalTerm);
    if (again === undefined) return false;
    stage.cut(again, fourth);
    if (!(yield* stage.until(() => lastIndexOf(third) >= index))) return false;
    stage.cut(again, third);
    const spread = yield* stage.until(() => holds(third, index, term));
    yield* stage.pause(RESPONSE_MS);
    first.kill("kill");
    keeper.kill("kill");

    // (d) The others elect the rival, and its entry overwrites the first.
    stage.heal();
    rival.start();
    const settled = yield* stage.until(() => rival.leads && (rival.replica?.core.applied ?? 0) > index);
    return spread && settled;
  },
};

/**
 * A leader begins a membership change while the previous one may still be uncommitted (Ongaro, 2015). Two majorities
 * then need not overlap. A member with both changes in its log also assumes that the first is committed, which is true
 * only if every leader waits.
 */
const changeBeforeCommit: Scenario = {
  name: "change-before-commit",
  settings: { nodes: 5, spares: 0 },
  *play(stage) {
    const first = yield* stage.steadyLeader(stage.nodes);
    const [second, third, ...others] = stage.nodes.filter((node) => node !== first);
    if (first === undefined || second === undefined || third === undefined) return false;
    const [index, term] = [lastIndexOf(first) + 1, termOf(first)];

    // The first change reaches one follower, and then the leader crashes.
    stage.isolate(first, [second]);
    stage.change(first, { type: "remove", member: first.memberId });
    if (!(yield* stage.until(() => holds(second, index, term)))) return false;
    first.kill("kill");

    // The follower becomes leader, and receives the second change before it has replicated the first.
    stage.heal();
    for (const other of [third, ...others]) stage.isolate(other, [second]);
    const next = yield* stage.leader([second], term);
    const active = (): number => second.replica?.status.peers.filter((peer) => peer.active).length ?? 0;
    if (next === undefined || !(yield* stage.until(() => active() >= 2))) return false;
    const accepted = stage.change(second, { type: "remove", member: third.memberId });

    // The others continue without it.
    stage.heal();
    stage.isolate(second);
    const rival = yield* stage.leader([third, ...others], termOf(second));
    const settled = yield* stage.until(() => (rival?.replica?.core.applied ?? 0) >= index);
    return accepted || settled;
  },
};

const LOG_ENTRIES_KEPT = 40;

/** A lagging member gets entries while the log retains them, and otherwise a snapshot. */
const lag: Scenario = {
  name: "lag",
  settings: { nodes: 3, spares: 0, checkpointEntries: 10, logEntriesKept: LOG_ENTRIES_KEPT },
  *play(stage) {
    const leader = yield* stage.steadyLeader(stage.nodes);
    const follower = stage.nodes.find((node) => node !== leader);
    if (leader === undefined || follower === undefined) return false;

    function* catchesUpAfter(entries: number): Script<"with entries" | "with a snapshot" | "never"> {
      const machine = follower?.replica?.machine;
      if (leader === undefined || follower === undefined) return "never";
      stage.isolate(follower);
      // With a fast disk, all entries could be written before the leader has noticed that the follower is gone.
      yield* stage.until(() => leader.replica?.status.peers.some(({ active }) => !active) === true);
      for (let count = 0; count < entries; count += 1) {
        const last = lastIndexOf(leader);
        stage.propose(leader);
        yield* stage.until(() => (leader.replica?.core.applied ?? 0) > last);
      }
      const last = lastIndexOf(leader);
      stage.heal();
      if (!(yield* stage.until(() => (follower.replica?.core.applied ?? 0) >= last))) return "never";
      return follower.replica?.machine === machine ? "with entries" : "with a snapshot";
    }

    const [near, far] = [yield* catchesUpAfter(LOG_ENTRIES_KEPT / 2), yield* catchesUpAfter(LOG_ENTRIES_KEPT * 2)];
    return near === "with entries" && far === "with a snapshot";
  },
};

/** A voter returns with an older disk to an idle cluster, and votes again under a new ID without an administrator. */
const rolledBackVoter: Scenario = {
  name: "rolled-back-voter",
  settings: { nodes: 3, spares: 0 },
  *play(stage) {
    const leader = yield* stage.steadyLeader(stage.nodes);
    const follower = stage.nodes.find((node) => node !== leader);
    if (leader === undefined || follower === undefined) return false;
    const [image, last] = [follower.captureDisk(), lastIndexOf(leader)];
    stage.propose(leader);
    yield* stage.until(() => leader.replica?.status.peers.every(({ match }) => match > last) === true);
    follower.kill("power");
    follower.replaceDisk(image);
    follower.damagedIn = follower.incarnation;
    follower.start();
    const votes = (): boolean => follower.replica?.core.configuration.voters.includes(follower.memberId) === true;
    return yield* stage.until(() => follower.memberId !== image.memberId && votes(), REPAIR_MS);
  },
};

export const SCENARIOS: readonly Scenario[] = [figure8, changeBeforeCommit, lag, rolledBackVoter, changingPermissions];
