import { expect, onTestFinished, test } from "vitest";
import { Concord } from "../../../node/index.ts";
import { freePort } from "../../support/free-port.ts";

async function open(port: number, seed: number): Promise<Concord> {
  const store = await Concord.open({
    memory: true,
    listenClientUrls: ["http://127.0.0.1:0"],
    cluster: {
      join: [`127.0.0.1:${seed}`],
      size: 1,
      secret: "the secret of this test's replicas",
      listenPeerUrls: [`https://127.0.0.1:${port}`],
    },
  });
  onTestFinished(() => store.close());
  return store;
}

test("a spare takes the writes of etcd's clients, which a learner of a fixed list rejects", async () => {
  const seed = await freePort();
  const voter = await open(seed, seed);
  const spare = await open(await freePort(), seed);
  const post = (path: string, body: object) =>
    fetch(`${spare.clientUrls[0]}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
  expect(await (await post("maintenance/status", {})).json()).toMatchObject({ isLearner: true });
  expect((await post("kv/put", { key: btoa("color"), value: btoa("green") })).status).toBe(200);
  await expect.poll(() => voter.getText("color")).toBe("green");
});
