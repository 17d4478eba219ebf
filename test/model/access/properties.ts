/** Properties of users and roles that must hold for any seed. They need no test runner, so mutants run quickly. */
import assert from "node:assert/strict";
import { accessesOf } from "../../../node/machine/access/accesses.ts";
import { KINDS } from "../../../node/machine/access/object-fields.ts";
import { type AccessChange, type Actor, MEMBER, ROOT } from "../../../node/machine/access/objects.ts";
import type { Command } from "../../../node/machine/commands.ts";
import type { Machine, PageBytes } from "../../../node/machine/machine.ts";
import { isAccessPage } from "../../../node/machine/pages/access-pages.ts";
import { load, named, pagesOf, range } from "../machine-fixture.ts";
import { Draw, LEASES, USERS } from "./draw.ts";
import { AccessFixture, login, type Result, resultOf } from "./fixture.ts";
import { needsOf, Oracle } from "./oracle.ts";
import { delegationInTenant, limits } from "./tenant-properties.ts";

const STEPS = 100;

export interface Property {
  readonly name: string;
  /** The results that must occur, since runs without them prove nothing. */
  readonly reaches: readonly Result[];
  /** Yields the result of each step. @throws AssertionError */
  run(draw: Draw): Iterable<Result>;
}

const decisions: Property = {
  name: "the API and apply agree with an oracle that checks every key, and a denial changes nothing [C31] [C32] [C33] [C39] [C40] [C41] [C52]",
  reaches: ["ok", "permissionDenied", "unauthenticated"],
  *run(draw) {
    const world = draw.world();
    const [at, oracle] = [new AccessFixture(world), new Oracle(world)];
    for (const id of LEASES) at.applyAs(MEMBER, { type: "leaseGrant", id, ttlSeconds: 60 });
    // Only leases with several keys cache their key ranges, and deletes would keep them from growing.
    const leasesOnly = draw.chance(0.3);
    for (let step = 0; step < STEPS; step += 1) {
      const [actor, command] = [draw.actor(), leasesOnly ? draw.leaseCommand() : draw.command()];
      const needs = needsOf(command, (id) => keysOfLease(at, id));
      const expected = (nowMs: number): Result => {
        const permissions = oracle.permissionsOf(actor, nowMs);
        if (permissions === undefined) return "unauthenticated";
        return needs.every((need) => permissions.has(need)) ? "ok" : "permissionDenied";
      };
      assert.equal(atApi(at, actor, command), expected(at.nowMs), "The API disagrees with the oracle");

      const change = draw.chance(0.25) ? draw.change() : undefined;
      if (change !== undefined && !hasSetting(change) && at.change(change) === "ok") oracle.follow(change);
      if (draw.chance(0.1)) at.nowMs += 1;
      assert(oracle.permissionsOf({ kind: "certificate", user: ROOT }, at.nowMs)?.has(ROOT), "Root is locked out");

      // Token expiry is checked only at the API.
      const desired = expected(0);
      const before = desired === "ok" ? undefined : contentOf(at);
      const result = at.result(actor, command);
      const isDenied = result === "unauthenticated" || result === "permissionDenied";
      assert.equal(isDenied ? result : "ok", desired, "Apply disagrees with the oracle");
      if (isDenied) assert.deepEqual(contentOf(at), before, "A denied command changed the state");
      yield result;
    }
  },
};

const delegation: Property = {
  name: "no sequence of changes grants a permission that its author did not have [C48]",
  reaches: ["ok", "beyondOwnRights"],
  *run(draw) {
    const world = draw.world();
    const [at, oracle] = [new AccessFixture(world), new Oracle(world)];
    const controlled = [draw.credential()];
    const had = oracle.permissionsOf(controlled[0], at.nowMs);
    if (had === undefined || had.has(ROOT)) return;
    const beyond = (permissions: Iterable<string> = []): string[] =>
      [...permissions].filter((right) => !had.has(right)).sort();
    /** Returns the extra permissions and the credentials of each user who has more than the actor. */
    const outOfReach = (): unknown =>
      [ROOT, ...USERS].map((name) => {
        const user = oracle.users.get(name);
        const more = beyond(oracle.permissionsOfRoles(user?.roles ?? []));
        const tokens = [...oracle.tokens.values()].filter(
          (token) =>
            token.user === name && !controlled.some((actor) => actor.kind === "token" && actor.id === token.name),
        );
        return more.length === 0 ? [] : [more, user?.loginId, user?.disabled, tokens];
      });
    const untouched = outOfReach();
    for (let step = 0; step < STEPS; step += 1) {
      const [actor, change] = [draw.pick(controlled), draw.change()];
      const administers = oracle.permissionsOf(actor, at.nowMs)?.has("access") === true;
      const result = at.change(change, actor);
      yield result;
      if (result !== "ok") continue;
      oracle.follow(change);
      assert(!hasSetting(change), "A user other than root changed a setting");
      // An actor that writes a user or a token knows its secret.
      for (const object of change.puts) {
        assert(
          administers || (actor.kind === "login" && object.kind !== "role"),
          "The change succeeded without the capability",
        );
        if (object.kind === "user") controlled.push(login(object.name, object.loginId));
        if (object.kind === "token") controlled.push({ kind: "token", id: object.name });
      }
      for (const each of controlled)
        assert.deepEqual(beyond(oracle.permissionsOf(each, at.nowMs)), [], "Permissions were gained");
      assert.deepEqual(outOfReach(), untouched, "Permissions were given away, or a more privileged user was changed");
    }
  },
};

