import { parseArgs } from "node:util";
import { launchBrowser } from "../support/browser.ts";
import { BUDGET_BYTES, builtBytes } from "../support/sizes.ts";
import { measureChanges, measureStatus } from "./page.ts";
import { report } from "./report.ts";
import { measureReads } from "./rest-reads.ts";
import { measureViewers } from "./viewers.ts";

// `npm run bench -- console [part …]` measures the console's cost in the browser and on a member. It exits with status
// 1 if a result exceeds its budget.

const { values, positionals } = parseArgs({
  options: { keys: { type: "string", default: "1000000" }, tabs: { type: "string", default: "50" } },
  allowPositionals: true,
});

await using browser = await launchBrowser();
const PARTS: Readonly<Record<string, () => Promise<void> | void>> = {
  sizes() {
    const { firstView, everything } = builtBytes();
    report("first view, after gzip", `${(firstView / 1000).toFixed(1)} KB`, firstView <= BUDGET_BYTES.firstView);
    report("everything, after gzip", `${(everything / 1000).toFixed(1)} KB`, everything <= BUDGET_BYTES.everything);
  },
  status: () => measureStatus(browser),
  changes: () => measureChanges(browser),
  reads: () => measureReads(),
  viewers: () => measureViewers(browser, Number(values.keys), Number(values.tabs)),
};

for (const name of positionals.length === 0 ? Object.keys(PARTS) : positionals) {
  const part = PARTS[name];
  if (part === undefined)
    throw new Error(`"${name}" is not a part of this benchmark; expected one of ${Object.keys(PARTS).join(", ")}`);
  await part();
}
