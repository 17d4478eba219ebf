import { afterAll, describe, expect, test } from "vitest";
import { receiveUpdates } from "../../../hub/connectors/telegram/receive.ts";
import { telegram } from "../../../hub/connectors/telegram/telegram.ts";
import { UPDATE_TYPES } from "../../../hub/connectors/telegram/updates.ts";
import { startTestHub } from "../../support/hub/hub.ts";
import { allMessages, deliveriesOf, expectStored, responsesOf } from "./expected.ts";
import { HAS_SAMPLES } from "../../support/hub/samples.ts";
import { restOf } from "./rest.ts";
import { MockTelegram } from "./telegram-mock.ts";
import { departuresOf, SPEC } from "./telegram-spec.ts";

const hub = await startTestHub({ delivery: { publicUrl: "https://hub.example" } });
const mock = await new MockTelegram().start();
const rest = restOf(hub);
afterAll(() => hub[Symbol.asyncDispose]().then(() => mock[Symbol.asyncDispose]()));

const bot = { name: "bot", hookUrl: undefined, hookSecret: "", settings: mock.account };
const fieldsOf = (type: string) => SPEC?.types[type]?.fields ?? [];

describe.skipIf(!HAS_SAMPLES)("recorded payloads", () => {
  test.each(deliveriesOf("telegram").map((payload) => [payload.file, payload] as const))(
    "%s",
    async (file, payload) => {
      const name = file.replace(/\W/g, "-");
      const { hookUrl } = await rest.put(name, mock.account);
      await expect.poll(() => mock.webhook?.url).toBe(hookUrl);
      const deliver = async (body: unknown) => expect(await rest.hook(name, mock.hook(body))).toBe(200);
      await expectStored(payload, {
        deliver,
        create: ({ address }, id) =>
          deliver({ message: mock.message(address ?? "", { message_id: +id, text: "Old" }) }),
        messages: () => allMessages(hub.engine, name),
      });
      for (const { callback_id, new_address, address } of payload.events) {
        if (callback_id !== undefined)
          await expect
            .poll(() => mock.requests.map(({ fields }) => fields))
            .toContainEqual({
              callback_query_id: callback_id,
            });
        if (new_address !== undefined)
          expect(await rest.send({ account: name, to: address, text: "Hi" })).toMatchObject({ address: new_address });
      }
    },
  );

  test.each(responsesOf("telegram"))("$file", ({ body, response: { http, result, retry_after, new_address } }) => {
    const [text, message] = [body.toString(), { address: "-4000000001", text: "Hi", part: 0 }];
    const steps = { file_unavailable: telegram.download?.("f", bot), account_problem: telegram.poll?.(bot, "") };
    const exchange = steps[result as keyof typeof steps] ?? telegram.send(message as never, bot);
    const respond = () => exchange.next({ status: http, headers: {}, text, json: JSON.parse(text) });
    exchange.next();
    let step = respond();
    if (new_address !== undefined) expect(step.value).toMatchObject({ json: { chat_id: new_address } });
    while (step.done !== true) step = respond();
    if (retry_after !== undefined) expect(step.value).toMatchObject({ result, afterMs: Number(retry_after) * 1000 });
    else if (result === "account_problem") expect(step.value).toMatchObject({ cause: "attention" });
    // The server gives this description for an interrupted download too.
    else if (text.includes("temporarily unavailable")) expect(step.value).toMatchObject({ result: "retry" });
    else expect(step.value).toMatchObject({ result: "rejected" });
  });
});

describe.skipIf(!HAS_SAMPLES)("the specification", () => {
  test("the check of requests finds unknown, missing and mistyped fields", () => {
    const fields = { chat_id: true, txt: "a", reply_markup: { inline_keyboard: [[{ text: 1 }]] } };
    expect(departuresOf({ path: "/bot1/sendMessage", fields, files: {} })).toEqual([
      "sendMessage.txt is unknown",
      "sendMessage.chat_id is not Integer or String",
      "sendMessage.text is missing",
      "sendMessage.reply_markup.inline_keyboard[][].text is not String",
    ]);
  });

  test("the hub subscribes to every type of update", () => {
    expect(["update_id", ...UPDATE_TYPES].sort()).toEqual(
      fieldsOf("Update")
        .map(({ name }) => name)
        // Bot API 10.2 and 10.3 have added these.
        .concat("subscription", "stopped_message_generation")
        .sort(),
    );
  });

  test("exactly the service messages are notices, and every other field is kept", () => {
    const unmarked = /^(new_chat|left_chat|migrate_|pinned_|connected_website|passport_data|giveaway_winners)/;
    for (const { name, description } of fieldsOf("Message").filter(({ required }) => !required)) {
      const update = { message: { message_id: 1, chat: { id: 1 }, [name]: {} } };
      const kind = /service message/i.test(description) || unmarked.test(name) ? "notice" : "message";
      expect(receiveUpdates([update], bot).events, name).toMatchObject([{ kind, native: update }]);
    }
  });

  test("exactly the listed emoji are reactions", () => {
    const listed = fieldsOf("ReactionTypeEmoji")[1]?.description.match(/(?<=")[^", ]+(?=")/g) ?? [];
    expect(() => telegram.validate?.({ address: "1", reaction: "🦖" }, bot)).toThrow(`Use one of ${listed.join(" ")}`);
  });
});
