import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { CONSOLE_FILES } from "../../../tools/build/console.ts";

/** The budgets apply to gzipped sizes. */
export const BUDGET_BYTES = { firstView: 75_000, everything: 160_000 };

const textOf = (name: string): string => readFileSync(join(CONSOLE_FILES, name), "utf8");
const bytesOf = (names: Iterable<string>): number =>
  [...names].reduce((sum, name) => sum + statSync(join(CONSOLE_FILES, `${name}.gz`)).size, 0);

/** Returns the gzipped size of the build. The first view is the HTML page, the overview and their static imports. */
export function builtBytes(): typeof BUDGET_BYTES {
  const all = readdirSync(CONSOLE_FILES).filter((name) => !name.endsWith(".gz"));
  const overview = all.filter((name) => name.startsWith("overview-"));
  if (overview.length === 0) throw new Error("The build has no overview");
  const first = new Set(["index.html", ...overview]);
  for (const name of first)
    for (const [, other = ""] of textOf(name).matchAll(/(?:from ?|import ?|src=|href=)"\.\/([^"]+)"/g))
      first.add(other);
  return { firstView: bytesOf(first), everything: bytesOf(all) };
}
