import { describe, expect, it } from "vitest";
import { Fixture, load, named, pagesOf, put, range } from "../../../test/model/machine-fixture.ts";
import type { Outcome } from "../commands.ts";
import type { Idempotency } from "../machine.ts";
import { isSessionPage } from "../pages/write-session-pages.ts";
import { PAGE_SESSIONS, SESSION_WINDOW } from "./write-sessions.ts";

const HOUR_MS = 3_600_000;

/** Returns the idempotency data of a session write with this sequence number. */
function numbered(
  sequence: number,
  acknowledgedBelow: number,
  {
    session = 1,
    request = 0,
    ...more
  }: Partial<Omit<Idempotency, "request">> & { session?: number; request?: number } = {},
): Idempotency {
  return named(session, request, { inSession: { sequence, acknowledgedBelow }, ...more });
}

const acknowledged = { ok: false, reason: "writeAcknowledged" };

describe("a write in a session", () => {
  it("is applied once, and a retry gets the same response and revision", () => {
    const at = new Fixture();
    const first = at.once(put("a", "1"), numbered(1, 1));
    at.apply(put("a", "2"));
    expect(at.once(put("a", "1"), numbered(1, 1))).toEqual({ ...first, replayed: true });
    expect(at.once(put("b", "1"), numbered(1, 1, { request: 1 }))).toMatchObject({ reason: "idempotencyConflict" });
    expect(at.once(put("a", "1"), numbered(1, 1, { session: 2 }))).toMatchObject({ ok: true, revision: 4 });
    expect(at.machine.writeRevision(named(1).key)).toBeUndefined();
  });

  it("may arrive in any order, and is still deduplicated", () => {
    const at = new Fixture();
    const order = [5, 2, 9, 1, 3, 8, 4];
    const first = new Map(order.map((sequence) => [sequence, at.once(put("a", ""), numbered(sequence, 1))]));
    for (const [sequence, outcome] of first)
      expect(at.once(put("a", ""), numbered(sequence, 1))).toEqual({ ...outcome, replayed: true });
    for (const sequence of [6, 7]) expect(at.once(put("a", ""), numbered(sequence, 1))).not.toHaveProperty("replayed");
  });

  it("is neither applied again nor reported as not applied once its client has acknowledged it", () => {
    const at = new Fixture();
    for (const sequence of [1, 2, 3]) at.once(put("a", String(sequence)), numbered(sequence, 1));
    at.once(put("a", "4"), numbered(4, 3));
    expect(at.once(put("a", "2"), numbered(2, 1))).toMatchObject(acknowledged);
    expect(at.once(put("a", "3"), numbered(3, 1))).toMatchObject({ ok: true, revision: 4, replayed: true });
    // A write that was abandoned before it arrived is not applied either.
    at.once(put("a", "7"), numbered(7, 7));
    expect(at.once(put("a", "6"), numbered(6, 4))).toMatchObject(acknowledged);
    expect(at.say(range("a"))).toMatchObject({ rows: [{ value: "7" }] });
  });

  it("is not recorded if it is rejected, but its acknowledgements take effect", () => {
    const at = new Fixture();
    const leased = put("a", "1", { lease: 7n });
    expect(at.once(leased, numbered(1, 1))).toMatchObject({ reason: "leaseNotFound" });
    expect(at.machine.stats().sessions).toBe(0);
    at.once(put("b", "1"), numbered(2, 1));
    expect(at.once(leased, numbered(3, 3))).toMatchObject({ reason: "leaseNotFound" });
    expect(at.once(put("b", "1"), numbered(2, 1))).toMatchObject(acknowledged);
    at.apply({ type: "leaseGrant", id: 7n, ttlSeconds: 60 });
    expect(at.once(leased, numbered(3, 3))).toMatchObject({ ok: true, revision: 3 });
  });

  it("is rejected if its sequence number is too far ahead, or below its own acknowledgement", () => {
    const at = new Fixture();
    expect(at.once(put("a", ""), numbered(SESSION_WINDOW, 1))).toMatchObject({ ok: true });
    for (const wrong of [numbered(SESSION_WINDOW + 1, 1), numbered(1, 2)])
      expect(at.once(put("a", ""), wrong)).toMatchObject({ reason: "numberInvalid" });
  });

  it("replaces acknowledged writes, so memory grows with the number of clients, not of writes", () => {
    const at = new Fixture();
    const write = (count: number, from: number): void => {
      for (let sequence = from; sequence < from + count; sequence += 1)
        for (let session = 0; session < 5; session += 1)
          at.once(put("a", ""), numbered(sequence, Math.max(1, sequence - 3), { session }));
    };
    write(10, 1);
    const { recordBytes } = at.machine.stats();
    write(1000, 11);
    expect(at.machine.stats()).toMatchObject({ sessions: 5, records: 0, recordBytes });
  });
});

