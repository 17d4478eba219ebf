import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { loadConfiguration } from "../../node/config/load.ts";
import { ConfigurationSource } from "../../node/config/source.ts";
import { type Logger, SILENT_LOGGER } from "../../node/observability/log.ts";
import { NodeServer } from "../../node/server.ts";
import { freePort } from "../support/free-port.ts";

// These tests start a member with flags that do not match its data directory.

interface Place {
  readonly name: string;
  readonly client: string;
  readonly peer: string;
}

let directory: string;
let places: readonly Place[];
const running = new Map<string, NodeServer>();
const warnings: string[] = [];
const logger: Logger = { ...SILENT_LOGGER, warn: (message) => void warnings.push(message) };

const placeOf = async (name: string): Promise<Place> => ({
  name,
  client: `http://127.0.0.1:${await freePort()}`,
  peer: `http://127.0.0.1:${await freePort()}`,
});

function server({ name, client, peer }: Place, list: readonly Place[], folder = name): NodeServer {
  const flags = [
    `--name=${name}`,
    `--data-dir=${join(directory, folder)}`,
    `--listen-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
    `--initial-cluster=${list.map((each) => `${each.name}=${each.peer}`).join(",")}`,
  ];
  return new NodeServer(new ConfigurationSource(() => loadConfiguration(flags, {})), logger);
}

async function start(place: Place, list: readonly Place[] = places): Promise<void> {
  const started = server(place, list);
  running.set(place.name, started);
  await started.start();
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "concord-returning-"));
  places = await Promise.all(["a", "b", "c"].map(placeOf));
  await Promise.all(places.map(async (place) => start(place)));
  await Promise.all([...running.values()].map(async (each) => each.ready()));
});

afterAll(async () => {
  await Promise.all([...running.values()].map(async (each) => each.stop()));
  rmSync(directory, { recursive: true, force: true });
});

test("a copy of a member's data directory does not start while the original is running", async () => {
  const [a] = places as [Place];
  await running.get("a")?.stop();
  cpSync(join(directory, "a"), join(directory, "copy"), { recursive: true });
  await start(a);
  await running.get("a")?.ready();
  const elsewhere = await placeOf("a");
  const copy = server(elsewhere, [elsewhere, ...places.slice(1)], "copy");
  await expect(copy.start()).rejects.toMatchObject({
    code: "CONCORD_DATA_DIR_LOCKED",
    message: expect.stringContaining(`"a" at ${a.peer} has the same member id`) as string,
  });
  await copy.stop();
});

test("an initial cluster list that does not match the data is reported, with the cluster that the data belongs to", async () => {
  const [, b] = places as [Place, Place];
  await running.get("b")?.stop();
  warnings.length = 0;
  await start(b);
  expect(warnings.filter((each) => each.includes("--initial-cluster"))).toEqual([]);
  await running.get("b")?.stop();
  await start(b, [b, await placeOf("x")]);
  const members = places.map(({ name, peer }) => `${name}=${peer}`);
  expect(warnings).toContainEqual(expect.stringMatching(/^The data directory belongs to cluster [0-9a-f]{16} \(/));
  for (const member of members) expect(warnings.join()).toContain(member);
  await running.get("b")?.ready();
});

test("a new member reports that the others on its list already have a cluster without it", async () => {
  const late = await placeOf("late");
  warnings.length = 0;
  await start(late, [...places, late]);
  while (!warnings.some((each) => each.includes("Add this member to that cluster"))) await new Promise(setImmediate);
});
