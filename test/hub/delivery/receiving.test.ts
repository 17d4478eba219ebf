import { setImmediate as nextIteration } from "node:timers/promises";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { stepsFor } from "../../../hub/delivery/progress.ts";
import { type Message, SENDING_STATUSES } from "../../../hub/history/model/schema.ts";
import { Prng } from "../../support/prng.ts";
import { MockInstagram } from "../channels/messenger-mock.ts";
import { graphError } from "../channels/meta-mock.ts";
import { MockWhatsApp } from "../channels/whatsapp-mock.ts";
import { FAULTS } from "../../support/hub/faults.ts";
import { TestDelivery, NEVER_MS } from "../../support/hub/delivery.ts";

const ANN = "4915112345678";
const reported = (rig: TestDelivery, text: string) =>
  rig.channel.hook({ messages: [{ from: "ann", channelId: text, text }] });

test("a hook and its concurrent repetition are confirmed only when the message is durable", async () => {
  const rig = await TestDelivery.open();
  const { reached, release } = rig.storage.hold(/journal.append/);
  let confirmed = 0;
  const receiving = [1, 2].map(() => rig.receive(reported(rig, "Hello")).then(() => (confirmed += 1)));
  await reached;
  for (let turn = 0; turn < 10; turn++) await nextIteration();
  const early = confirmed;
  release();
  await Promise.all(receiving);
  expect([early, await rig.history("shop:ann")]).toMatchObject([0, [{ text: "Hello" }]]);
});

test.each(FAULTS)(
  "a hook that meets the fault '%s' is not confirmed, and is stored once when repeated",
  async (fault) => {
    const rig = await TestDelivery.open();
    rig.storage.arm(fault, 0, /journal.append/);
    await expect(rig.receive(reported(rig, "Hello"))).rejects.toMatchObject({ outcome: "unknown" });
    if (rig.storage.isCrashed) await rig.restart();
    await rig.receive(reported(rig, "Hello"));
    expect(await rig.history("shop:ann")).toMatchObject([{ text: "Hello", status: "received", changed: 1 }]);
  },
);

test("a signature covers the raw bytes, not the JSON that they encode", async () => {
  const rig = await TestDelivery.open();
  const whatsapp = await rig.addAccount("wa", new MockWhatsApp());
  const { headers, body } = whatsapp.hook(whatsapp.message(ANN, "Hello"));
  const spaced = rig.receive({ headers, body: `${body.toString()} ` }, "wa");
  await expect(spaced).rejects.toMatchObject({ code: "CONCORD_TOKEN_INVALID" });
  await rig.receive(whatsapp.hook(whatsapp.message(ANN, "Grüße")), "wa");
  expect(await rig.history(`whatsapp:${ANN}`)).toMatchObject([{ text: "Grüße" }]);
});

test("a deleted message does not come back with a repeated delivery", async () => {
  const rig = await TestDelivery.open();
  await rig.receive(reported(rig, "Hello"));
  await rig.engine.delete("shop:ann", (await rig.history("shop:ann"))[0]!.id);
  await rig.engine.flush();
  await rig.receive(reported(rig, "Hello"));
  expect(await rig.history("shop:ann")).toEqual([]);
});

test("a text that is too large for a message is kept in an attachment", async () => {
  const rig = await TestDelivery.open();
  await rig.receive(rig.channel.hook({ messages: [{ from: "ann", channelId: "1", text: "x".repeat(300_000) }] }));
  const [message] = await rig.history("shop:ann");
  expect(message!.text).toHaveLength(32_768);
  expect(message!.files![0]!.bytes).toBeGreaterThan(300_000);
});

test("an echo that was confirmed during a send survives a crash", async () => {
  const rig = await TestDelivery.open({ checkpointMs: NEVER_MS });
  const instagram = await rig.addAccount("ig", new MockInstagram());
  instagram.fault("hang");
  await rig.send(ANN, "By the hub", { account: "ig" });
  await expect.poll(() => instagram.sent.length).toBe(1);
  const message = { mid: "m_inbox", is_echo: true, text: "By a colleague" };
  await rig.receive(instagram.hook(instagram.event(instagram.id, { recipient: { id: ANN }, message })), "ig");
  await rig.crash();
  await expect
    .poll(() => rig.history(`instagram:${ANN}`))
    .toMatchObject([
      { text: "By the hub", status: "sent" },
      { text: "By a colleague", status: "sent" },
    ]);
});

test.each(["before the response", "while the response is recorded"])(
  "a file's receipt that arrives %s releases the next part",
  async (moment) => {
    const rig = await TestDelivery.open();
    const whatsapp = await rig.addAccount("wa", new MockWhatsApp(), { perSecond: 1e6 });
    const respond = whatsapp.hold();
    const files = ["a", "b"].map((name) => ({ url: `https://files.invalid/${name}.pdf` }));
    await rig.send(ANN, "caption", { account: "wa", files });
    await expect.poll(() => whatsapp.seen(ANN).length).toBe(1);
    // The wait for a receipt never times out on this clock.
    const stopped = vi.spyOn(performance, "now").mockReturnValue(performance.now() + 1000);
    onTestFinished(() => stopped.mockRestore());
    const receipt = () => rig.receive(whatsapp.hook(whatsapp.receipt(ANN, "delivered")), "wa");
    if (moment === "before the response") await receipt().then(respond);
    else {
      const { reached, release } = rig.storage.hold(/journal.append/);
      respond();
      await reached;
      await Promise.all([receipt(), nextIteration().then(() => release())]);
    }
    await expect.poll(() => whatsapp.seen(ANN).length).toBe(2);
  },
);

