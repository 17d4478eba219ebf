import { expect, onTestFinished, test, vi } from "vitest";
import type { Engine } from "../../../hub/history/engine.ts";
import { openEngine } from "../../../hub/history/open.ts";
import type { OpenOptions } from "../../../hub/history/model/options.ts";
import { ConcordJournal } from "../../../hub/journal/concord-journal.ts";
import type { Folder } from "../../../common/objects/location.ts";
import { Concord, type Lock } from "../../../node/index.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { sized } from "../../support/depth.ts";
import { MockEndpoint } from "../delivery/endpoint-mock.ts";
import { NEVER_MS, openDelivery, started } from "../../support/hub/delivery.ts";
import { ignore } from "../../../common/concurrency.ts";
import { injected } from "../../support/hub/faults.ts";

const PEOPLE = ["ann", "bob", "eve", "kim"];
const nothing = () => Promise.resolve();
const WRITES = new Set<unknown>(["put", "delete", "txn"]);

/** A store and a folder for a series of processes. A second `ConcordJournal` stands in for Kafka. */
async function storage() {
  const dataDir = temporaryFolder();
  const real = await Concord.open({ memory: true });
  onTestFinished(() => real.close());
  /** The process is killed when it has used up its writes. */
  function process(writes = Infinity) {
    const store = new Proxy(real, {
      get(target, name) {
        const value: unknown = Reflect.get(target, name);
        if (typeof value !== "function") return value;
        return (...args: unknown[]): unknown =>
          WRITES.has(name) && writes-- <= 0 ? Promise.reject(injected("write")) : value.apply(target, args);
      },
    });
    const kafka = (id: string) => () =>
      Promise.resolve(Object.assign(new ConcordJournal(store, `${id}/`), { id, close: nothing, trim: nothing }));
    const wrapFolder = (folder: Folder): Folder => ({
      ...folder,
      location: (name) => ({
        ...folder.location(name),
        ...(writes <= 0 && { write: () => Promise.reject(injected(name)) }),
      }),
    });
    const open = ({ topic, ...options }: OpenOptions & { topic?: string } = {}, isShared = false) =>
      openEngine(
        { dataDir, store, wrapFolder, partitions: 2, ...(topic && { openKafka: kafka(topic) }), ...options },
        isShared,
      );
    return { store, kafka, open, kill: () => (writes = 0) };
  }
  return { real, process, open: process().open };
}

const textsOf = (engine: Engine) =>
  Promise.all(PEOPLE.map(async (person) => (await engine.list(person)).items.map(({ text }) => text).reverse()));

test("a move that is killed at any write keeps every change, and repeats no event", async () => {
  const { real, process, open } = await storage();
  const endpoint = await started(new MockEndpoint());
  const first = process();
  const engine = await first.open();
  const delivery = await openDelivery(engine, first.store, { testing: { checkpointMs: NEVER_MS } });
  await delivery.endpoints.put("app", endpoint.endpoint);
  for (const person of PEOPLE) await engine.append(person, [{ text: "consumed" }]);
  await expect.poll(async () => (await delivery.endpoints.get("app")).waiting).toBe(0);
  await delivery.close();
  for (const person of PEOPLE) await engine.append(person, [{ text: "waiting" }]);
  first.kill();
  await engine.close().catch(ignore);

  let killed = 0;
  for (let writes = 0; (await real.count({ prefix: "hub/data/journal/" })) > 0; writes += sized(2, 1), killed++) {
    const dying = process(writes);
    const opened = await dying.open({ topic: "a", partitions: 3 }).catch(ignore);
    dying.kill();
    await opened?.close().catch(ignore);
  }
  expect(killed).toBeGreaterThan(5);
  const moved = await open({ topic: "a", partitions: 3 });
  expect(await textsOf(moved)).toEqual(PEOPLE.map(() => ["consumed", "waiting"]));
  const resumed = await openDelivery(moved, real, {});
  await expect.poll(async () => (await resumed.endpoints.get("app")).waiting).toBe(0);
  for (const person of PEOPLE)
    expect(endpoint.events(person).map(({ data }) => data.text)).toEqual(["consumed", "waiting"]);
  expect((await real.read("hub/data/identity"))?.json()).toMatchObject({ format: 3, generation: 1, partitions: 3 });
  expect(await real.count({ from: "hub/data/positions/", to: "hub/data/positions0" })).toBe(0);
  await resumed.close();
  await moved.close();
});

