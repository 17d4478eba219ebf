import { expect } from "vitest";
import type { Contention } from "../../node/contract/wire/types.ts";
import type { Rule } from "./client.suite.ts";
import { text, type Trial, utf8 } from "./trial.ts";

/** This is longer than any rule takes. */
const LONG_MS = 30_000;

const nameOf = (t: Trial): string => text(t.key("queue"))!;
const contention = (t: Trial, lease: bigint, waitMs: number): Contention => ({
  name: nameOf(t),
  lease,
  ttlSeconds: 0,
  waitMs,
  keepPlace: false,
});

interface Won {
  readonly lease: bigint;
  readonly fencingToken: number;
}

async function lock(t: Trial, lease: bigint, waitMs = 0): Promise<Won> {
  const { reply } = await t.request("lock", { type: "lock", ...contention(t, lease, waitMs) });
  return { lease: reply.lease, fencingToken: reply.fencingToken };
}

async function campaign(t: Trial, lease: bigint, value: string, waitMs = 0): Promise<Won> {
  const request = { type: "campaign", ...contention(t, lease, waitMs), value: utf8(value) } as const;
  const { reply } = await t.request("campaign", request);
  return { lease: reply.lease, fencingToken: reply.fencingToken };
}

async function leader(t: Trial): Promise<string | undefined> {
  return text((await t.request("leader", { type: "leader", name: nameOf(t) })).reply.row?.value);
}

async function resign(t: Trial, won: Won): Promise<void> {
  await t.request("resign", { type: "resign", name: nameOf(t), ...won });
}

/** Resolves when the queue has this many holders and waiters. */
async function queued(t: Trial, count: number): Promise<void> {
  const below = { key: utf8(`${nameOf(t)}/`), rangeEnd: utf8(`${nameOf(t)}0`) };
  await expect.poll(async () => (await t.range(below)).reply.count, { timeout: LONG_MS }).toBe(count);
}

export const ACQUIRE: readonly Rule[] = [
  {
    id: "LOC1",
    rule: "a lock has one holder, and a waiter gets it on release, with a greater fencing token",
    async run(t) {
      const [first, second] = [await t.lease(), await t.lease()];
      const held = await lock(t, first);
      expect(held.lease).toBe(first);
      const waiting = lock(t, second, LONG_MS);
      await queued(t, 2);
      await t.request("unlock", { type: "unlock", name: nameOf(t), lease: first });
      expect((await waiting).fencingToken).toBeGreaterThan(held.fencingToken);
    },
  },
  {
    id: "LOC2",
    rule: "the holder may acquire it again, and keeps its fencing token",
    async run(t) {
      const lease = await t.lease();
      expect(await lock(t, lease)).toEqual(await lock(t, lease));
    },
  },
  {
    id: "LOC3",
    rule: "a caller that does not wait learns that the lock is held, and leaves nothing behind",
    needs: ["timed wait"],
    async run(t) {
      await lock(t, await t.lease());
      await t.rejects("CONCORD_LOCK_HELD", lock(t, await t.lease()));
      await queued(t, 1);
    },
  },
  {
    id: "LOC4",
    rule: "a lock is released when its lease is revoked",
    async run(t) {
      const [first, second] = [await t.lease(), await t.lease()];
      const held = await lock(t, first);
      const waiting = lock(t, second, LONG_MS);
      await queued(t, 2);
      await t.request("leaseRevoke", { type: "leaseRevoke", id: first });
      expect((await waiting).lease).toBe(second);
      expect((await waiting).fencingToken).toBeGreaterThan(held.fencingToken);
    },
  },
  {
    id: "LOC5",
    rule: "waiters acquire a lock in order of arrival",
    async run(t) {
      const leases = [await t.lease(), await t.lease(), await t.lease(), await t.lease()];
      const order: bigint[] = [];
      const waiting: Promise<unknown>[] = [];
      for (const lease of leases) {
        waiting.push(lock(t, lease, LONG_MS).then(() => order.push(lease)));
        await queued(t, waiting.length);
      }
      for (const [at, lease] of leases.entries()) {
        await waiting[at];
        expect(order).toEqual(leases.slice(0, at + 1));
        await t.request("unlock", { type: "unlock", name: nameOf(t), lease });
      }
    },
  },
  {
    id: "ELE1",
    rule: "the first candidate leads, and everyone can read its value",
    async run(t) {
      expect(await leader(t)).toBeUndefined();
      const lease = await t.lease();
      expect((await campaign(t, lease, "ann")).lease).toBe(lease);
      expect(await leader(t)).toBe("ann");
    },
  },
  {
    id: "ELE2",
    rule: "the next candidate leads when the first resigns, with a greater fencing token",
    async run(t) {
      const first = await campaign(t, await t.lease(), "ann");
      const waiting = campaign(t, await t.lease(), "bob", LONG_MS);
      await queued(t, 2);
      expect(await leader(t)).toBe("ann");
      await resign(t, first);
      expect((await waiting).fencingToken).toBeGreaterThan(first.fencingToken);
      expect(await leader(t)).toBe("bob");
    },
  },
  {
    id: "ELE3",
    rule: "a leader can proclaim a new value, but not after it has resigned",
    async run(t) {
      const won = await campaign(t, await t.lease(), "ann");
      const proclaim = (value: string) =>
        t.request("proclaim", { type: "proclaim", name: nameOf(t), ...won, value: utf8(value) });
      await proclaim("ann, busy");
      expect(await leader(t)).toBe("ann, busy");
      await resign(t, won);
      await t.rejects("CONCORD_ELECTION_NOT_LEADER", proclaim("ann again"));
      expect(await leader(t)).toBeUndefined();
    },
  },
  {
    id: "ELE4",
    rule: "a leadership ends when its lease is revoked",
    async run(t) {
      const lease = await t.lease();
      await campaign(t, lease, "ann");
      await t.request("leaseRevoke", { type: "leaseRevoke", id: lease });
      expect(await leader(t)).toBeUndefined();
    },
  },
  {
    id: "ELE5",
    rule: "a candidate that does not wait learns that another leads, and leaves nothing behind",
    needs: ["timed wait"],
    async run(t) {
      await campaign(t, await t.lease(), "ann");
      await t.rejects("CONCORD_ELECTION_HELD", campaign(t, await t.lease(), "bob"));
      await queued(t, 1);
    },
  },
  {
    id: "ELE6",
    rule: "an observer sees every leader and proclamation, starting with the current one",
    needs: ["observers"],
    async run(t) {
      const first = await campaign(t, await t.lease(), "ann");
      const observer = t.observe(nameOf(t));
      expect(text(await observer.next())).toBe("ann");
      await t.request("proclaim", { type: "proclaim", name: nameOf(t), ...first, value: utf8("ann, busy") });
      expect(text(await observer.next())).toBe("ann, busy");
      const next = campaign(t, await t.lease(), "bob", LONG_MS);
      await queued(t, 2);
      await resign(t, first);
      await next;
      expect(text(await observer.next())).toBe("bob");
      observer.cancel();
    },
  },
];