describe("a message in several parts", () => {
  async function sendParts(lastResponse?: ReturnType<typeof graphError>) {
    const rig = await TestDelivery.open();
    const instagram = await rig.addAccount("ig", new MockInstagram());
    if (lastResponse) instagram.fault({ respond: lastResponse }, { when: ({ body }) => body.includes("caption") });
    const message = await rig.send(ANN, "caption", { account: "ig", files: [{ url: "https://files.invalid/a.pdf" }] });
    await rig.reached(lastResponse ? "failed" : "sent", message);
    return async (part: number) => {
      const read = { mid: instagram.seen(ANN)[part]!.channelId };
      await rig.receive(instagram.hook(instagram.event(ANN, { read })), "ig");
      return rig.engine.get(message.person, message.id);
    };
  }

  test("stays failed when an earlier part is read", async () => {
    const afterReading = await sendParts(graphError(100));
    expect(await afterReading(0)).toMatchObject({ status: "failed", error: { reason: "content" } });
  });

  test("is read only with its last part", async () => {
    const afterReading = await sendParts();
    expect([await afterReading(0), await afterReading(1)]).toMatchObject([{ status: "sent" }, { status: "read" }]);
  });
});

test("a download that waits at a crash is finished afterwards", async () => {
  const rig = await TestDelivery.open({ checkpointMs: NEVER_MS });
  const whatsapp = await rig.addAccount("wa", new MockWhatsApp());
  whatsapp.media.set("77", { name: "a.png", type: "image/png", content: Buffer.from("pixels") });
  const isLink = ({ path }: { path: string }) => path.includes("links/");
  for (const fault of ["fail", "drop", "hang"] as const) whatsapp.fault(fault, { when: isLink });
  await rig.receive(whatsapp.hook(whatsapp.message(ANN, { type: "image", image: { id: "77" } })), "wa");
  await expect.poll(() => whatsapp.requests.filter(isLink).length).toBe(3);
  await rig.crash();
  await expect.poll(() => rig.history(`whatsapp:${ANN}`)).toMatchObject([{ files: [{ bytes: 6, type: "image/png" }] }]);
});

describe("a status only moves forward", () => {
  const rankOf = (status: string) => (SENDING_STATUSES as readonly string[]).indexOf(status);
  const NEWS = SENDING_STATUSES.slice(1);

  test("for any sequence of status updates", () => {
    const random = new Prng(1);
    for (let round = 0; round < 500; round++) {
      let message: Message = {
        id: "a",
        person: "p",
        conversation: "c",
        position: 1,
        changed: 1,
        time: "",
        status: "accepted",
      };
      let highest = 0;
      for (let count = random.between(1, 8); count > 0; count--) {
        const news = { status: random.pick(NEWS), channelId: random.pick([undefined, "x"]) };
        highest = Math.max(highest, rankOf(news.status));
        for (const step of stepsFor(message, news)) {
          const moved = Math.sign(rankOf(step.message.status) - rankOf(message.status));
          expect([step.type, moved]).toEqual(step.type === "updated" ? ["updated", 0] : [step.message.status, 1]);
          message = step.message;
        }
        expect([rankOf(message.status), "error" in message]).toEqual([highest, message.status === "failed"]);
        expect(stepsFor(message, news)).toEqual([]);
      }
    }
  });

  test.each([1, 2])("when receipts race with responses, flushes and each other (seed %i)", async (seed) => {
    const random = new Prng(seed);
    const rig = await TestDelivery.open();
    const app = await rig.addEndpoint();
    for (let round = 0; round < 6; round++) {
      const release = rig.channel.hold();
      const message = await rig.send("ann", String(round));
      await expect.poll(() => rig.channel.texts("ann").length).toBe(round + 1);
      const statuses = Array.from({ length: 3 }, () => random.pick(NEWS));
      const receipts = statuses.map((status) =>
        rig.channel.hook({ receipts: [{ to: "ann", id: message.id, status }] }),
      );
      const steps = [release, () => rig.engine.flush(), ...receipts.map((hook) => () => rig.receive(hook))];
      for (const step of random.shuffle<() => unknown>(steps)) await step();
      await rig.drained();
      const last = SENDING_STATUSES[Math.max(...statuses.map(rankOf))]!;
      const { changed } = await rig.reached(last, message);
      await expect.poll(() => app.events("shop:ann").length).toBe(changed);
      const ranks = app.events("shop:ann").flatMap(({ data }) => (data.id === message.id ? rankOf(data.status) : []));
      expect(ranks).toEqual(ranks.toSorted());
    }
  });
});
