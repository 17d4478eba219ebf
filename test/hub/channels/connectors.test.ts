import { afterAll, describe, expect, test } from "vitest";
import { BUILT_IN } from "../../../hub/connectors/index.ts";
import { until } from "../../support/wait.ts";
import { sized } from "../../support/depth.ts";
import { startTestHub } from "../../support/hub/hub.ts";
import { Prng } from "../../support/prng.ts";
import { deliveriesOf } from "./expected.ts";
import { MockInstagram, MockMessenger } from "./messenger-mock.ts";
import type { MockChannel } from "./mock.ts";
import { restOf } from "./rest.ts";
import { MockTelegram } from "./telegram-mock.ts";
import { MockService } from "./webhook-mock.ts";
import { MockWhatsApp } from "./whatsapp-mock.ts";

// The rules that hold for every connector.

interface Channel {
  readonly mock: MockChannel & {
    readonly account: { type: string };
    hook(body: Buffer): { headers: Record<string, string>; body: Buffer };
  };
  /** Builds one delivery from messages. Content that is not text stands for an unknown type. */
  readonly delivery: (messages: { from: string; id: string; content: string | Record<string, unknown> }[]) => object;
}

const metaChannel = (mock: MockWhatsApp | MockMessenger): Channel => ({
  mock,
  delivery(messages) {
    const singles = messages.map(({ from, id, content }) => mock.message(from, content, id));
    return { ...singles[0], entry: singles.flatMap(({ entry }): object[] => entry) };
  },
});
const telegram = new MockTelegram();
const CHANNELS: Channel[] = [
  {
    mock: telegram,
    delivery: (messages) => ({
      ok: true,
      result: messages.map(({ from, id, content }) => ({
        update_id: Number(id),
        message: { ...telegram.message(from, content), message_id: Number(id) },
      })),
    }),
  },
  {
    mock: new MockService(),
    delivery: (messages) => ({
      messages: messages.map(({ from, id, content }) => ({
        from,
        channelId: id,
        ...(typeof content === "string" ? { text: content } : content),
      })),
    }),
  },
  ...[new MockWhatsApp(), new MockMessenger(), new MockInstagram()].map(metaChannel),
];

const hub = await startTestHub({ delivery: { publicUrl: "https://hub.example", testing: { retryMs: 10 } } });
const rest = restOf(hub);
for (const { mock } of CHANNELS) await rest.put((await mock.start()).account.type, mock.account);
await until(() => telegram.webhook);
afterAll(async () => {
  await hub[Symbol.asyncDispose]();
  for (const { mock } of CHANNELS) await mock[Symbol.asyncDispose]();
});

test("the suite covers every channel", () => {
  const types = [...CHANNELS.map(({ mock }) => mock.account.type), "sandbox"];
  expect(types.sort()).toEqual(BUILT_IN.map(({ name }) => name).sort());
});

