import { createHmac } from "node:crypto";
import { describe, expect, test } from "vitest";
import { account, error, eventsOf, outgoing, run } from "../../../test/support/hub/meta.ts";
import type { Connector } from "../connector.ts";
import { WHATSAPP_ERRORS } from "./errors.ts";
import { renewSubscription } from "./graph.ts";
import { instagram, messenger } from "./messenger/messenger.ts";
import { whatsapp } from "./whatsapp/whatsapp.ts";

describe.each<Connector>([whatsapp, messenger, instagram])("$name", (connector) => {
  test("a signature covers the raw bytes", () => {
    const raw = String.raw`{"text":"\u00e1"}`;
    const sign = (text: string, secret = "s") => `sha256=${createHmac("sha256", secret).update(text).digest("hex")}`;
    const verify = (signature?: string) =>
      connector.verify!({ headers: { "x-hub-signature-256": signature }, body: Buffer.from(raw), json: {} }, account);
    expect(verify(sign(raw))).toBe(true);
    const forged = [sign('{"text":"á"}'), sign(raw, "other"), sign(raw).slice(0, -1), `${sign(raw)}0`, "", undefined];
    expect(forged.filter(verify)).toEqual([]);
  });

  test.each([
    ["hub.mode=subscribe&hub.verify_token=v&hub.challenge=17", "17"],
    ["hub.mode=subscribe&hub.verify_token=w&hub.challenge=17", undefined],
    ["hub.mode=subscribe&hub.challenge=17", undefined],
    ["hub.verify_token=v&hub.challenge=17", undefined],
  ])("the challenge %s returns %s", (query, body) => {
    expect(connector.challenge!(new URLSearchParams(query), account)).toBe(body);
  });

  test("a body without events is kept", () => {
    expect(eventsOf(connector, undefined, "<html>")).toEqual([{ kind: "notice", native: "<html>" }]);
    expect(eventsOf(connector, { entry: [] })).toEqual([{ kind: "notice", native: { entry: [] } }]);
    expect(eventsOf(connector, { entry: [{ new: 1 }] })).toEqual([{ kind: "notice", native: { entry: [{ new: 1 }] } }]);
  });

  test.each([
    [{ status: 502, json: undefined }, { cause: "channel" }],
    [{ status: 200, json: undefined }, { cause: "channel" }],
    [{ status: 401 }, { cause: "attention" }],
    [
      { status: 429, headers: { "retry-after": "7" } },
      { cause: "account", afterMs: 7000 },
    ],
    [{ status: 404 }, { reason: "channel", code: "404", isUnknown: true }],
    [
      { ...error(80006), headers: { "x-business-use-case-usage": '{"1": [{"estimated_time_to_regain_access": 19}]}' } },
      { cause: "account", afterMs: 19 * 60_000 },
    ],
    [{ ...error(80006), headers: { "x-business-use-case-usage": "{" } }, { cause: "account" }],
    [{ ...error(100), status: 200 }, { reason: "content" }],
  ])("handles the response %j", (response, expected) => {
    expect(run(connector.send(outgoing({ text: "a" }), account), response).result).toMatchObject(expected);
  });

  test("sends nothing after a failed upload, or for a reaction to a message that is gone", () => {
    const upload = run(connector.send(outgoing({ files: [{ id: "f", name: "a.png" }] }), account));
    expect(upload).toMatchObject({ requests: [{ form: {} }], result: { result: "retry" } });
    const reaction = run(connector.send(outgoing({ reaction: "👍" }), account));
    expect(reaction).toMatchObject({ requests: [], result: { result: "rejected" } });
  });

  test.each([
    { status: 404, json: undefined },
    { status: 500, json: "down" },
    { status: 401, json: {} },
    { json: null },
    { json: { data: "odd", access_token: {} } },
    { json: { data: [null] } },
    error(100, 33),
  ])("the check tolerates %j", (response) => {
    const { requests, result } = run(connector.check!(account), response);
    expect(result).toEqual({ result: "checked" });
    expect(requests.filter(({ url }) => url.endsWith("/messages"))).toEqual([]);
  });

  test("the check reports an invalid token, and the end of the API version is known", () => {
    expect(run(connector.check!(account), error(190)).result).toMatchObject({ cause: "attention" });
    expect(connector.apiEnds!(account.settings)).toBe("2028-11-04");
    expect(connector.apiEnds!({ apiUrl: "https://api.example/v99.0" })).toBeUndefined();
  });
});

test("optional fields are not added while the token's app cannot be told from another", () => {
  const listed = { data: [6, 7].map((id) => ({ id: String(id), subscribed_fields: ["messages", `own${id}`] })) };
  const renewal = renewSubscription(account.settings, "1", ["messages"], WHATSAPP_ERRORS, ["standby"]);
  expect(run(renewal, { json: listed }, error(2)).requests).toHaveLength(2);
});
