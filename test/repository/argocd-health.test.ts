import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { expect, it } from "vitest";
import { NOW, newCluster, runningCluster } from "../support/operator/observed.ts";
import { plan } from "../../operator/plan/plan.ts";
import type { Observed } from "../../operator/plan/observed.ts";

/** Fengari, a Lua interpreter, has no type declarations. */
const { lauxlib, lua, lualib, to_luastring } = createRequire(import.meta.url)("fengari") as {
  readonly lauxlib: { luaL_newstate(): object; luaL_dostring(state: object, text: Uint8Array): boolean };
  readonly lua: { lua_tojsstring(state: object, at: number): string };
  readonly lualib: { luaL_openlibs(state: object): void };
  readonly to_luastring: (text: string) => Uint8Array;
};

const SCRIPT = readFileSync(new URL("../../operator/gitops/argocd-health.lua", import.meta.url), "utf8");

/** Formats a value as a Lua expression. */
function literal(value: unknown): string {
  if (Array.isArray(value)) return `{${value.map(literal).join(",")}}`;
  if (typeof value !== "object" || value === null) return value === undefined ? "nil" : JSON.stringify(value);
  const fields = Object.entries(value).map(([key, field]) => `[${JSON.stringify(key)}]=${literal(field)}`);
  return `{${fields.join(",")}}`;
}

/** Returns the health that Argo CD would show for an object. */
function healthOf(object: object): string {
  const state = lauxlib.luaL_newstate();
  lualib.luaL_openlibs(state);
  const text = `obj=${literal(object)}\nlocal health=(function()\n${SCRIPT}\nend)()\nreturn health.status`;
  const failed = lauxlib.luaL_dostring(state, to_luastring(text));
  const response = lua.lua_tojsstring(state, -1);
  if (failed) throw new Error(response);
  return response;
}

const planned = (observed: Observed): object => {
  const { generation } = observed.cluster;
  return { metadata: { generation }, status: plan(observed, NOW).status };
};

const unready = { pod: { ready: false } };

it.each([
  ["that is not reconciled yet", { metadata: { generation: 1 }, status: { observedGeneration: -1 } }, "Progressing"],
  ["that is bootstrapping", planned(newCluster()), "Progressing"],
  ["in a steady state", planned(runningCluster({ replicas: 3 }, [1, 2, 3])), "Healthy"],
  ["that is scaling up", planned(runningCluster({ replicas: 5 }, [1, 2, 3])), "Progressing"],
  ["that is hibernating", planned({ ...runningCluster({ replicas: 0 }, [1, 2, 3]), pods: [], reports: [] }), "Healthy"],
  ["that is paused", planned(runningCluster({ replicas: 3, paused: true }, [1, 2, 3])), "Suspended"],
  ["without a quorum", planned(runningCluster({ replicas: 3 }, [1, 2, 3], { 1: unready, 2: unready })), "Degraded"],
])("Argo CD shows the health of a cluster %s", (_, object, health) => {
  expect(healthOf(object)).toBe(health);
});
