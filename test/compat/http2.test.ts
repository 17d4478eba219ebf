import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { ProcessCluster } from "../chaos/cluster.ts";
import { temporaryFolder } from "../support/folder.ts";

const MODULE = fileURLToPath(new URL("./h2spec", import.meta.url));
const PROGRAM = "github.com/summerwind/h2spec/cmd/h2spec";

/** The cases in which Concord deliberately differs from h2spec, which dates from 2019. */
const KNOWN_FAILURES = [
  // The port also serves HTTP/1.1, and responds in that protocol.
  "Sends invalid connection preface",
  // RFC 9113, section 5.3.2, deprecates priorities.
  "Sends HEADERS frame that depend on itself",
  "Sends PRIORITY frame that depend on itself",
];

test("the HTTP/2 server passes h2spec", async () => {
  const directory = temporaryFolder({ onDisk: true });
  const [program, report] = [join(directory, "h2spec"), join(directory, "report.xml")];
  const cluster = await ProcessCluster.start(1);
  try {
    execFileSync("go", ["build", "-C", MODULE, "-o", program, PROGRAM], { stdio: "inherit" });
    await cluster.healthy();
    const { port } = new URL((await cluster.leader()).clientUrl);
    // The cases about flow control need a response with a body.
    const { stdout } = spawnSync(program, ["--port", port, "--path", "/version", "--junit-report", report], {
      encoding: "utf8",
    });
    console.log(stdout.trim().split("\n").at(-1));
    const cases = readFileSync(report, "utf8").split("<testcase ").slice(1);
    const named = (mark: string): string[] =>
      cases.filter((each) => each.includes(mark)).map((each) => /classname="([^"]*)"/.exec(each)?.[1] ?? each);
    expect(cases.length).toBeGreaterThan(140);
    expect(named("<error")).toEqual(KNOWN_FAILURES);
    expect(named("<skipped")).toEqual([]);
  } finally {
    await cluster.stop();
  }
});
