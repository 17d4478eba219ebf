import { expect, test } from "vitest";
import {
  account,
  address,
  bodiesOf,
  choices,
  error,
  expectMeanings,
  letters,
  link,
  location,
  MB,
  outgoing,
  run,
  template,
} from "../../../../test/support/hub/meta.ts";
import type { Connector, Draft } from "../../connector.ts";
import { instagram, messenger } from "./messenger.ts";

const CONNECTORS: Record<string, Connector> = { messenger, instagram };

test.each<[string, number, (size: number) => Omit<Draft, "address">]>([
  ["messenger", 2000, (size) => ({ text: "é".repeat(size) })],
  ["messenger", 2000, (size) => ({ text: letters(size - 58), location })],
  ["messenger", 13, (size) => ({ text: "?", choices: choices(size) })],
  ["messenger", 20, (size) => ({ text: "?", choices: [{ id: "a", text: letters(size) }] })],
  ["messenger", 1000, (size) => ({ text: "?", choices: [{ id: letters(size), text: "a" }] })],
  ["messenger", 8 * MB, (size) => ({ files: [link("a.png", size)] })],
  ["messenger", 25 * MB, (size) => ({ files: [link("a.zip", size)] })],
  ["instagram", 1000, (size) => ({ text: "é".repeat(400) + letters(size - 800) })],
  ["instagram", 25 * MB, (size) => ({ files: [link("a.mov", size)] })],
])("%s accepts up to its limit of %d, and reports the limit when it is exceeded", (name, limit, draftOf) => {
  const validate = (size: number) => () => CONNECTORS[name]!.validate!({ address, ...draftOf(size) }, account);
  expect(validate(limit)).not.toThrow();
  expect(validate(limit + 1)).toThrow(`at most ${limit}.`);
});

test.each<[string, string, Omit<Draft, "address">]>([
  ["messenger", "one emoji", { reaction: "love" }],
  ["messenger", "no threads", { text: "a", thread: "1" }],
  ["messenger", "no approved templates", { template }],
  ["messenger", "no text or file", { text: " ", native: { tag: "HUMAN_AGENT" } }],
  ["messenger", "blank", { text: "?", choices: [{ id: "a", text: " " }] }],
  ["instagram", "image/webp", { files: [link("a.webp")] }],
  ["instagram", "only below a text", { files: [link("a.png")], choices: choices(1) }],
])("%s rejects a message: %s", (name, cause, draft) => {
  expect(() => CONNECTORS[name]!.validate!({ address, ...draft }, account)).toThrow(cause);
});

test("Messenger sends files first, with quick replies, `metadata` and native content on the last part", () => {
  const native = { tag: "HUMAN_AGENT", message: { extra: 1 } };
  const common = { recipient: { id: address }, messaging_type: "RESPONSE", tag: "HUMAN_AGENT" };
  const quick_replies = [{ content_type: "text", title: "Choice 0", payload: "c0" }];
  const text = expect.stringMatching(/^Here\nhttps:.*59\.9,10\.7$/);
  expect(bodiesOf(messenger, { files: [link("a.heic")], text: "Here", location, choices: choices(1), native })).toEqual(
    [
      { ...common, message: { attachment: { type: "file", payload: link("a.heic") } } },
      { ...common, message: { text, quick_replies, metadata: "ref", extra: 1 } },
    ],
  );
  expect(bodiesOf(instagram, { text: "a" })).toEqual([expect.objectContaining({ message: { text: "a" } })]);
  expect(messenger.limitsFor!(outgoing({ files: [link("a.mp4")] }))).toEqual({ perSecond: 10 });
  expect(messenger.limitsFor!(outgoing({ files: [link("a.png")] }))).toEqual({});
  expect(() => messenger.address!("@ann")).toThrow("digits");
});

test("an attachment in `native` changes the file, and a layout follows the text", () => {
  const messagesOf = (fields: object, message: object) =>
    bodiesOf(instagram, { ...fields, native: { message } }).map((body) => (body as { message: unknown }).message);
  const layout = { attachment: { type: "template", payload: { template_type: "generic" } } };
  expect(messagesOf({ text: "a", choices: choices(1) }, layout)).toEqual([
    { text: "a" },
    { ...layout, quick_replies: [expect.anything()] },
  ]);
  expect(messagesOf({ text: "a" }, { ...layout, text: null })).toEqual([layout]);
  expect(messagesOf({}, layout)).toEqual([layout]);
  expect(messagesOf({ text: "a", files: [link("a.png")] }, { attachment: { payload: { is_reusable: true } } })).toEqual(
    [{ attachment: { type: "image", payload: { ...link("a.png"), is_reusable: true } } }, { text: "a" }],
  );
});

test("Instagram uploads a file under the standard name of its type", () => {
  const files = [{ id: "f", name: "a", type: "audio/vnd.wave" }];
  const [{ form } = {}] = run(instagram.send(outgoing({ files }), account)).requests;
  expect(form).toMatchObject({ message: expect.stringContaining('"audio"'), filedata: { type: "audio/wav" } });
});

test.each([
  ["instagram", error(100), [true, false], "sent"],
  ["instagram", error(3), [true, false], "sent"],
  ["instagram", error(10, 2534022), [true], "rejected"],
  ["instagram", error(613), [true], "retry"],
  ["messenger", error(100), [true], "rejected"],
])("%s handles the response %j to a quote", (name, response, quoted, result) => {
  const sent = run(
    CONNECTORS[name]!.send(outgoing({ text: "a", original: { channelId: "m" } }), account),
    response,
    {},
  );
  expect([sent.requests.map(({ json }) => "reply_to" in (json as object)), sent.result.result]).toEqual([
    quoted,
    result,
  ]);
});

test.each<Connector>([messenger, instagram])("$name classifies its error codes", (connector) => {
  expectMeanings(connector, {
    conversation: [[613, 2018338]],
    account: [4, 32, 341, 613, [613, 2534040], 80001, 80002, 80006],
    channel: [1, 2],
    attention: [3, 10, 102, 190, 200, 230, 368, 2022, [10, 1893063], [10, 2534077], [100, 2534029]],
    "rejected window_closed": [[10, 2018278]],
    "rejected unreachable": [551, [200, 1545041], [100, 2018001]],
    "rejected opted_out": [[10, 1893015]],
    "rejected held_back": [[4, 2018354]],
    "rejected content": [100, [100, 2018047]],
    "rejected content unknown": [[100, 33]],
    "rejected channel": [[10, 2018300]],
    "rejected channel unknown": [[10, 2018336], 2500],
  });
});

test("the check reports a token that may not list subscriptions", () => {
  const { result } = run(messenger.check!(account), error(200));
  expect(result).toMatchObject({ cause: "attention", detail: expect.stringContaining("cannot check or renew") });
});

test("Instagram renews its token despite a problem of the subscription, and reports a rejected renewal", () => {
  const check = (...responses: object[]) => run(instagram.check!(account), ...responses).result;
  expect(check(error(200), { json: { access_token: "new" } })).toMatchObject({
    settings: { token: "new" },
    problem: { cause: "attention" },
  });
  expect(check({}, error(200))).toHaveProperty("problem.cause", "attention");
  expect(check({}, error(10))).toMatchObject({
    problem: { cause: "channel", detail: expect.stringMatching("first day") },
  });
});

test("the check reports a subscription that it cannot create", () => {
  const { result } = run(messenger.check!(account), { json: { data: [] } }, error(200));
  expect(result).toMatchObject({ cause: "attention", detail: expect.stringContaining("cannot subscribe") });
});
