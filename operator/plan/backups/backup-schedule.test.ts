import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { NOW } from "../../../test/support/operator/observed.ts";
import type { ConcordBackupScheduleSpec } from "../../api/v1alpha1/backup.ts";
import type { BackupInfo } from "./backup.ts";
import { type ObservedSchedule, planSchedule } from "./backup-schedule.ts";
import { conditionOf } from "../status/condition-list.ts";
import { formatTime } from "../time.ts";

const HOUR = 3_600_000;
const fields = { clusterRef: { name: "demo" }, destination: { volume: { claimName: "nas" } } };

/** Returns a backup that was taken the given number of hours ago. */
function backup(hours: number, outcome: "True" | "False" | "Unknown" = "True"): BackupInfo {
  const at = NOW - hours * HOUR;
  const time = formatTime(at);
  const condition = { type: "Succeeded", status: outcome, lastTransitionTime: time, reason: "r", message: "" };
  return {
    name: `b${hours}`,
    namespace: "default",
    uid: `u${hours}`,
    generation: 1,
    resourceVersion: "1",
    createdAt: at,
    deleting: false,
    labels: {},
    annotations: {},
    finalizers: [],
    spec: fields,
    status: { conditions: [condition], ...(outcome === "True" ? { completionTime: time } : {}) },
  };
}

const names = (backups: readonly BackupInfo[]): string[] => backups.map(({ name }) => name);

function observed(parts: {
  readonly spec?: Partial<ConcordBackupScheduleSpec>;
  readonly last?: number;
  readonly before?: number;
  readonly backups?: readonly BackupInfo[];
  readonly fault?: string;
}): ObservedSchedule {
  return {
    schedule: {
      name: "hourly",
      namespace: "default",
      uid: "s",
      generation: 1,
      resourceVersion: "1",
      deleting: false,
      createdAt: NOW - 24 * HOUR,
      spec: { ...fields, schedule: "0 * * * *", immediate: false, ...parts.spec },
      status: {
        ...(parts.before === undefined ? {} : { lastScheduleTime: formatTime(parts.before) }),
        backups: names(parts.backups ?? []),
      },
    },
    backups: parts.backups ?? [],
    runs: { last: parts.last ?? NOW - 60_000, next: NOW + HOUR, fault: parts.fault },
  };
}

