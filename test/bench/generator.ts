import { fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { type Boundary, type Load, type LoadResult, runLoad } from "./load.ts";

type Report = Boundary | { readonly type: "result"; readonly result: LoadResult };

/** Runs a load in a process of its own, so that the generator and its parent do not block each other. */
export async function generate(
  load: Load,
  onBoundary: (boundary: Boundary, generatorPid: number) => void = () => undefined,
): Promise<LoadResult> {
  const child = fork(fileURLToPath(import.meta.url), [JSON.stringify(load)], { execArgv: [] });
  return new Promise<LoadResult>((resolve, reject) => {
    let result: LoadResult | undefined;
    child.on("message", (report: Report) => {
      if (report.type === "result") result = report.result;
      else onBoundary(report, child.pid ?? 0);
    });
    child.once("error", reject);
    child.once("exit", (code) => {
      if (result === undefined) reject(new Error(`The load generator exited with status ${code} and no result`));
      else resolve(result);
    });
  });
}

if (import.meta.main) {
  const report = (message: Report): void => void process.send?.(message);
  const load = JSON.parse(process.argv[2] ?? "") as Load;
  report({ type: "result", result: await runLoad(load, report) });
  process.disconnect();
}
