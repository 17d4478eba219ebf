import { expect, test } from "vitest";
import { DELIVERY_LIMITS } from "../../hub/delivery/schema.ts";
import { LIMITS as HISTORY_LIMITS } from "../../hub/history/model/limits.ts";
import { ERROR_TABLE } from "../../common/errors.ts";
import { SETTING_NAMES } from "../../node/config/schema.ts";
import { metricDescriptions } from "../../tools/generate/metrics.ts";
import { LIMITS } from "../../tools/generate/limits.ts";
import { HUB_ERROR_GROUPS } from "../../tools/generate/hub-errors.ts";
import { HUB_LIMIT_GROUPS } from "../../tools/generate/hub-limits.ts";
import { FILES, textOf } from "./documents.ts";

test("every limit names metrics, settings and errors that exist", () => {
  const names = new Set(metricDescriptions().map(({ name }) => name));
  for (const { what, bound, beyond = "", metrics = [] } of LIMITS) {
    expect(metrics.length, what).toBeGreaterThan(0);
    expect(metrics.filter((name) => !names.has(name))).toEqual([]);
    if (typeof bound !== "string") expect(bound.filter((name) => !SETTING_NAMES.includes(name))).toEqual([]);
    expect((beyond.match(/CONCORD_\w+/g) ?? []).filter((code) => !(code in ERROR_TABLE))).toEqual([]);
  }
});

test("every setting that is a limit is in the list", () => {
  const named = new Set(LIMITS.flatMap(({ bound }) => (typeof bound === "string" ? [] : bound)));
  const limits = SETTING_NAMES.filter((name) => /^max|BytesMax$|^quota/.test(name));
  expect(limits.filter((name) => !named.has(name))).toEqual([]);
});

const HUB_CODES = HUB_ERROR_GROUPS.flatMap(([, codes]) => Object.keys(codes));

test("every limit of the hub names metrics and errors that the manual lists for the hub", () => {
  const known = [...HUB_CODES, ...(textOf("docs/reference/metrics.md").match(/concord_hub_\w+/g) ?? [])];
  const named = JSON.stringify(HUB_LIMIT_GROUPS).match(/CONCORD_\w+|concord_\w+/g) ?? [];
  expect(named.length).toBeGreaterThan(0);
  expect(named.filter((name) => !known.includes(name))).toEqual([]);
});

test("every limit of the history and of delivery is in the hub's list", () => {
  const used: string[] = textOf("tools/generate/hub-limits.ts").match(/(?<=LIMITS\.)\w+/g) ?? [];
  expect(Object.keys({ ...HISTORY_LIMITS, ...DELIVERY_LIMITS }).filter((name) => !used.includes(name))).toEqual([]);
});

test("every error code that the hub raises is in the hub's list", () => {
  const sources = FILES.filter((path) => /^hub\/.*(?<!\.test)\.ts$/.test(path));
  const raised = sources.flatMap((path) => textOf(path).match(/(?<=new ConcordError\(\s*")\w+/g) ?? []);
  expect(raised.length).toBeGreaterThan(0);
  expect(raised.filter((code) => !HUB_CODES.includes(code))).toEqual([]);
});
