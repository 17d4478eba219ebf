import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { temporaryFolder } from "../support/folder.ts";
import { runWithKills } from "./kills.ts";

const SOURCES = fileURLToPath(new URL("./go", import.meta.url));

test("etcd's Go client observes etcd's guarantees while leaders are killed", async () => {
  const directory = temporaryFolder({ onDisk: true });
  const program = join(directory, "compat");
  execFileSync("go", ["build", "-C", SOURCES, "-o", program, "."], { stdio: "inherit" });
  const { output, status } = await runWithKills(program, (endpoints) => [endpoints.join(",")]);
  console.log(output.join("\n"));
  expect(output.filter((line) => line.startsWith("FAILED"))).toEqual([]);
  expect(output.filter((line) => line.startsWith("ok"))).toHaveLength(9);
  expect(status).toBe(0);
}, 480_000);
