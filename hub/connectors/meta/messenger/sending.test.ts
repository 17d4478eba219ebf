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

test("Messenger classifies its error codes", () => {
  expectMeanings(messenger, {
    account: [4, 613],
    channel: [1, 2],
    attention: [190, 200, [10, 1893063]],
    "rejected window_closed": [[10, 2018278]],
    "rejected unreachable": [551, [200, 1545041]],
    "rejected content": [100, [100, 33]],
    "rejected channel": [10, 2500],
  });
});

test("the check reports a subscription that it cannot create", () => {
  const { result } = run(messenger.check!(account), { json: { data: [] } }, error(200));
  expect(result).toMatchObject({ cause: "attention", detail: expect.stringContaining("cannot subscribe") });
});
