import { expect, test } from "vitest";
import { Child } from "./child.ts";
import { until } from "./wait.ts";

test("a child's output, messages and exit can be awaited", async () => {
  const code = `console.log("port 7"); process.send(1); process.send(2); process.on("message", () => process.exit(3));`;
  const child = Child.node(["-e", code], { ipc: true });
  expect((await child.printed(/port (\d)/))[1]).toBe("7");
  expect([await child.message(), await child.message()]).toEqual([1, 2]);
  child.process.send("exit");
  await expect(child.printed(/never/)).rejects.toThrow(/ended with 3 and has not printed \/never\/:\nport 7/);
  await expect(child.output()).rejects.toThrow("has not succeeded");
});

test("a program that does not exist fails with the cause", async () => {
  await using child = new Child("/no/such/program");
  await expect(child.output()).rejects.toThrow("ENOENT");
});

test("`until` repeats a call that throws, returns what it finds, and reports the last error", async () => {
  const results = ["{", "false", "null", "0"];
  expect(await until(() => JSON.parse(results.shift()!) as unknown)).toBe(0);
  const failing = until(() => Promise.reject(new Error("refused")), { what: "a server", timeoutMs: 1 });
  await expect(failing).rejects.toThrow("Timed out after 1 ms waiting for a server: refused");
});
