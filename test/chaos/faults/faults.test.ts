import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { packagePath } from "../../../common/package.ts";
import type { ClientResult, Operation } from "../../../node/verify/calls.ts";
import { History } from "../../../node/verify/history.ts";
import { programPath } from "../../repository/programs.ts";
import { Child } from "../../support/child.ts";
import { IS_DEEP } from "../../support/depth.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { missingSupport } from "./hosts.ts";
import { MUTANTS } from "./mutants.ts";
import { buildPorcupine, runPorcupine } from "./porcupine.ts";

test.each(MUTANTS)("the mutant $name matches its source exactly once", ({ file, find }) => {
  expect(readFileSync(packagePath(file), "utf8").split(find)).toHaveLength(2);
});

type Step = readonly [Operation, ClientResult];

const OK = { type: "ok", revision: 1 } as const;
const UNKNOWN = { type: "unknown" } as const;
const put = (value: string, result: ClientResult = OK): Step => [{ type: "put", key: "r0", value }, result];
const get = (value?: string): Step => [{ type: "get", key: "r0" }, { ...OK, value }]; // prettier-ignore
const LOST_DELETE: Step = [{ type: "delete", key: "r0" }, UNKNOWN];
const putIfAbsent = (found: string, succeeded: boolean): Step => [
  { type: "cas", condition: { key: "r0", value: undefined }, reads: ["r0"], puts: [{ key: "r0", value: "new" }] },
  { ...OK, succeeded, rows: [{ key: "r0", value: found }] },
];
const PUT_BOTH: Step = [
  { type: "txn", reads: ["t0"], puts: ["t0", "t1"].map((key) => ({ key, value: `${key} value` })) },
  UNKNOWN,
];
const getBoth = (...values: (string | undefined)[]): Step => [
  { type: "txn", reads: ["t0", "t1"], puts: [] },
  { ...OK, succeeded: true, rows: values.map((value, at) => ({ key: `t${at}`, value })) },
];

const LEGAL: readonly Step[][] = [
  [put("a", UNKNOWN), put("b"), get("b"), get("a")],
  [put("a"), put("b", UNKNOWN), get("a")],
  [LOST_DELETE, put("a"), putIfAbsent("a", false), get()],
  [PUT_BOTH, getBoth(undefined, undefined), getBoth("t0 value", "t1 value")],
];
const ILLEGAL: readonly Step[][] = [
  [put("a"), put("b"), get("a")],
  [put("a", { type: "failed" }), get("a")],
  [get("a"), put("a", UNKNOWN)],
  [put("a", UNKNOWN), get("a"), put("b"), get("a")],
  [LOST_DELETE, put("a"), get(), put("b"), get()],
  [put("a"), get(), LOST_DELETE],
  [put("a"), putIfAbsent("a", true)],
  [PUT_BOTH, getBoth("t0 value", undefined)],
];

test.runIf(IS_DEEP)("Porcupine accepts exactly the linearizable histories", { timeout: 300_000 }, async ({ skip }) => {
  skip(programPath("go") === undefined, "Go is not on the PATH");
  const directory = temporaryFolder();
  buildPorcupine(directory);
  const histories = [...ILLEGAL, ...LEGAL].map((steps) => {
    let now = 0;
    const history = new History(() => (now += 1));
    for (const [operation, result] of steps) history.begin(operation)(result);
    return history;
  });
  const { illegal, undecided } = await runPorcupine(directory, histories, directory);
  expect([illegal.map((key) => Number.parseInt(key)), undecided]).toEqual([[...ILLEGAL.keys()], []]);
});

test.runIf(IS_DEEP)(
  "a cluster stays linearizable while its leader is cut off",
  { timeout: 600_000 },
  async ({ skip }) => {
    const missing = missingSupport();
    skip(missing !== undefined, missing);
    const flags = ["--faults=one-way", "--products=concord", "--seconds=1", "--rate=200"];
    const env = { ...process.env, CONCORD_TEST_TIME_SCALE: "3" };
    const output = await Child.node([join(import.meta.dirname, "faults.ts"), ...flags], { env }).output();
    expect(output).toContain("runs with problems: 0");
    expect(output).toMatch(/elections \d.*dropped packets \d/);
  },
);
