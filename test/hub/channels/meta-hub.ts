import { expect, onTestFinished } from "vitest";
import { TIMES } from "../../../hub/delivery/times.ts";
import { openDelivery, started } from "../../support/hub/delivery.ts";
import { TestHistory } from "../../support/hub/history.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { allMessages } from "./expected.ts";
import type { MockGraph } from "./meta-mock.ts";

/** Starts the mock and a hub with its account `shop`, until the test ends. The hub can restart on the same data. */
export async function startWith<Mock extends MockGraph>(mock: Mock, settings: object = {}, logger = SILENT_LOGGER) {
  const history = await TestHistory.open();
  const open = async () => {
    const { engine, store } = history;
    return {
      engine,
      delivery: await openDelivery(engine, store, { logger, testing: { ...TIMES, retryMs: 5, graceMs: 0 } }),
    };
  };
  const hub = {
    ...(await open()),
    mock: await started(mock),
    async restart() {
      await hub.delivery.close();
      await history.restart();
      Object.assign(hub, await open());
    },
    send: async (to: string | number, fields: object) =>
      (await hub.delivery.send([{ account: "shop", to, ...fields }])).messages[0]!,
    /** Resolves with the message once the channel has accepted or rejected it. */
    async settle(to: string | number, fields: object) {
      const { person, id } = await hub.send(to, fields);
      await expect.poll(async () => (await hub.engine.get(person, id))?.status).not.toBe("accepted");
      return (await hub.engine.get(person, id))!;
    },
    upload: (person: string, name: string, content: string, type?: string) =>
      hub.engine.upload(person, ReadableStream.from([Buffer.from(content)]), { name, type }),
    deliver: (json: unknown) =>
      hub.delivery.receive("shop", mock.hook(json), () => expect.unreachable("A signature needs no token")),
    messages: () => allMessages(hub.engine),
  };
  onTestFinished(async () => {
    await hub.delivery.close();
    await history[Symbol.asyncDispose]();
  });
  await hub.delivery.accounts.put("shop", { ...mock.account, ...settings });
  return hub;
}
