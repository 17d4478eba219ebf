import { describe, expect, test } from "vitest";
import { fileRuleOf, standardTypeOf } from "../../../hub/connectors/file-rules.ts";
import { BUILT_IN } from "../../../hub/connectors/index.ts";
import { MockInstagram, MockMessenger } from "./messenger-mock.ts";
import { startWith } from "./meta-hub.ts";
import { MockWhatsApp } from "./whatsapp-mock.ts";

const ANN = "20000000000000011";
const HOUR_MS = 3_600_000;
const TO = { account: "shop", to: ANN };

describe.each(["telegram", "whatsapp", "messenger", "instagram"])("%s", (name) => {
  const connector = BUILT_IN.find((each) => each.name === name)!;
  const account = { name, settings: {}, hookUrl: undefined, hookSecret: "" };
  const { text, files } = connector.replyRules!("4711", account);
  const check = (fields: object) => () => connector.validate!({ address: "4711", ...fields }, account);

  test("accepts a text of exactly its stated limit", () => {
    const longest = "😀".repeat(text!.unit === "bytes" ? text!.limit / 4 : text!.limit);
    expect(check({ text: longest })).not.toThrow();
    expect(check({ text: `${longest}a` })).toThrow(`at most ${text!.limit}`);
  });

  test.each(["image/jpeg", "image/gif", "audio/mp4", "video/mp4", "application/pdf", "text/csv"])(
    "accepts %s as its rules state",
    (type) => {
      const { bytes = 0 } = fileRuleOf(files!, type) ?? {};
      if (bytes > 0) expect(check({ files: [{ id: "a", type, bytes }] })).not.toThrow();
      expect(check({ files: [{ id: "a", type, bytes: bytes + 1 }] })).toThrow(bytes > 0 ? "at most" : "not accept");
    },
  );

  test("has a rule for a browser's name of a format", () => {
    expect(fileRuleOf(files!, standardTypeOf("audio/x-m4a"))).toBe(fileRuleOf(files!, "audio/mp4"));
  });
});

test("only a business chat has a window on Telegram", () => {
  const telegram = BUILT_IN.find(({ name }) => name === "telegram")!;
  const account = { name: "bot", settings: {}, hookUrl: undefined, hookSecret: "" };
  const windows = ["4711", "4711@connection"].map((chat) => telegram.replyRules!(chat, account).agentWindowMs);
  expect(windows).toEqual([undefined, 24 * HOUR_MS]);
});

test("WhatsApp advises a template, and hides the window from a caller who may not read the person", async () => {
  const { forecasts } = (await startWith(new MockWhatsApp())).delivery;
  const to = { account: "shop", to: "+1 555 555 0101" };
  const window = { isOpen: false, step: "template", advice: expect.stringContaining("Send a template") };
  expect((await forecasts.replyRules(to, () => true)).window).toEqual(window);
  expect(Object.keys(await forecasts.replyRules(to, () => false))).toEqual([
    "text",
    "caption",
    "files",
    "hasTemplates",
  ]);
  expect(await forecasts.replyRules({ account: "sandbox", to: "ann" }, () => true)).toEqual({});
});

describe.each([MockMessenger, MockInstagram])("$name after a weekend", (Mock) => {
  const start = async (settings: object) => {
    const hub = await startWith<MockMessenger>(new Mock(), settings);
    const timestamp = Date.now() - 50 * HOUR_MS;
    await hub.deliver(hub.mock.event(ANN, { timestamp, message: { mid: "m_1", text: "Can I return it?" } }));
    hub.mock.closedWindows.add(ANN);
    const { window } = await hub.delivery.forecasts.replyRules(TO, () => true);
    return { hub, window, hours: (Date.parse(window!.closes!) - timestamp) / HOUR_MS };
  };
  const closed = (detail: RegExp) => ({ error: { reason: "window_closed", detail: expect.stringMatching(detail) } });

  test("without humanAgent, the rules and the error give the same advice", async () => {
    const { hub, window, hours } = await start({});
    expect({ ...window, hours }).toMatchObject({ isOpen: false, step: "wait", hours: 24 });
    const { error } = await hub.settle(ANN, { text: "Yes", sender: "Maria" });
    expect(error?.detail).toBe(`(#10) Mock error. ${window!.advice}`);
    expect(error?.detail).not.toContain("template");
  });

  test("with humanAgent, only an agent's reply gets the tag, and only outside the window", async () => {
    const { hub, window, hours } = await start({ humanAgent: true });
    expect({ ...window, hours }).toMatchObject({ isOpen: true, hours: 168 });
    const signed = [{ role: "assistant" }, { bulk: true }, { campaign: "sale" }, { transactional: true }];
    const others = [{}, { role: "assistant" }, ...signed.map((fields) => ({ ...fields, sender: "Shop" }))];
    const requests = [...others, { sender: "Maria" }].map((fields) => ({ ...TO, text: "Yes", ...fields }));
    const outcomes = await hub.delivery.forecasts.of(requests, () => true);
    expect(outcomes).toEqual([...others.map(() => "window_closed"), "send"]);
    for (const fields of others)
      expect(await hub.settle(ANN, { text: "Yes", ...fields })).toMatchObject(closed(/Wait/));
    expect(hub.mock.sent.filter((fields) => "tag" in fields)).toEqual([]);

    const files = [await hub.upload(`${hub.mock.account.type}:${ANN}`, "label.pdf", "%PDF")];
    expect(await hub.settle(ANN, { text: "Yes", files, sender: "Maria" })).toMatchObject({ status: "sent" });
    hub.mock.closedWindows.clear();
    await hub.settle(ANN, { text: "More?", sender: "Maria" });
    const tags = hub.mock.seen(ANN).map(({ request }) => request.fields["tag"]);
    expect(tags).toEqual(["HUMAN_AGENT", "HUMAN_AGENT", undefined]);
    expect(hub.mock.media.size).toBe(1);
    hub.mock.closedWeeks.add(ANN);
    expect(await hub.settle(ANN, { text: "Late", sender: "Maria" })).toMatchObject(closed(/error\. Wait/));
  });

  test("an app without Meta's approval fails that reply alone", async () => {
    const { hub } = await start({ humanAgent: true });
    hub.mock.hasHumanAgent = false;
    expect(await hub.settle(ANN, { text: "Yes", sender: "Maria" })).toMatchObject(closed(/approved the app/));
    expect(await hub.delivery.accounts.get("shop")).toMatchObject({ state: "active" });
    expect(await hub.settle("4711", { text: "Yes", sender: "Maria" })).toMatchObject({ status: "sent" });
  });
});
