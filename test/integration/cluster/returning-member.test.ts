import { cpSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Logger } from "../../../common/observability/log.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import type { NodeServer } from "../../../node/server.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { until } from "../../support/wait.ts";
import { allocate, initialCluster, type MemberAddress, memberAt } from "../fixtures.ts";

// These tests start a member with flags that do not match its data directory.

const directory = temporaryFolder();
let addresses: readonly MemberAddress[];
const running = new Map<string, NodeServer>();
const warnings: string[] = [];
const logger: Logger = { ...SILENT_LOGGER, warn: (message) => void warnings.push(message) };

async function start(address: MemberAddress, list: readonly MemberAddress[] = addresses): Promise<void> {
  const started = memberAt(directory, address, [initialCluster(list)], logger);
  running.set(address.name, started);
  await started.start();
}

beforeAll(async () => {
  addresses = await Promise.all(["a", "b", "c"].map(allocate));
  await Promise.all(addresses.map(async (address) => start(address)));
  await Promise.all([...running.values()].map(async (each) => each.ready()));
});

afterAll(async () => {
  await Promise.all([...running.values()].map(async (each) => each.stop()));
});

test("a copy of a member's data directory does not start while the original is running", async () => {
  const [a] = addresses as [MemberAddress];
  await running.get("a")?.stop();
  const other = temporaryFolder();
  cpSync(join(directory, "a"), join(other, "a"), { recursive: true });
  await start(a);
  await running.get("a")?.ready();
  const elsewhere = await allocate("a");
  const copy = memberAt(other, elsewhere, [initialCluster([elsewhere, ...addresses.slice(1)])], logger);
  await expect(copy.start()).rejects.toMatchObject({
    code: "CONCORD_DATA_DIR_LOCKED",
    message: expect.stringContaining(`"a" at ${a.peer} has the same member id`) as string,
  });
  await copy.stop();
});

test("an initial cluster list that does not match the data is reported, with the cluster that the data belongs to", async () => {
  const [, b] = addresses as [MemberAddress, MemberAddress];
  await running.get("b")?.stop();
  warnings.length = 0;
  await start(b);
  expect(warnings.filter((each) => each.includes("--initial-cluster"))).toEqual([]);
  await running.get("b")?.stop();
  await start(b, [b, await allocate("x")]);
  const members = addresses.map(({ name, peer }) => `${name}=${peer}`);
  expect(warnings).toContainEqual(expect.stringMatching(/^The data directory belongs to cluster [0-9a-f]{16} \(/));
  for (const member of members) expect(warnings.join()).toContain(member);
  await running.get("b")?.ready();
});

test("a new member reports that the others on its list already have a cluster without it", async () => {
  const late = await allocate("late");
  warnings.length = 0;
  await start(late, [...addresses, late]);
  await until(() => warnings.some((each) => each.includes("Add this member to that cluster")));
});
