import { decodeEntry } from "../../node/codec/entry-data.ts";
import { ACCESS_VERSION, type AccessObject } from "../../node/machine/access/objects.ts";
import type { Machine } from "../../node/machine/machine.ts";
import type { Entry, Index } from "../../node/raft/types.ts";
import { allow, AUTH_ON, login, role, user } from "../model/access/fixture.ts";
import { put } from "../model/machine-fixture.ts";
import { InvariantViolation } from "./invariants.ts";
import { LEASE_PREFIX } from "./lease-holder.ts";
import type { SimNode } from "./node.ts";
import type { Scenario, Script, Stage } from "./stage.ts";

const ROUNDS = 200;
const REQUEST_MS = 500;
/** Keys under this prefix are left out of the clients' history, which does not record these writes. */
const PREFIX = `${LEASE_PREFIX}rights/`;

/** A user writes through all members while its permission is granted and revoked, and members lose power. */
export const changingPermissions: Scenario = {
  name: "changing-permissions",
  settings: { nodes: 3, spares: 0, checkpointEntries: 10, logEntriesKept: 10 },
  *play(stage) {
    const { nodes, random } = stage;
    const leader = yield* stage.steadyLeader(nodes);
    if (leader?.replica === undefined) return false;
    const { machine } = leader.replica;
    leader.replica.propose({ type: "raiseVersion", version: ACCESS_VERSION }, REQUEST_MS, () => undefined);
    yield* stage.until(() => machine.version >= ACCESS_VERSION);
    yield* enableAuth(stage, [...AUTH_ON, role("writer"), user("web", ["writer"])]);

    const check = new Checker(machine);
    stage.onApplied = (entry, applier) => check.check(entry, applier);
    for (let round = 0; round < ROUNDS; round += 1) {
      if (random.chance(0.2)) change(random.pick(nodes), [role("writer", random.pick([[], [allow(PREFIX, "\0")]]))]);
      const write = put(`${PREFIX}${random.next()}-${round}`, "");
      random.pick(nodes).replica?.propose(write, REQUEST_MS, () => undefined, { actor: login("web") });
      yield* stage.pause(random.between(0, 20));
      if (!random.chance(0.06)) continue;
      if (nodes.every(({ up }) => up)) random.pick(nodes).kill("power");
      else for (const node of nodes) node.start();
    }
    for (const node of nodes) node.start();
    yield* stage.pause(2 * REQUEST_MS);
    yield* stage.steadyLeader(nodes);
    stage.onApplied = undefined;
    return check.hasSeenBoth;
  },
};

function change({ replica }: SimNode, puts: readonly AccessObject[]): void {
  replica?.propose(
    { type: "access", epoch: replica.machine.access.epoch, puts, deletes: [] },
    REQUEST_MS,
    () => undefined,
  );
}

function* enableAuth(stage: Stage, puts: readonly AccessObject[]): Script<void> {
  const leader = yield* stage.steadyLeader(stage.nodes);
  if (leader !== undefined) change(leader, puts);
  if (!(yield* stage.until(() => stage.nodes.every(({ replica }) => replica?.machine.access.mode === "on"))))
    throw new InvariantViolation("Liveness: auth is not on at every member");
}

/**
 * Derives from the log alone whether the user has the permission at each index, and checks every member against that,
 * also during replay.
 */
class Checker {
  readonly #allowed = new Map<Index, boolean>();
  #lastIndex: Index;
  #epoch: number;
  #hasRight = false;

  constructor({ appliedIndex, access }: Machine) {
    this.#lastIndex = appliedIndex;
    this.#epoch = access.epoch;
  }

  get hasSeenBoth(): boolean {
    return new Set(this.#allowed.values()).size === 2;
  }

  check({ type, index, data }: Entry, machine: Machine): void {
    if (type !== "normal" || data.length === 0) return;
    const { header, command } = decodeEntry(data);
    if (index > this.#lastIndex) {
      this.#lastIndex = index;
      // A member that has not replayed its log up to the version with users proposes without an actor.
      const hasActor = header.actor !== undefined;
      if (command.type === "put") this.#allowed.set(index, hasActor && this.#hasRight);
      if (command.type === "access" && hasActor && command.epoch === this.#epoch) {
        this.#epoch += 1;
        this.#hasRight = command.puts.some((object) => object.kind === "role" && object.permissions.length > 0);
      }
    }
    const allowed = this.#allowed.get(index);
    if (command.type !== "put" || allowed === undefined) return;
    const found = machine.get(command.key);
    if (allowed !== (found.ok && found.reply.type === "range" && found.reply.count === 1))
      throw new InvariantViolation(
        `Permissions: write ${index} was ${allowed ? "rejected despite" : "applied without"} the permission`,
      );
  }
}
