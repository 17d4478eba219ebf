import { expect, test } from "vitest";
import { History } from "../../../hub/history/index.ts";

test.for(["open", "interrupted"] as const)(
  "a stream takes over a message that is %s, and followers see that",
  async (status) => {
    await using history = await History.open({ memory: true });
    const start = { id: "re-1", role: "assistant" };
    await history.append("ann", { ...start, status: "open" });
    await history.update("ann", "re-1", { delta: "Half an ans", status });
    const following = history.follow("ann");
    await following.started;
    expect(await history.stream("ann", start, ["Whole"])).toMatchObject({ text: "Whole", status: "complete" });
    const seen: string[] = [];
    for await (const { type, data } of following) if (seen.push(`${type} ${data.text}`) === 3) break;
    expect(seen).toEqual(["message.updated undefined", "message.delta Whole", "message.updated Whole"]);
    expect(await history.get("ann", "re-1")).not.toHaveProperty("edited");
    await expect(history.stream("ann", start, ["Again"])).rejects.toThrow(/already streamed/);
  },
);

test.each(["ends", "continues", "fails"])(
  "a stream that was taken over and %s leaves the message alone",
  async (end) => {
    await using history = await History.open({ memory: true });
    const [first, second] = [Promise.withResolvers<undefined>(), Promise.withResolvers<undefined>()];
    const text = async () => (await history.get("ann", "a"))?.text;
    async function* oldChunks() {
      yield "The old answer";
      await first.promise;
      if (end === "fails") throw new Error("The model has failed");
      if (end === "continues") yield " goes on";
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
    if (end !== "fails") await expect(old).rejects.toMatchObject({ code: "CONCORD_CONDITION_FAILED" });
    second.resolve(undefined);
    expect(await current).toMatchObject({ status: "complete", text: "The new answer" });
  },
);
