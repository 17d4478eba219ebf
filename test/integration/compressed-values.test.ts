import { describe, expect, test } from "vitest";
import { Concord, op } from "../../node/index.ts";
import { openServer } from "../conformance/apis/member.ts";
import { runCommand } from "../support/command.ts";
import { EventRecorder } from "../support/event-recorder.ts";
import { freeUrl } from "../support/free-port.ts";
import { put, SessionTester } from "../support/session-tester.ts";
import { temporaryFolder } from "../support/folder.ts";
import { closeAfterTest, storeForTest } from "./fixtures.ts";

// These tests cover how compressed values are stored and replicated. The conformance suite checks that the APIs return
// values unchanged.

const LONG = "a value that says the same again and again; ".repeat(200);

const stateOf = (store: Concord) => {
  const { compressedValues, savedBytes, databaseBytes } = store.status();
  return { compressedValues, savedBytes, databaseBytes };
};

test("values above the threshold are compressed, and smaller ones on request", async () => {
  const store = await storeForTest({ memory: true, compressValuesOver: 1024 });
  await store.put("a", LONG);
  await store.put("b", LONG, { compress: false });
  await store.put("c", LONG.slice(0, 1000));
  expect(stateOf(store).compressedValues).toBe(1);
  await store.txn({ then: [op.put("c", LONG.slice(0, 1000))] }, { compress: true });
  expect(stateOf(store)).toMatchObject({ compressedValues: 2 });
  expect(stateOf(store).savedBytes).toBeGreaterThan(LONG.length * 0.9);
  expect(store.get("a")?.text()).toBe(LONG);
  expect(store.get("c")?.text()).toBe(LONG.slice(0, 1000));
  await expect(Concord.open({ memory: true, compressValuesOver: -1 })).rejects.toMatchObject({
    code: "CONCORD_CONFIGURATION_INVALID",
  });
});

test("compressed values survive a restart, from the log and from a checkpoint", async () => {
  const options = { dataDir: temporaryFolder(), compressValuesOver: 1024 };
  const first = await storeForTest(options);
  for (let at = 0; at < 20; at += 1) await first.put(`k${at}`, `${LONG}${at}`);
  const before = stateOf(first);
  expect(before.compressedValues).toBe(20);
  await first.close();
  const second = await storeForTest(options);
  expect(stateOf(second)).toEqual(before);
  // These writes make the log long enough to trigger a checkpoint.
  const recorder = new EventRecorder();
  for (let at = 0; at < 33; at += 1) await second.put("large", new Uint8Array(1 << 20), { compress: false });
  await expect.poll(() => recorder.of("checkpoint").map(({ step }) => step)).toContain("written");
  recorder.stop();
  await second.close();
  const third = await storeForTest(options);
  for (let at = 0; at < 20; at += 1) expect(third.get(`k${at}`)?.text()).toBe(`${LONG}${at}`);
  expect(stateOf(third)).toMatchObject({ compressedValues: 20, savedBytes: before.savedBytes });
});

test("a joining member receives them in the snapshot, and all members have the same data", async () => {
  const peerUrls = async (): Promise<string[]> => [await freeUrl()];
  const [a, b] = [
    { name: "a", peerUrls: await peerUrls() },
    { name: "b", peerUrls: await peerUrls() },
  ];
  const first = await storeForTest({ memory: true, name: "a", compressValuesOver: 1024, cluster: { members: [a] } });
  for (let at = 0; at < 20; at += 1) await first.put(`k${at}`, `${LONG}${at}`);
  const recorder = new EventRecorder();
  const joining = storeForTest({ memory: true, name: "b", cluster: { members: [a, b], state: "existing" } });
  await expect.poll(async () => first.admin.addLearner(b).then(({ length }) => length, String)).toBe(2);
  const second = await joining;
  expect(recorder.of("snapshot", second.handle).map(({ step }) => step)).toContain("received");
  recorder.stop();
  expect((await second.list({ prefix: "k" })).map((row) => row.text()).toSorted()).toEqual(
    Array.from({ length: 20 }, (_, at) => `${LONG}${at}`).toSorted(),
  );
  // These writes are forwarded to the leader, whose response contains the previous entry.
  await second.put("k0", `${LONG}new`, { compress: true });
  const { replies } = await second.txn({ then: [op.put("k0", "short", { previous: true })] });
  const [reply] = replies;
  expect(reply?.type === "put" && Buffer.from(reply.previous?.value ?? []).toString()).toBe(`${LONG}new`);
  await second.read("k0");
  expect(stateOf(second)).toEqual(stateOf(first));
});

test("the command line shows whether a value is stored compressed", async () => {
  const server = closeAfterTest(await openServer());
  const compressed = async () =>
    /^concord_store_compressed_values (\d+)$/m.exec(await (await fetch(`${server.url}/metrics`)).text())?.[1];
  const run = (flag: string) => runCommand(["put", "k", LONG, flag], { endpoints: server.url });
  expect(await run("--no-compress")).toMatchObject({ status: 0 });
  expect(await compressed()).toBe("0");
  expect(await run("--compress")).toMatchObject({ status: 0 });
  expect(await compressed()).toBe("1");
});

describe("in a session", () => {
  test("writes in one frame are applied in order, whichever of them are compressed", async () => {
    const server = closeAfterTest(await openServer());
    const session = await SessionTester.connect(server.url);
    const values = Array.from({ length: 30 }, (_, at) => (at % 3 === 0 ? `${LONG.repeat(20)}${at}` : String(at)));
    session.send(
      ...values.map((value, at) => ({
        type: "request" as const,
        id: at + 1,
        request: put("k", value),
        settings: { compress: at % 2 === 0 },
      })),
    );
    const revisions: number[] = [];
    for (const [at] of values.entries()) revisions.push((await session.take(at + 1, "answer")).revision);
    expect(revisions).toEqual(revisions.toSorted((one, other) => one - other));
    await session.close();
  });
});
