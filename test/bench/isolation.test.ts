import { expect, test } from "vitest";
import { Child } from "../support/child.ts";
import { oneAtATime, workUntilIdle } from "./isolation.ts";

const onLinux = test.runIf(process.platform === "linux");

onLinux("systems run one at a time, in an order that is reversed in every other round", async () => {
  const steps: string[] = [];
  const results = await oneAtATime(["a", "b"], 3, async (name) => {
    steps.push(`+${name}`);
    await new Child("cat").stop();
    return steps.push(`-${name}`) / 2;
  });
  expect(steps.join("")).toBe("+a-a+b-b+b-b+a-a+a-a+b-b");
  expect(Object.fromEntries(results)).toEqual({ a: [1, 4, 5], b: [2, 3, 6] });
});

onLinux("no system is measured while a process of the previous one runs", async () => {
  const started: Child[] = [];
  const measuring = oneAtATime(["a", "b"], 1, () => Promise.resolve(started.push(new Child("cat"))));
  await expect(measuring).rejects.toThrow("Processes still run");
  expect(started).toHaveLength(1);
});

test("work that begins two seconds after the load counts, and the wait for it does not", async () => {
  const idle = (seconds: number): number[] => Array<number>(4 * seconds).fill(0.01);
  const samples = [...idle(2), 0.5, 0.5, ...idle(2), 0.125, ...idle(3), 0.5];
  expect(await workUntilIdle(() => Promise.resolve(samples.shift() ?? 0))).toEqual({
    seconds: 0.625,
    cpuSeconds: 1.125,
  });
  expect(samples).toEqual([0.5]);
});

test("a system that stays busy fails the benchmark", async () => {
  await expect(workUntilIdle(() => Promise.resolve(0.25))).rejects.toThrow("does not become idle");
});
