import { spawnSync } from "node:child_process";
import { parseArgs } from "node:util";

/** Runs the end-to-end tests. It handles `--level full` and passes all other arguments to vitest. */
const { values, tokens } = parseArgs({ options: { level: { type: "string" } }, strict: false, tokens: true });
const taken = new Set(
  tokens.flatMap((token) =>
    token.kind === "option" && token.name === "level"
      ? [token.index, ...(token.inlineValue === true ? [] : [token.index + 1])]
      : [],
  ),
);
const rest = process.argv.slice(2).filter((_, at) => !taken.has(at));
const env = { ...process.env, ...(typeof values.level === "string" ? { CONCORD_E2E_LEVEL: values.level } : {}) };
const { status } = spawnSync("vitest", ["run", "--config", "tools/test/vitest.e2e.config.ts", ...rest], {
  stdio: "inherit",
  env,
});
process.exitCode = status ?? 1;
