import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { KeyValueStore } from "../../node/client/store/store.ts";
import { STORE_APIS, storeForAll } from "../conformance/apis/stores.ts";

const TIME = 1_766_732_400_123_456_780n;

describe.each(STORE_APIS)("query results: %s", (transport) => {
  let store: KeyValueStore;

  storeForAll(transport, (opened) => (store = opened));

  test("64-bit integers are exact in merges, indexes, watches and conditional writes", async () => {
    const jobs = { prefix: "jobs/" };
    const where = { "/at": TIME + 3n };
    await store.createIndex("at", { prefix: "jobs/", path: "/at" });
    const watch = store.watch(jobs, { where });
    for (let n = 0n; n < 8n; n += 1n) await store.merge(`jobs/${n}`, { at: TIME + n });
    expect((await watch.next()).value).toMatchObject({ key: "jobs/3", match: "enter" });
    await watch.return?.();

    await expect.poll(() => store.indexes()).toMatchObject([{ state: "ready" }]);
    expect(await store.page(jobs, { where: { "/at": { gt: TIME + 6n } }, explain: true })).toMatchObject({
      rows: [{ key: "jobs/7" }],
      explanation: { index: "at", entries: 1 },
    });
    await expect(store.merge("jobs/4", { done: true }, { where })).rejects.toMatchObject({
      code: "CONCORD_CONDITION_FAILED",
    });
    await store.merge("jobs/3", { done: true }, { where });
    expect((await store.read("jobs/3"))?.text()).toBe(`{"at":${TIME + 3n},"done":true}`);
    expect(await store.delete(jobs, { where })).toMatchObject({ deleted: 1, unread: 0 });
  });

  test("list, count and watch warn about the keys that they skip", async () => {
    const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    const logs = { prefix: "logs/" };
    const where = { value: { contains: "error" } };
    const watch = store.watch(logs, { where });
    const change = watch.next();
    await store.put("logs/1", "error".padEnd(5000));
    await expect.poll(() => warn.mock.calls).toHaveLength(1);
    await store.put("logs/2", "error".padEnd(5000));
    await store.put("logs/3", "error");
    expect((await change).value).toMatchObject({ key: "logs/3" });
    await watch.return?.();

    expect(await store.list(logs, { where })).toHaveLength(1);
    expect(await store.count(logs, { where })).toBe(1);
    expect(await store.page(logs, { where })).toMatchObject({ unread: 2 });
    expect(warn.mock.calls.map(([message]) => String(message).split(":")[0])).toEqual([
      "watch skipped 1 key",
      "list skipped 2 keys",
      "count skipped 2 keys",
    ]);
  });
});