const reloading: Property = {
  name: "a machine that is reloaded before every entry has the same outcomes and pages as one that never is",
  reaches: ["ok", "permissionDenied", "beyondOwnRights", "accessChanged"],
  *run(draw) {
    const world = draw.world();
    const [steady, restless] = [new AccessFixture(world), new AccessFixture(world)];
    const [seldom, always] = [new Checkpoint(), new Checkpoint()];
    for (const at of [steady, restless])
      for (const id of LEASES) at.applyAs(MEMBER, { type: "leaseGrant", id, ttlSeconds: 60 });
    for (let step = 0; step < STEPS / 2; step += 1) {
      restless.machine = always.update(restless.machine, { onlyDirty: draw.chance(0.8) });
      const epoch = steady.machine.access.epoch - Number(draw.chance(0.1));
      const command = draw.pick<Command>([
        { type: "access", epoch, ...draw.change() },
        draw.command(),
        draw.leaseCommand(),
      ]);
      const actor = draw.chance(0.3) ? MEMBER : draw.actor();
      const idempotency = draw.chance(0.2) ? named(step) : undefined;
      // The API's checks run at only one member, so they must not affect the state.
      atApi(steady, draw.actor(), draw.leaseCommand());
      const outcome = steady.applyAs(actor, command, idempotency);
      assert.deepEqual(restless.applyAs(actor, command, idempotency), outcome, "The outcomes differ");
      const state = accessStateOf(steady.machine);
      assert.deepEqual(accessStateOf(restless.machine), state, "The pages differ");
      assert.equal(restless.hash(), steady.hash(), "The keys differ");
      if (draw.chance(0.1))
        assert.deepEqual(
          accessStateOf(seldom.update(steady.machine, { onlyDirty: true })),
          state,
          "A checkpoint is stale",
        );
      yield resultOf(outcome);
    }
  },
};

export const PROPERTIES = { decisions, delegation, reloading, limits, delegationInTenant };

/** Runs the seeds from 1, and returns the results that occurred. */
export function check(property: Property, seeds: number): Set<Result> {
  const results = new Set<Result>();
  for (let seed = 1; seed <= seeds; seed += 1)
    try {
      for (const result of property.run(new Draw(seed))) results.add(result);
    } catch (cause) {
      throw new Error(`Violation with seed ${seed}: ${String(cause)}`, { cause });
    }
  return results;
}

function atApi({ machine, nowMs }: AccessFixture, actor: Actor | undefined, command: Command): Result {
  const permissions = actor === undefined ? undefined : machine.access.permissionsOf(actor, nowMs);
  if (permissions === undefined) return "unauthenticated";
  return accessesOf(command).every((access) => machine.permits(permissions, access)) ? "ok" : "permissionDenied";
}

function hasSetting({ puts, deletes }: AccessChange): boolean {
  return [...puts, ...deletes].some(({ kind }) => kind === "setting");
}

/** Reads the keys themselves, not the lease's own list. */
function keysOfLease(at: AccessFixture, id: bigint): string[] {
  const { rows } = at.read(range("\0", "\0")) as { rows: { key: string; lease: bigint }[] };
  return rows.filter(({ lease }) => lease === id).map(({ key }) => key);
}

function contentOf(at: AccessFixture): unknown {
  const { revision, compactRevision, leases, access } = at.machine;
  const ends = new Set(at.machine.endedRows(Number.MAX_SAFE_INTEGER, 100));
  return [at.hash(), revision, compactRevision, ends, LEASES.map((id) => leases.get(id)), access.writes];
}

function accessStateOf(machine: Machine): unknown {
  const frozen = machine.freeze({ onlyDirty: false });
  const pages = pagesOf(frozen).filter(({ number }) => isAccessPage(number));
  frozen.close();
  const { access } = machine;
  return [pages, access.mode, access.epoch, access.authRevision, KINDS.map((kind) => access.count(kind))];
}

class Checkpoint {
  readonly #pages = new Map<number, PageBytes>();

  /** Writes a checkpoint, and returns the machine that a restart would load. */
  update(machine: Machine, options: { readonly onlyDirty: boolean }): Machine {
    const frozen = machine.freeze(options);
    if (!options.onlyDirty) this.#pages.clear();
    for (const number of frozen.removedPages) this.#pages.delete(number);
    for (const page of pagesOf(frozen)) this.#pages.set(page.number, page);
    machine.checkpointed(frozen);
    frozen.close();
    return load(this.#pages.values(), frozen.meta);
  }
}
