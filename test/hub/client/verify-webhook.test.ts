import { buffer } from "node:stream/consumers";
import { Webhook } from "standardwebhooks";
import { expect, test } from "vitest";
import { verifyWebhook } from "../../../hub/client/index.ts";
import { startTestHub } from "../../support/hub/hub.ts";
import { CONNECTS } from "./clients.ts";
import { serverWith } from "../../support/hub/servers.ts";

const secretOf = (bytes: number): string => `whsec_${Buffer.alloc(bytes, 250 - bytes).toString("base64")}`;
const [SECRET, OTHER] = [secretOf(32), secretOf(33)];
const EVENT = { type: "message.received", data: { text: "größe 😀" } };
const BODY = JSON.stringify(EVENT);

function headersOf(secret: string, offsetSeconds = 0) {
  const time = new Date(Date.now() + 1000 * offsetSeconds);
  const timestamp = String(Math.floor(time.getTime() / 1000));
  const signature = new Webhook(secret).sign("msg_1", time, BODY);
  return { "webhook-id": "msg_1", "webhook-timestamp": timestamp, "webhook-signature": signature };
}

test("accepts what the standardwebhooks package signs, in every form of body, headers and secrets", async () => {
  const expected = { ...EVENT, id: "msg_1" };
  for (const secret of [24, 25, 26, 64].map(secretOf))
    expect(await verifyWebhook(secret, BODY, headersOf(secret))).toEqual(expected);
  const headers = headersOf(SECRET, -290);
  const several = `v1a,abc ${headersOf(OTHER)["webhook-signature"]} ${headers["webhook-signature"]}`;
  const capitals = Object.fromEntries(Object.entries(headers).map(([name, value]) => [name.toUpperCase(), [value]]));
  const results = await Promise.all([
    verifyWebhook([OTHER, SECRET], Buffer.from(BODY), new Headers(headers)),
    verifyWebhook(SECRET.slice("whsec_".length), await new Response(BODY).arrayBuffer(), capitals),
    verifyWebhook(`${SECRET}\n`, BODY, { ...headers, "webhook-signature": several }),
  ]);
  expect(results).toEqual([expected, expected, expected]);
});

test.each<[string, () => [string, Record<string, string>]]>([
  ["wrong signature", () => [BODY, headersOf(OTHER)]],
  ["wrong signature", () => [`${BODY} `, headersOf(SECRET)]],
  ["wrong signature", () => [BODY, { ...headersOf(SECRET), "webhook-id": "msg_2" }]],
  ["wrong signature", () => [BODY, { ...headersOf(SECRET), "webhook-signature": "v1," }]],
  ["within 5 minutes", () => [BODY, headersOf(SECRET, -310)]],
  ["within 5 minutes", () => [BODY, headersOf(SECRET, 310)]],
  ["within 5 minutes", () => [BODY, { ...headersOf(SECRET), "webhook-timestamp": "now" }]],
  ["no header webhook-id", () => [BODY, {}]],
])("rejects what the package rejects: %s (%#)", async (problem, request) => {
  const [body, headers] = request();
  expect(() => new Webhook(SECRET).verify(body, headers)).toThrow();
  const message = expect.stringContaining(problem) as string;
  await expect(verifyWebhook(SECRET, body, headers)).rejects.toMatchObject({ code: "CONCORD_TOKEN_INVALID", message });
});

test("names a missing secret and a parsed body", async () => {
  for (const secrets of [undefined as never, "", "whsec_", "not base64", []])
    await expect(verifyWebhook(secrets, BODY, headersOf(SECRET))).rejects.toThrow(/secret.*expected/);
  await expect(verifyWebhook(SECRET, EVENT as never, headersOf(SECRET))).rejects.toThrow("before it is parsed");
});

test("verifies a hub's webhook, which the OpenAPI document describes", async () => {
  await using hub = await startTestHub();
  const client = await CONNECTS.node({ url: hub.url, token: hub.token });
  const received = Promise.withResolvers<[Buffer, Record<string, string | string[] | undefined>]>();
  const url = await serverWith((request, response) => {
    void buffer(request).then((body) => received.resolve([body, request.headers]));
    response.end();
  });
  const { secret = "" } = await client.putEndpoint("app", { url, types: ["message.received"] });
  await client.receiveHook("sandbox", { messages: [{ from: "ann", text: "größe" }] });
  const [body, headers] = await received.promise;
  expect(await verifyWebhook(secret, body, headers)).toMatchObject({
    id: headers["webhook-id"],
    type: "message.received",
    data: { person: "sandbox:ann", text: "größe" },
  });
  const parameters = Object.keys(headersOf(SECRET)).map((name) => ({ name }));
  const content = { "application/json": { schema: { $ref: "#/components/schemas/MessageEvent" } } };
  expect(await client.openapi()).toMatchObject({
    webhooks: { event: { post: { parameters, requestBody: { content } } } },
  });
});
