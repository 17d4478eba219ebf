import { expect, test } from "vitest";
import { MockService } from "../channels/webhook-mock.ts";
import { ALWAYS, started } from "../../support/hub/delivery.ts";
import { HubCluster } from "../../support/hub/cluster.ts";
import { skipTime } from "../../support/hub/clock.ts";

test.each(["leave", "expire"] as const)(
  "scheduled messages and uncertain attempts move on when a hub has to %s",
  async (end) => {
    const cluster = await HubCluster.open();
    const [a, b, channel] = [await cluster.join(), await cluster.join(), await started(new MockService())];
    await a.delivery.accounts.put("shop", { ...channel.account, perSecondInConversation: 1e6 });
    const to = a.own("p", (address) => `shop:${address}`);
    const cancel = async (id: string) => (await b.call(`POST /v1/people/shop:${to}/messages/${id}/cancel`)).status;
    channel.fault("fail");
    const repair = channel.fault({ respond: { status: 429 } }, ALWAYS);
    const sendAt = new Date(Date.now() + 3_600_000).toISOString();
    const requests = [
      { id: "tried" },
      { id: "waits" },
      { id: "kept", sendAt },
      { id: "early", sendAt },
      { id: "late", sendAt },
    ];
    await b.delivery.send(requests.map((fields) => ({ account: "shop", to, text: fields.id, ...fields })));
    await expect.poll(() => channel.requests.length).toBeGreaterThan(1);
    expect(await cancel("early")).toBe(200);
    await b.delivery.failed("shop");
    await a[end]();
    expect([await cancel("tried"), await cancel("waits"), await cancel("late")]).toEqual([412, 200, 200]);
    repair();
    await expect.poll(() => channel.texts(to)).toEqual(["tried"]);
    skipTime(3_600_000);
    await expect.poll(() => cluster.store.count({ prefix: "hub/data/tasks" })).toBe(0);
    expect(channel.texts(to)).toEqual(["tried", "kept"]);
  },
);
