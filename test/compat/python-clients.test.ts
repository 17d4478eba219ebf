import { join } from "node:path";
import { expect, test } from "vitest";
import { requirementsIn, virtualEnvironment } from "../support/python.ts";
import { runWithKills } from "./kills.ts";

// Runs Python clients of the JSON gateway.

const SOURCES = join(import.meta.dirname, "python");
const PYTHON = join(await virtualEnvironment(requirementsIn(join(SOURCES, "requirements.txt"))), "bin/python");

test.each([
  ["etcd3gw, OpenStack's client", "gateway_client.py", 4],
  ["Patroni's DCS class", "patroni_dcs.py", 6],
])("%s keeps working when the leader is killed", async (_name, program, checks) => {
  const { output, status } = await runWithKills(PYTHON, (endpoints) => [join(SOURCES, program), ...endpoints]);
  console.log(output.join("\n"));
  expect(output.filter((line) => line.startsWith("ok"))).toHaveLength(checks);
  expect(status).toBe(0);
});
