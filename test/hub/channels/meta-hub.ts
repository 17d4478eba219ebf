import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { BUILT_IN } from "../../../hub/connectors/index.ts";
import { Delivery } from "../../../hub/delivery/delivery.ts";
import { openEngine } from "../../../hub/history/open.ts";
import { Concord } from "../../../node/index.ts";
import { allMessages } from "./expected.ts";
import type { MockGraph } from "./meta-mock.ts";

const quiet = () => undefined;
const logger = { debug: quiet, info: quiet, warn: quiet, error: quiet };

export const until: typeof expect.poll = (read) => expect.poll(read, { interval: 5 });

/** Starts the mock and a hub with its account `shop`, until the test ends. The hub can restart on the same data. */
export async function startWith<Mock extends MockGraph>(mock: Mock, settings: object = {}) {
  const dataDir = await mkdtemp(join(tmpdir(), "meta-"));
  const store = await Concord.open({ memory: true });
  const open = async () => {
    const engine = await openEngine({ dataDir, store, partitions: 1 });
    const options = { prefix: "hub/", connectors: BUILT_IN, isOnLoopback: true, testing: { retryMs: 5, graceMs: 0 } };
    return { engine, delivery: await Delivery.open({ engine, store, logger, ...options }) };
  };
  const close = () => hub.delivery.close().then(() => hub.engine.close());
  const hub = {
    ...(await open()),
    mock: await mock.start(),
    async restart() {
      await close();
      Object.assign(hub, await open());
    },
    send: async (to: string | number, fields: object) =>
      (await hub.delivery.send([{ account: "shop", to, ...fields }])).messages[0]!,
    /** Resolves with the message once the channel has accepted or rejected it. */
    async settle(to: string | number, fields: object) {
      const { person, id } = await hub.send(to, fields);
      await until(async () => (await hub.engine.get(person, id))?.status).not.toBe("accepted");
      return (await hub.engine.get(person, id))!;
    },
    upload: (person: string, name: string, content: string, type?: string) =>
      hub.engine.upload(person, ReadableStream.from([Buffer.from(content)]), { name, type }),
    deliver: (json: unknown) =>
      hub.delivery.receive("shop", mock.hook(json), () => expect.unreachable("A signature needs no token")),
    messages: () => allMessages(hub.engine),
  };
  onTestFinished(async () => {
    await close();
    await Promise.all([store.close(), mock[Symbol.asyncDispose](), rm(dataDir, { recursive: true })]);
  });
  await hub.delivery.accounts.put("shop", { ...mock.account, ...settings });
  return hub;
}
