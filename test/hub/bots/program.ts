import { compileFunction } from "node:vm";

/** Runs a program of the manual in this process, with these values in place of its imports and globals. */
export function runProgram(source: string, names: Record<string, unknown>): Promise<unknown> {
  const body = `return (async () => {${source.replace(/^import .*$/gm, "")}})()`;
  return (compileFunction(body, Object.keys(names)) as (...values: unknown[]) => Promise<unknown>)(
    ...Object.values(names),
  );
}
