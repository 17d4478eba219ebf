import { expect, test } from "vitest";
import { History } from "../../../hub/history/index.ts";

test.each(["ends", "fails"])("a stream that was taken over and then %s leaves the message alone", async (end) => {
  await using history = await History.open({ memory: true });
  const [first, second] = [Promise.withResolvers<undefined>(), Promise.withResolvers<undefined>()];
  const text = async () => (await history.get("ann", "a"))?.text;
  async function* oldChunks() {
    yield "The old answer";
    await first.promise;
    if (end === "fails") throw new Error("The model has failed");
  }
  async function* newChunks() {
    yield "The new";
    await second.promise;
    yield " answer";
  }
  const old = history.stream("ann", { id: "a" }, oldChunks());
  await expect.poll(text).toBe("The old answer");
  const current = history.stream("ann", { id: "a" }, newChunks());
  await expect.poll(text).toBe("The new");
  first.resolve(undefined);
  await expect(old).rejects.toThrow(end === "fails" ? "The model has failed" : "The delta has the offset");
  second.resolve(undefined);
  expect(await current).toMatchObject({ status: "complete", text: "The new answer" });
});
