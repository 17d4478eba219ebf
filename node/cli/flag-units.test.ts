import type { Command } from "commander";
import { expect, test } from "vitest";
import { loadConfiguration } from "../config/load.ts";
import { PROCESS_COMMANDS } from "../main.ts";
import { byteCountOf, millisecondsOf, pastTimeMs, secondsOf } from "./flag-units.ts";
import { buildProgram, processIo } from "./program.ts";

test("a plain number keeps the unit of its flag", () => {
  expect([millisecondsOf("--timeout", "30", 1), millisecondsOf("--timeout", "30s", 1)]).toEqual([30, 30_000]);
  expect([secondsOf("--ttl", "30", 1), secondsOf("--ttl", "5m", 1)]).toEqual([30, 300]);
  expect([byteCountOf("--bytes", "30"), byteCountOf("--bytes", "1KiB")]).toEqual([30, 1024]);
});

test("a fraction of a second is rounded up", () => {
  expect(secondsOf("--ttl", "1500ms", 1)).toBe(2);
});

test("a time is absolute or counts back from now", () => {
  expect(pastTimeMs("--since", "2026-10-01T14:00:00+02:00")).toBe(Date.UTC(2026, 9, 1, 12));
  const [before, timeMs, after] = [Date.now(), pastTimeMs("--since", "10m"), Date.now()];
  expect(timeMs + 600_000).toSatisfy((now: number) => now >= before && now <= after);
});

test.each([
  [() => secondsOf("--ttl", "0s", 1), '--ttl is "0s", expected a duration of at least 1s, such as 30s, 5m or 90d'],
  [() => millisecondsOf("--timeout", "999999999999d", 1), "expected a duration of at least 1ms"],
  [() => byteCountOf("--bytes", "1G"), '--bytes is "1G", expected a size such as 512KiB or 1GiB'],
  [() => pastTimeMs("--since", "2026-10-01T12:00:00"), "expected a time with its zone"],
])("an invalid value names the flag and gives an example (%#)", (parse, message) => {
  expect(parse).toThrow(message);
});

test("member settings accept the same units", () => {
  const flags = ["--quota-backend-bytes=1GiB", "--election-timeout=2s", "--idempotency-ttl=2d"];
  expect(loadConfiguration(flags, { CONCORD_MAX_REQUEST_BYTES: "2MiB" })).toMatchObject({
    quotaBackendBytes: 2 ** 30,
    electionTimeout: 2000,
    idempotency: { ttlMs: 172_800_000 },
    maxRequestBytes: 2 ** 21,
  });
  expect(() => loadConfiguration(["--max-request-bytes=2M"], {})).toThrow("or a size such as 64MiB");
});

test("no flag or argument is limited to seconds or bytes", async () => {
  const program = await buildProgram({ version: "", io: processIo({}), groups: PROCESS_COMMANDS }, () => undefined);
  const helpOf = (command: Command): string => [command.helpInformation(), ...command.commands.map(helpOf)].join("\n");
  expect(helpOf(program).match(/.*<(seconds|bytes|RFC 3339)>.*/g)).toBeNull();
});
