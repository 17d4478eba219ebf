import { expect, test } from "vitest";
import { callsIn, logCalls } from "../../tools/generate/log-events.ts";

test('every log call has a name such as { event: "area.what_happened" }', () => {
  const calls = logCalls();
  expect(calls.length).toBeGreaterThan(100);
  expect(calls.filter(({ event = "" }) => !/^[a-z_]+\.[a-z_]+$/.test(event)).map(({ place }) => place)).toEqual([]);
});

test.each([
  'logger.info("Started")',
  'this.#options.logger?.warn("Failed", { reason })',
  'this.#log.error({ event: name }, "Failed")',
  'logger[level]("Finished", fields)',
  'work.catch((error) => logger.error("Failed", { error }))',
])("%s is found, and has no name", (source) => {
  expect(callsIn("a.ts", source)).toMatchObject([{ place: "a.ts:1", event: undefined }]);
});