describe("a session", () => {
  it("is retained until it has been idle for its TTL", () => {
    const at = new Fixture();
    at.once(put("a", ""), numbered(1, 1), 1000);
    at.once(put("a", ""), numbered(2, 1), 1000 + HOUR_MS - 1);
    // A member with a shorter TTL setting does not shorten the session.
    at.once(put("a", ""), numbered(3, 1, { ttlMs: 1 }), 1000 + HOUR_MS);
    const end = 1000 + 2 * HOUR_MS;
    expect(at.once(put("a", ""), numbered(1, 1, { ttlMs: 1 }), end - 1)).toMatchObject({ revision: 2, replayed: true });
    expect(at.once(put("a", ""), numbered(1, 1), end)).toEqual({
      ok: true,
      revision: 5,
      reply: { type: "put", previous: undefined },
    });
  });

  it("is removed after it expires, a few sessions with each later write", () => {
    const at = new Fixture();
    for (let session = 0; session < 100; session += 1) at.once(put("a", ""), numbered(1, 1, { session }));
    at.once(put("a", ""), numbered(1, 1, { session: 100 }), 2 * HOUR_MS);
    expect(at.machine.stats().sessions).toBe(99);
    for (let sequence = 2; sequence < 60; sequence += 1)
      at.once(put("a", ""), numbered(sequence, sequence, { session: 100 }), 2 * HOUR_MS);
    expect(at.machine.stats().sessions).toBe(1);
  });

  it("is rejected if the session table is full, while existing sessions keep working", () => {
    const at = new Fixture();
    const tight = { budgetBytes: 1 };
    at.once(put("a", ""), numbered(1, 1, tight));
    expect(at.once(put("a", ""), numbered(1, 1, { session: 2, ...tight }))).toMatchObject({ reason: "tooManyRecords" });
    expect(at.once(put("a", ""), named(3, 0, tight))).toMatchObject({ reason: "tooManyRecords" });
    expect(at.once(put("a", ""), numbered(2, 1, tight))).toMatchObject({ ok: true, revision: 3 });
    expect(at.once(put("a", ""), numbered(1, 1, { session: 2, ...tight }), 2 * HOUR_MS)).toMatchObject({ revision: 4 });
  });
});

describe("sessions in a checkpoint", () => {
  const count = 20 * PAGE_SESSIONS;

  /** Returns a function that sends a session's next write, acknowledging all earlier writes except the last. */
  function writer(): (at: Fixture, session: number, atMs: number) => Outcome {
    const sequences = new Map<number, number>();
    return (at, session, atMs) => {
      const sequence = (sequences.get(session) ?? 0) + 1;
      sequences.set(session, sequence);
      return at.once(put("a", ""), numbered(sequence, Math.max(1, sequence - 1), { session }), atMs);
    };
  }

  it("are restored from several incremental checkpoints, and then behave and expire as before", () => {
    const at = new Fixture();
    const write = writer();
    const pages = new Map<number, Uint8Array>();
    let meta = new Uint8Array();
    /** @returns how many pages of sessions were written. */
    const checkpoint = (meanwhile: () => void): number => {
      const frozen = at.machine.freeze({ onlyDirty: true });
      meanwhile();
      const dirty = pagesOf(frozen);
      for (const page of dirty) pages.set(page.number, page.bytes);
      meta = Uint8Array.from(frozen.meta);
      at.machine.checkpointed(frozen);
      frozen.close();
      return dirty.filter(({ number }) => isSessionPage(number)).length;
    };
    for (let session = 0; session < count; session += 1) write(at, session, 0);
    expect(checkpoint(() => write(at, 7, 0))).toBe(21);
    for (let session = 0; session < 200; session += 1) write(at, session, HOUR_MS / 2);
    expect(checkpoint(() => undefined)).toBe(4);
    write(at, 3, HOUR_MS / 2);
    expect(checkpoint(() => undefined)).toBe(1);
    const again = new Fixture();
    again.machine = load(
      [...pages].map(([number, page]) => ({ number, bytes: page })),
      meta,
    );
    again.machine.checkInvariants();
    const [next, nextAgain] = [writer(), writer()];
    for (const [step, hours] of [1.2, 4].entries())
      for (let session = 0; session < count; session += 1) {
        const name = count * (step + 1) + session;
        expect(nextAgain(again, name, hours * HOUR_MS)).toEqual(next(at, name, hours * HOUR_MS));
        expect(again.machine.stats()).toEqual(at.machine.stats());
      }
    expect(at.machine.stats().sessions).toBe(count);
    again.machine.checkInvariants();
  });

  it("leave no trace once they have expired", () => {
    const at = new Fixture();
    const write = writer();
    for (let session = 0; session < PAGE_SESSIONS; session += 1) write(at, session, 0);
    for (let session = 0; session < PAGE_SESSIONS; session += 1) write(at, count, 2 * HOUR_MS);
    at.reload();
    at.machine.checkInvariants();
    expect(at.machine.stats().sessions).toBe(1);
    write(at, 0, 2 * HOUR_MS);
    expect(at.machine.stats().sessions).toBe(2);
  });
});