describe("a schedule", () => {
  describe("whose cluster's name was corrected", () => {
    const before = NOW - 60_000;
    const { status: waiting } = backup(1, "Unknown");
    const health = { ...waiting.conditions![0]!, type: "Healthy", status: "False" as const };
    const typo = {
      ...backup(1),
      name: `hourly-${before / 60_000}`,
      spec: { ...fields, clusterRef: { name: "dmeo" } },
      status: { conditions: [...waiting.conditions!, health] },
    };

    it("runs again, and then deletes the backup that waits for the misspelled cluster", () => {
      expect(planSchedule(observed({ before, last: NOW, backups: [typo] }), NOW).create).toMatchObject({
        spec: fields,
      });
      expect(planSchedule(observed({ before, backups: [typo] }), NOW)).toMatchObject({
        create: undefined,
        remove: [typo],
      });
    });

    it("repeats an immediate first backup once", () => {
      const corrected = observed({ before, backups: [typo], spec: { immediate: true } });
      const { create, status, remove } = planSchedule(corrected, NOW);
      expect([create?.metadata.name, remove]).toEqual([`hourly-${NOW / 60_000}`, []]);
      expect(conditionOf(status.conditions, "Healthy")?.reason).toBe("FirstBackup");
      const next = planSchedule({ ...corrected, schedule: { ...corrected.schedule, status } }, NOW);
      expect(next).toMatchObject({ create: undefined, remove: [typo] });
    });
  });

  it("schedule-missed-runs-collapse: creates one backup for any number of missed runs, named after the run", () => {
    const { create, status, requeueAfterMs } = planSchedule(observed({ before: NOW - 10 * HOUR }), NOW);
    expect(create).toMatchObject({
      metadata: { name: `hourly-${NOW / 60_000 - 1}`, labels: { "concord.io/schedule": "hourly" } },
      spec: fields,
    });
    expect(status).toMatchObject({
      lastScheduleTime: formatTime(NOW - 60_000),
      nextScheduleTime: formatTime(NOW + HOUR),
    });
    expect(requeueAfterMs).toBe(HOUR);
  });

  it("warns when backups are no longer encrypted, as after a rollback of the CRDs", () => {
    const spec = { destination: { ...fields.destination, sealKeySecretRef: { name: "key" } } };
    const labels = planSchedule(observed({ spec }), NOW).create?.metadata.labels ?? {};
    const reasons = (parts: Parameters<typeof observed>[0]): string[] =>
      planSchedule(observed(parts), NOW).events.map(({ reason }) => reason);
    const backups = [{ ...backup(2), labels }, backup(1)];
    expect(reasons({ backups })).toEqual(["BackupBegins", "BackupNotEncrypted"]);
    expect(reasons({ backups, spec })).toEqual(["BackupBegins"]);
    expect(reasons({ backups: [backup(1)] })).toEqual(["BackupBegins"]);
  });

  it.each([
    ["the run has already happened", { before: NOW - 60_000 }],
    ["the last run predates the schedule", { last: NOW - 25 * HOUR }],
    ["another backup is running", { backups: [backup(1, "Unknown")] }],
    ["it is suspended", { spec: { suspend: true } }],
    ["it is invalid", { fault: "out of range" }],
  ])("creates no backup when %s", (_, parts) => {
    expect(planSchedule(observed(parts), NOW).create).toBeUndefined();
  });

  it("emits one Event when it is invalid", () => {
    const first = observed({ fault: '"Europe/Berln" is not a valid time zone' });
    const { events, status } = planSchedule(first, NOW);
    expect(events).toMatchObject([{ type: "Warning", reason: "InvalidSchedule", message: first.runs.fault }]);
    expect(planSchedule({ ...first, schedule: { ...first.schedule, status } }, NOW).events).toEqual([]);
  });

  it("takes one backup after a failed drill", () => {
    const failed = { ...observed({ before: NOW - HOUR, last: NOW - HOUR }), repairTime: formatTime(NOW - 1000) };
    const { create, status } = planSchedule(failed, NOW);
    expect(create).toBeDefined();
    expect(planSchedule({ ...failed, schedule: { ...failed.schedule, status } }, NOW).create).toBeUndefined();
  });

  it("proves a changed destination with a backup", () => {
    const before = NOW - HOUR;
    const backups = [{ ...backup(1), name: `hourly-${before / 60_000}` }];
    const runFor = (claimName: string) =>
      planSchedule(
        observed({ before, last: before, backups, spec: { immediate: true, destination: { volume: { claimName } } } }),
        NOW,
      ).create;
    expect(runFor("nas")).toBeUndefined();
    expect(runFor("other")).toBeDefined();
  });

  it("starts a single backup immediately by default", () => {
    const spec = { immediate: undefined as never };
    expect(planSchedule(observed({ spec, last: NOW - 25 * HOUR }), NOW).create).toBeDefined();
    expect(planSchedule(observed({ spec, last: NOW - 25 * HOUR, before: NOW - 1 }), NOW).create).toBeUndefined();
  });

  it.each([
    ["that starts immediately", { spec: { immediate: true }, last: NOW - 25 * HOUR }],
    ["that starts immediately after a scheduled time", { spec: { immediate: true } }],
    ["that is due", {}],
  ])("gives a backup %s the same name a minute later if the status was lost or stale", (_, parts) => {
    const [first, again] = [NOW, NOW + 60_000].map((now) => planSchedule(observed(parts), now).create?.metadata.name);
    expect(first).toBeDefined();
    expect(again).toBe(first);
  });

  it("reports why it is invalid", () => {
    const { conditions } = planSchedule(observed({ fault: '"0 25 * * *": out of range' }), NOW).status;
    expect(conditionOf(conditions, "Ready")).toMatchObject({ status: "False", reason: "InvalidSchedule" });
  });
});