describe.each(CHANNELS.map((channel) => [channel.mock.account.type, channel] as const))("%s", (type, channel) => {
  const { mock, delivery } = channel;
  const signed = (json: unknown) => mock.hook(Buffer.isBuffer(json) ? json : Buffer.from(JSON.stringify(json)));
  const post = (json: unknown) => rest.hook(type, signed(json));
  const messagesOf = (from: string) => rest.messages(`${type}:${from}`, type);
  const textsOf = async (from: string) => (await messagesOf(from)).map(({ text }) => text);
  const texts = (from: string, ...ids: string[]) => ids.map((id) => ({ from, id, content: `Text ${id} ✓` }));

  test("a missing or wrong signature is rejected, and nothing is stored", async () => {
    const { headers, body } = signed(delivery(texts("15555550101", "1")));
    const [name = "", signature = ""] = Object.entries(headers).find(([each]) => /signature|secret/.test(each)) ?? [];
    const wrong = ["", "é", signature.slice(0, -2), `${signature}00`, signature.replace(/.(?=.{9}$)/, "_$&")];
    const requests = [
      { headers: {}, body },
      ...wrong.map((value) => ({ headers: { ...headers, [name]: value }, body })),
    ];
    // Telegram sends a secret, which does not depend on the body.
    if (type !== "telegram") requests.push({ headers, body: Buffer.from(`${body.toString()} `) });
    for (const request of requests) expect(await rest.hook(type, request)).toBe(401);
    expect(await messagesOf("15555550101")).toEqual([]);
    expect(await rest.hook(type, { headers, body })).toBe(200);
  });

  test("a batch arrives whole and in order", async () => {
    const [ann, bob] = ["15555550102", "15555550103"];
    await post(delivery([...texts(ann, "2", "3"), ...texts(bob, "4"), ...texts(ann, "5")]));
    expect([await textsOf(ann), await textsOf(bob)]).toEqual([["Text 2 ✓", "Text 3 ✓", "Text 5 ✓"], ["Text 4 ✓"]]);
  });

  test("repeated and reordered deliveries store each message once, in the order of arrival", async () => {
    const from = "15555550104";
    const late = delivery(texts(from, "8"));
    expect(await Promise.all([late, late, late].map(post))).toEqual([200, 200, 200]);
    await post(delivery(texts(from, "7", "8", "7", "6")));
    expect(await textsOf(from)).toEqual(["Text 8 ✓", "Text 7 ✓", "Text 6 ✓"]);
  });

  test("an unknown type is kept in `native`, and hides no other message", async () => {
    const from = "15555550105";
    await post(
      delivery([{ from, id: "9", content: { type: "hologram", hologram: { depth: 3 } } }, ...texts(from, "10")]),
    );
    const [unknown, text] = await messagesOf(from);
    expect([JSON.stringify(unknown?.native), text?.text]).toEqual([expect.stringContaining('"depth":3'), "Text 10 ✓"]);
  });

  test("a signed body of another form is kept as a notice", async () => {
    for (const body of ["not JSON", '{"surprise": 1}', '["list"]']) expect(await post(Buffer.from(body))).toBe(200);
    const natives = (await rest.messages(`account:${type}`, type)).map(({ native }) => native);
    expect(natives).toEqual(["not JSON", { surprise: 1 }, ["list"]]);
  });

  test("a message survives a failure and a rate limit, and is seen once", async () => {
    const to = "15555550106";
    mock.fault("fail");
    mock.fault({ retryAfterSeconds: 0 });
    const { status, channelId } = await rest.send({ account: type, to, text: "Hi" });
    expect([status, mock.seen(to)]).toMatchObject(["sent", [{ text: "Hi", channelId }]]);
  });

  test("every mutated payload gets 200", async () => {
    const random = new Prng(type);
    const recorded = deliveriesOf(type).map(({ body }) => JSON.parse(body.toString()) as unknown);
    const seeds = [delivery(texts("15555550107", "11", "12")), ...recorded];
    for (let round = 0; round < sized(2, 200); round += 1) {
      const payloads = Array.from({ length: 10 }, () => mutated(random.pick(seeds), random));
      const statuses = await Promise.all(payloads.map(post));
      expect(payloads.filter((_, at) => statuses[at] !== 200)).toEqual([]);
    }
    expect(hub.log.filter(({ level }) => level === "error")).toEqual([]);
  });
});

const ODD_VALUES = [
  ...[null, true, 0, -1, 1.5, 1e21, 1e300, [], [null], [[]], {}, { id: {} }],
  ...["", " ", "\0", "\ud83d", "__proto__", "../..", "9".repeat(30), "x".repeat(300), "y".repeat(300_000)],
];

/** Replaces or removes some values. Links become relative, so that the hub has nowhere to download from. */
function mutated(value: unknown, random: Prng): unknown {
  if (random.chance(0.06)) return random.pick(ODD_VALUES);
  if (typeof value === "string") return value.replace(/^https?:/, "");
  if (Array.isArray(value)) return value.map((item) => mutated(item, random));
  if (typeof value !== "object" || value === null) return value;
  const kept = Object.entries(value).filter(() => !random.chance(0.03));
  return Object.fromEntries(kept.map(([name, item]) => [name, mutated(item, random)]));
}
