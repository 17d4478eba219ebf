import { type LoggerOptions, pino } from "pino";
import { expect, test } from "vitest";
import { withMessageFirst } from "./given-logger.ts";
import type { Logger } from "./log.ts";

test("pino and its children get the fields, and other loggers stay as they are", () => {
  const lines: unknown[] = [];
  const child = pino({}, { write: (line) => void lines.push(JSON.parse(line)) }).child({ part: "store" });
  withMessageFirst<Logger>(child).warn("Failed", { event: "test.failed", error: new Error("why") });
  expect(lines).toMatchObject([{ msg: "Failed", part: "store", event: "test.failed", err: { message: "why" } }]);
  expect(withMessageFirst(console)).toBe(console);
});

test("a pino logger that already swaps the arguments keeps the fields", () => {
  const lines: unknown[] = [];
  const destination = { write: (line: string) => void lines.push(JSON.parse(line)) };
  const plain = pino({}, destination);
  const replaced = Object.assign(plain.child({}), { info: (text: string, fields: object) => plain.info(fields, text) });
  const hooks: LoggerOptions["hooks"] = {
    logMethod([text, fields], method) {
      method.call(this, fields, String(text));
    },
  };
  for (const logger of [replaced, pino({ hooks }, destination)])
    withMessageFirst<Logger>(logger).info("Ready", { event: "test.ready" });
  expect(lines).toMatchObject([0, 1].map(() => ({ msg: "Ready", event: "test.ready" })));
});