describe("backups that a schedule does not own", () => {
  const due = `hourly-${NOW / 60_000 - 1}`;
  const labelled = { labels: { "concord.io/schedule": "hourly" } };

  it("do not displace its backups from the retention policy", () => {
    const backups = [backup(3), backup(4)];
    const { schedule, ...rest } = observed({ before: NOW, backups, spec: { retention: { keepLast: 2 } } });
    const foreign = [1, 2].map((hours) => ({ ...backup(hours), ...labelled }));
    const plan = planSchedule({ ...rest, schedule, backups: [...backups, ...foreign] }, NOW);
    expect(plan.remove).toEqual([]);
    expect(plan.status).toMatchObject({ backups: ["b3", "b4"], lastSuccessfulTime: formatTime(NOW - 3 * HOUR) });
  });

  it("only cause one run to be skipped when they have its name", () => {
    const spec = { ...fields, destination: { volume: { claimName: "theirs" } } };
    const taken = { ...backup(1), ...labelled, name: due, spec };
    const { status, create, events } = planSchedule({ ...observed({}), backups: [taken] }, NOW);
    expect(create).toBeUndefined();
    expect(status).toMatchObject({ backups: [], lastScheduleTime: formatTime(NOW - 60_000) });
    expect(events).toMatchObject([{ type: "Warning", reason: "BackupNameTaken" }]);
  });

  it("schedule-already-exists-continues: are adopted if the operator crashed before recording their names", () => {
    const made = { ...backup(0, "Unknown"), name: due };
    const { status, create } = planSchedule({ ...observed({}), backups: [made] }, NOW);
    expect(create).toBeUndefined();
    expect(status).toMatchObject({ backups: [due], active: due });
  });
});

describe("a restored schedule", () => {
  /** Returns a backup that was restored together with the schedule, a day ago. */
  function restored(hours: number, outcome: "True" | "False" = "True", clusterID = "lost"): BackupInfo {
    const { status, ...original } = backup(hours, outcome);
    const name = `hourly-${hours}`;
    return {
      ...original,
      name,
      createdAt: NOW - 24 * HOUR,
      labels: { "concord.io/schedule": "hourly" },
      annotations: { "concord.io/backup-record": JSON.stringify({ name, namespace: "default", uid: "original" }) },
      status: { ...status, startTime: formatTime(original.createdAt), clusterID },
    };
  }
  const spec = { retention: { keepLast: 2 } };

  it("takes back its backups, and prunes them by their original times", () => {
    const failed = [44, 41, 43, 42].map((hours) => restored(hours, "False"));
    const backups = [restored(32), restored(30), restored(31), ...failed];
    const plan = planSchedule({ ...observed({ before: NOW, spec }), backups }, NOW);
    expect(plan.status).toMatchObject({ backups: names(backups), lastSuccessfulBackup: "hourly-30" });
    expect(names(plan.remove)).toEqual(["hourly-32", "hourly-44"]);
  });

  it("keeps them beside the backups of a cluster that began empty, and names the last one", () => {
    const own = [1, 2].map((hours) => ({ ...backup(hours), status: { ...backup(hours).status, clusterID: "empty" } }));
    const parts = observed({ before: NOW, spec, backups: own });
    const { remove, status } = planSchedule({ ...parts, backups: [...own, restored(30), restored(31)] }, NOW);
    expect(remove).toEqual([]);
    expect(conditionOf(status.conditions, "Ready")?.message).toContain("earlier cluster lost is hourly-30");
  });

  it.each([
    ["claims to be newer than the schedule", restored(1)],
    ["appeared long after it", { ...restored(30), createdAt: NOW + 1 }],
    ["was left by a deleted schedule of the same name", { ...restored(30), annotations: {} }],
    ["is of another cluster", { ...restored(30), spec: { ...fields, clusterRef: { name: "other" } } }],
  ])("does not take a backup that %s", (_, other) => {
    expect(planSchedule({ ...observed({ before: NOW }), backups: [other] }, NOW).status.backups).toEqual([]);
  });
});

it("a schedule tracks a new backup before it is cached, and forgets deleted ones", () => {
  const { schedule, ...rest } = observed({ before: NOW - 60_000 });
  const made = `hourly-${NOW / 60_000 - 1}`;
  const status = { ...schedule.status, backups: ["gone", made] };
  const plan = planSchedule({ ...rest, schedule: { ...schedule, status } }, NOW);
  expect(plan.create).toBeUndefined();
  expect(plan.status.backups).toEqual([made]);
});

it("a schedule is requeued at least hourly, however distant its next run is", () => {
  const monthly = observed({ before: NOW });
  const plan = planSchedule({ ...monthly, runs: { ...monthly.runs, next: NOW + 30 * 24 * HOUR } }, NOW);
  expect(plan.requeueAfterMs).toBe(HOUR);
});

