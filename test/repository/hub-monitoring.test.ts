import { execFileSync } from "node:child_process";
import { load } from "js-yaml";
import { expect, test } from "vitest";
import { ROUTES } from "../../hub/api/routes.ts";
import { startTestHub } from "../support/hub/hub.ts";
import { headings, textOf } from "./documents.ts";
import { buildHubDashboard } from "../../tools/generate/hub-dashboard.ts";
import { programPath } from "./programs.ts";

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly annotations: { readonly runbook_url: string };
}

const { groups } = load(textOf("charts/concord-hub/files/rules.yaml")) as { groups: { rules: Rule[] }[] };
const RULES = groups.flatMap(({ rules }) => rules);
const { panels } = buildHubDashboard() as { panels: { targets: { expr: string }[] }[] };
const PANEL_QUERIES = panels.flatMap(({ targets }) => targets.map(({ expr }) => expr));
const QUERIES = [...RULES.map(({ expr }) => expr), ...PANEL_QUERIES].join("\n");
const promtool = programPath("promtool");

test("the alerts and the dashboard use only metrics and operations that a hub has", async () => {
  await using hub = await startTestHub();
  const { text } = await hub.call(undefined, "GET /metrics");
  const used = QUERIES.match(/\b(concord|process)_\w+/g)!.map((name) => name.replace(/_bucket$/, ""));
  expect(used.filter((name) => !text.includes(`# TYPE ${name} `))).toEqual([]);
  const operations = QUERIES.match(/(?<=operation[=!]~?")[^"]+/g)!.flatMap((names) => names.split("|"));
  expect(operations.filter((name) => !ROUTES.some(({ id }) => id === name))).toEqual([]);
});

test("every alert has a runbook and a unit test", () => {
  const page = "docs/hub/runbooks.md";
  const sections = headings(page).filter((heading) => heading.startsWith("concordhub"));
  expect(RULES.map(({ alert }) => alert.toLowerCase())).toEqual(sections);
  expect(RULES.map(({ annotations }) => annotations.runbook_url.split(`/${page}#`)[1])).toEqual(sections);
  const tests = textOf("test/repository/hub-rules.test.yaml");
  expect(RULES.filter(({ alert }) => !tests.includes(`alertname="${alert}"`))).toEqual([]);
});

test.skipIf(promtool === undefined)("the dashboard's queries are valid PromQL", () => {
  const rules = PANEL_QUERIES.map((query, at) => ({
    record: `panel:${at}`,
    expr: query.replaceAll("$__rate_interval", "5m"),
  }));
  const input = JSON.stringify({ groups: [{ name: "panels", rules }] });
  expect(execFileSync(promtool!, ["check", "rules"], { input }).toString()).toContain(`${rules.length} rules found`);
});