test("a history opens only with its own topic, until that topic is abandoned", async () => {
  const { real, open } = await storage();
  const engine = await open({ topic: "a" });
  const delivery = await openDelivery(engine, real, {});
  for (const person of PEOPLE) await engine.append(person, [{ text: "hello" }]);
  await delivery.close();
  await engine.close();
  await expect(open()).rejects.toThrow("is in Kafka (a). Start the hub with its --kafka flags");
  await expect(open({ topic: "b" })).rejects.toThrow("a topic that was created again");
  await expect(open({ topic: "a", abandonJournal: "a" })).rejects.toThrow("Remove one of them");
  for (const options of [{ topic: "a", partitions: 3 }, { abandonJournal: "a" }, { topic: "b", abandonJournal: "a" }]) {
    const reopened = await open(options);
    expect(await textsOf(reopened)).toEqual(PEOPLE.map(() => ["hello"]));
    await reopened.close();
  }
  await expect(open({ abandonJournal: "a" })).rejects.toThrow("is in Kafka (b)");
});

test.for([
  { where: "in the store", options: {}, kept: ["saved", "flushed"] },
  { where: "in a topic", options: { topic: "a" }, kept: ["saved", "flushed", "last"] },
])("a restored store opens with newer files and a journal $where", async ({ options, kept }) => {
  const { real, process, open } = await storage();
  const first = process();
  const engine = await first.open(options);
  const append = (text: string) => Promise.all(PEOPLE.map((person) => engine.append(person, [{ text }])));
  await append("saved");
  const backup = await real.list({ prefix: "hub/" });
  await Promise.all([append("flushed"), engine.append("newer", [{ text: "has no key in the backup" }])]);
  await engine.flush();
  await append("last");
  first.kill();
  await engine.close().catch(ignore);
  await real.delete({ prefix: "hub/" });
  for (const { key, value } of backup) await real.put(key, value);
  const restored = await open(options);
  await restored.flush();
  expect(await textsOf(restored)).toEqual(PEOPLE.map(() => kept));
  expect((await restored.list("newer")).items).toEqual([]);
  await restored.close();
});

test("the partitions do not change while another hub runs", async () => {
  const { open } = await storage();
  const running = await open({}, true);
  await expect(open({ partitions: 3 }, true)).rejects.toThrow("Other hubs (1) run with 2 partitions");
  await running.close();
});

test("a hub that lost its lease does not register again after the journal has moved", async () => {
  const { real, process, open } = await storage();
  const errors: unknown[] = [];
  const logger = {
    debug: ignore,
    info: ignore,
    warn: ignore,
    error: (_: string, fields?: object) => errors.push(fields),
  };
  const stale = await process().open({ logger }, true);
  // The hub notices this with its next renewal, and must then wait for the start lock that the move holds.
  for (const id of await real.leases()) await real.leaseOf(id, 8).revoke();
  const moved = await open({ topic: "a" }, true);
  await expect.poll(() => JSON.stringify(errors)).toContain("Restart this hub with the settings of the others");
  expect(await real.count({ prefix: "hub/data/cluster/hubs/" })).toBe(1);
  await Promise.all([stale.close(), moved.close()]);
});

/** Starts a hub that stalls until its start lock has expired and `meanwhile` has run. */
async function startSlowly({ real, process, open }: Awaited<ReturnType<typeof storage>>, meanwhile = nothing) {
  await (await open({ topic: "a" })).close();
  const locks = vi.spyOn(real, "lock");
  const openKafka = async () => {
    const lock = (await locks.mock.results[0]!.value) as Lock;
    await lock.lease.revoke();
    await Promise.all([lock.lost, meanwhile()]);
    return process().kafka("a")();
  };
  return open({ openKafka }, true);
}

test("a hub whose start lock has expired takes it again, and serves its partitions", async () => {
  const engine = await startSlowly(await storage());
  onTestFinished(() => engine.close());
  await engine.hubs.ownership.start("http://127.0.0.1:1");
  for (const person of PEOPLE) await engine.append(person, [{ text: "hello" }]);
  expect(await textsOf(engine)).toEqual(PEOPLE.map(() => ["hello"]));
});

test("a hub whose start lock has expired does not register after the journal has moved", async () => {
  const shared = await storage();
  const move = async () => (await shared.open({ abandonJournal: "a" }, true)).close();
  await expect(startSlowly(shared, move)).rejects.toThrow("Restart this hub with the settings of the others");
  expect(await shared.real.count({ prefix: "hub/data/cluster/hubs/" })).toBe(0);
});
