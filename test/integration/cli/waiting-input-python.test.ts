import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { programPath } from "../../repository/programs.ts";

test.skipIf(programPath("python3") === undefined)("input that waits in a terminal is detected and left unread", () => {
  const program = `
    const { hasWaitingInput } = await import(${JSON.stringify(new URL("../../../node/cli/typed-command.ts", import.meta.url))});
    const { readSync } = await import("node:fs");
    const readLine = (line = Buffer.alloc(100)) => line.toString("utf8", 0, readSync(0, line)).trim();
    console.log(["result:", readLine(), await hasWaitingInput(), readLine(), await hasWaitingInput()].join(" "));`;
  const inTerminal = ["-c", "import pty, sys; pty.spawn(sys.argv[1:])", process.execPath, "--input-type=module", "-e"];
  const output = execFileSync("python3", [...inTerminal, program], { input: "first\nsecond\n", encoding: "utf8" });
  expect(output).toContain("result: first true second false");
});
