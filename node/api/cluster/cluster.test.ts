import { expect, test } from "vitest";
import { loadConfiguration } from "../../config/load.ts";
import { Contacts, silentSince } from "./contacts.ts";
import { History } from "./history.ts";
import type { MemberStep } from "./report.ts";
import { compareSettings, settingsHash, formatSettings, withoutSecrets } from "./settings.ts";
import { fullInMs, lastingSince } from "./recorder.ts";

const step = (at: number, more: Partial<MemberStep> = {}): MemberStep => ({
  atMs: at * 10_000,
  databaseBytes: 0,
  writesPerSecond: 1,
  readsPerSecond: 0,
  loopDelayP99Ms: 0,
  ...more,
});
const steps = (length: number, more: (at: number) => Partial<MemberStep>): MemberStep[] =>
  Array.from({ length }, (_, at) => step(at, more(at)));

test("reports a hung member as unresponsive since its last contact", () => {
  const contacts = new Contacts();
  const look = (answers: boolean, nowMs: number) =>
    contacts.look({ members: [{ id: "b", answers }], commitIndex: nowMs }, nowMs);
  expect(look(true, 1_000)).toEqual([]);
  contacts.pinged("b", 1, 2_000);
  expect(look(false, 14_000)).toEqual([{ id: "b", answers: false, atMs: 2_000 }]);
  expect(contacts.behindMs(1_000, 20_000)).toBe(6_000);
  // A member that started later knows less.
  expect(silentSince([...contacts.silences, { id: "b", sinceMs: 90_000, hasResponded: false }])).toBe(2_000);
  expect(look(true, 21_000)).toEqual([{ id: "b", answers: true, atMs: 21_000 }]);
});

test("reports a problem after five minutes, and does not clear it after one good sample", () => {
  const isSlow = ({ syncP99Ms = 0 }: MemberStep): boolean => syncP99Ms > 25;
  const slow = steps(40, (at) => ({ syncP99Ms: at >= 10 && at < 39 ? 30 : 1 }));
  expect(lastingSince(slow.slice(0, 25), isSlow, undefined)).toBeUndefined();
  expect(lastingSince(slow, isSlow, undefined)).toBe(100_000);
  expect(lastingSince(slow, isSlow, 7)).toBe(7);
  expect(lastingSince(slow, () => false, 7)).toBeUndefined();
});

test("forecasts growth, excluding the space that compaction reclaims", () => {
  const growing = steps(360, (at) => ({ databaseBytes: at }));
  expect(fullInMs(growing, 1_359)).toBe(10_000_000);
  expect(fullInMs(growing.slice(0, 60), 1_359)).toBeUndefined();
  const compacted = steps(360, (at) => ({ databaseBytes: at % 36 }));
  expect(fullInMs(compacted, 40)).toBeUndefined();
});

test("the history deduplicates events, sums samples across members and returns only new items", () => {
  const history = new History();
  const stopped = (seenBy: string, atMs: number) => ({ type: "stoppedResponding", member: "c", seenBy, atMs });
  history.add("a", { events: [stopped("a", 1), stopped("a", 9), { type: "newer" }], steps: [step(1), step(2)] });
  const first = history.after(undefined);
  history.add("b", { events: [stopped("b", 2)], steps: [step(1, { writeP99Ms: 4 })] });
  expect(first.events).toHaveLength(2);
  expect(history.after(history.positionOf(first.cursor))).toMatchObject({
    isComplete: false,
    events: [],
    steps: [{ atMs: 10_000, writesPerSecond: 2, writeP99Ms: 4, members: [{ name: "a" }, { name: "b" }] }],
  });
  expect(new History().positionOf(first.cursor)).toBeUndefined();
});

test("settings report their source and where members differ", () => {
  const a = loadConfiguration(["--name=a", "--log-level=info"], {});
  const readFile = () => Buffer.from("log-level: debug");
  const b = loadConfiguration(["--config-file=b.yaml"], { CONCORD_NAME: "b" }, { readFile });
  const settings = compareSettings([a, b].map((each) => [each.name, formatSettings(each)]));
  expect(settings.filter(({ differs }) => differs)).toMatchObject([
    { name: "log-level", values: [{ from: "flag" }, { member: "b", from: "file", value: "debug" }] },
  ]);
  expect(settings[0]).toMatchObject({ name: "name", isPerMember: true, values: [{}, { from: "variable" }] });
  expect(settingsHash(a)).toBe(settingsHash(loadConfiguration([], {})));
  expect(settingsHash(a)).not.toBe(settingsHash(b));
  expect(withoutSecrets('"otlp-endpoint" in line 1 is "ftp://u:hush@x"')).not.toContain("hush");
});
