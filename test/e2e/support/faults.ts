import { run } from "./kubectl.ts";

/** Runs the program that breaks and repairs nodes. test/e2e/README.md lists the commands that it must support. */
export const inject = (...args: string[]): Promise<string> =>
  run(process.env["CONCORD_E2E_FAULTS"] ?? "", args, { timeoutMs: 300_000 });

/** Returns the number at the end of a node's name. */
export const numberOf = (node: string): string => /(\d+)$/.exec(node)?.[1] ?? "";
