import { join } from "node:path";
import { expect } from "vitest";
import { parseImage } from "../../tools/kubernetes/image.ts";
import { imageFlags } from "../../tools/kubernetes/plan.ts";
import { ROOT } from "../compat/released/checkout.ts";
import { Release } from "../compat/released/release.ts";
import { temporaryFolder } from "../support/folder.ts";
import { LOAD_VALUES, prepareHubLoad, startHubLoad } from "./support/hub.ts";
import { kubectl, run } from "./support/kubectl.ts";
import { OPERATOR_NAMESPACE, TAKE_OVER } from "./support/operator.ts";
import { scenario, Stage } from "./support/scenario.ts";

const PREVIOUS = new Release("0.3.0");
const stage = new Stage("concord-e2e-upgrade");
const NAMESPACES = { "concord-operator": OPERATOR_NAMESPACE, "concord-hub": stage.namespace };
type Chart = keyof typeof NAMESPACES;

/** Runs a command of Helm on a release, and waits until its objects are ready. */
const helm = (command: string, chart: Chart, args: readonly string[], input = ""): Promise<string> =>
  run("helm", [command, chart, ...args, `--namespace=${NAMESPACES[chart]}`, "--wait", "--timeout=180s"], {
    input,
    timeoutMs: 200_000,
  });

const imageOf = (chart: Chart): Promise<string> =>
  kubectl("-n", NAMESPACES[chart], "get", `deployment/${chart}`, "-o", "jsonpath={..containers[0].image}");

/** Returns a folder with the charts of the previous release, from this repository's history. */
async function previousCharts(): Promise<string> {
  const { commit } = PREVIOUS.json("release.json") as { readonly commit: string };
  const folder = temporaryFolder();
  await run("git", ["-C", ROOT, "archive", `--output=${folder}/charts.tar`, commit, "charts"]);
  await run("tar", ["-xf", `${folder}/charts.tar`, "-C", folder]);
  return join(folder, "charts");
}

scenario(
  "both charts are upgraded from the previous release and rolled back under load",
  { level: "full", needs: "previous" },
  async () => {
    const previous = process.env["CONCORD_E2E_PREVIOUS"]!;
    const charts = await previousCharts();
    const install = (chart: Chart, values: object): Promise<string> => {
      const flags = ["--values=-", ...TAKE_OVER, ...imageFlags(parseImage(previous))];
      return helm("install", chart, [join(charts, chart), ...flags], JSON.stringify(values));
    };
    await stage.operator().uninstall();
    await install("concord-operator", {});
    await prepareHubLoad(stage.namespace);
    await install("concord-hub", LOAD_VALUES);
    const store = stage.cluster("concord-hub-store");
    await store.waitReady();

    const messages = await startHubLoad(stage.namespace, stage.image);
    const figures = await stage.underLoad(
      store,
      async (writes) => {
        const check = async (chart: Chart, image: string): Promise<void> => {
          expect(await imageOf(chart)).toBe(image);
          // Applying a change proves that the new operator is working.
          if (chart === "concord-operator")
            await store.patch({ config: { logLevel: image === previous ? "info" : "warn" } });
          await store.waitReady();
          await Promise.all([writes.writes(50), messages.writes(64)]);
        };
        for (const chart of ["concord-operator", "concord-hub"] as const) {
          const flags = ["--reset-then-reuse-values", ...imageFlags(parseImage(stage.image))];
          await helm("upgrade", chart, [join(ROOT, "charts", chart), ...flags]);
          await check(chart, stage.image);
        }
        for (const chart of ["concord-hub", "concord-operator"] as const) {
          await helm("rollback", chart, ["1"]);
          await check(chart, previous);
        }
      },
      { workers: 2, pauseMs: 100 },
    );
    const result = await messages.stop();
    console.log(result);
    expect(result).toMatchObject({ delivered: result.acknowledged, lost: 0, duplicates: 0, reordered: 0 });
    expect(figures).toMatchObject({ restarts: 0, failed: 0 });
    return figures;
  },
);