describe("retention", () => {
  const before = NOW;

  it("keeps the most recent backups", () => {
    const backups = [backup(3), backup(1), backup(4), backup(2)];
    expect(
      names(planSchedule(observed({ before, backups, spec: { retention: { keepLast: 2 } } }), NOW).remove),
    ).toEqual(["b3", "b4"]);
  });

  it("keeps the backups of a former cluster with the same name, however many the new one takes", () => {
    const of = (clusterID: string, ...hours: number[]) =>
      hours.map((each) => ({ ...backup(each), status: { ...backup(each).status, clusterID } }));
    const backups = [...of("new", 1, 2, 3), ...of("lost", 50, 51, 52)];
    const removed = names(
      planSchedule(observed({ before, backups, spec: { retention: { keepLast: 2 } } }), NOW).remove,
    );
    expect(removed).toEqual(["b3", "b52"]);
  });

  it("never deletes the newest successful backup, however old", () => {
    const backups = [backup(50), backup(60), backup(1, "False")];
    const spec = { retention: { maxAgeSeconds: 3600 } };
    expect(names(planSchedule(observed({ before, backups, spec }), NOW).remove)).toEqual(["b60"]);
  });

  const removedBy = (
    retention: NonNullable<ConcordBackupScheduleSpec["retention"]>,
    hours: readonly number[],
  ): string[] => {
    const backups = hours.map((each) => backup(each));
    return names(planSchedule(observed({ before, backups, spec: { retention } }), NOW).remove);
  };

  it("keeps 7 backups by default, but all of 30 days if only that age is set", () => {
    const hours = [1, 2, 3, 4, 5, 6, 7, 8, 720, 721];
    expect(removedBy({}, hours)).toEqual(["b8", "b720", "b721"]);
    expect(removedBy({ maxAgeSeconds: 2_592_000 }, hours)).toEqual(["b721"]);
  });

  it("deletes a backup only for a limit that applies, and none that a default of 7 would keep", async () => {
    const count = fc.integer({ min: 1, max: 12 });
    const seconds = fc.integer({ min: 1, max: 2_000 }).map((hours) => hours * 3_600);
    const fields = { keepLast: count, maxAgeSeconds: seconds, keepDaily: count, keepWeekly: count, keepMonthly: count };
    const ages = fc.uniqueArray(fc.nat(2_000), { maxLength: 40, size: "max" });
    const property = fc.property(fc.record(fields, { requiredKeys: [] }), ages, (retention, hours) => {
      const removed = removedBy(retention, hours);
      const { keepLast, maxAgeSeconds } = retention;
      const countMax = keepLast ?? (maxAgeSeconds === undefined ? 7 : Infinity);
      const beyond = hours
        .toSorted((a, b) => a - b)
        .filter((age, at) => at > 0 && (at >= countMax || age * 3_600 > (maxAgeSeconds ?? Infinity)));
      expect(beyond.map((age) => `b${age}`)).toEqual(expect.arrayContaining(removed));
      expect(removedBy({ keepLast: 7, ...retention }, hours)).toEqual(expect.arrayContaining(removed));
    });
    await fc.assert(property, { seed: 1, numRuns: 100 });
  });

  it("keeps daily, weekly and monthly backups", () => {
    // NOW is Friday, 2027-01-15, 08:00 UTC.
    const days = [0, 1, 2, 4, 5, 11, 12, 20, 60];
    const backups = days.flatMap((day) => [backup(day * 24), backup(day * 24 + 1)]);
    const stay = (retention: object) => {
      const { remove } = planSchedule(
        observed({ before, backups, spec: { retention: { keepLast: 1, ...retention } } }),
        NOW,
      );
      return names(backups.filter((each) => !remove.includes(each)));
    };
    expect(stay({ keepDaily: 3 })).toEqual(["b0", "b24", "b48"]);
    expect(stay({ keepWeekly: 3 })).toEqual(["b0", "b120", "b288"]);
    expect(stay({ keepMonthly: 3 })).toEqual(["b0", "b480", "b1440"]);
  });

  it("keeps the most recent failed backups", () => {
    const backups = [1, 2, 3, 4, 5].map((hours) => backup(hours, "False"));
    expect(names(planSchedule(observed({ before, backups }), NOW).remove)).toEqual(["b4", "b5"]);
  });
});
