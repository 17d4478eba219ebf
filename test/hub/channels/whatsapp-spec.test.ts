import { readFileSync } from "node:fs";
import { Ajv } from "ajv";
import { load } from "js-yaml";
import { expect, test } from "vitest";
import { samplePath, HAS_SAMPLES } from "../../support/hub/samples.ts";
import { startWith } from "./meta-hub.ts";
import { MockWhatsApp } from "./whatsapp-mock.ts";

const ANN = "15555550101";
const link = (name: string) => ({ url: `https://files.example/${name}` });
const choices = (count: number) => Array.from({ length: count }, (_, at) => ({ id: `c${at}`, text: `Choice ${at}` }));

/**
 * Meta closes single members of `allOf`, which no message can satisfy under JSON Schema. This opens only those. It also
 * corrects the pattern of a button's index, which rejects the `0` of Meta's own example.
 */
function validatorOf(schema: string) {
  const file = readFileSync(samplePath("specs/whatsapp-openapi-v23.0.yaml"), "utf8").replaceAll(
    "^[2-6, 11-14]$",
    "^[0-9]$",
  );
  const { schemas } = (load(file) as { components: { schemas: Record<string, { allOf?: object[] }> } }).components;
  for (const { allOf = [] } of Object.values(schemas))
    for (const member of allOf) Reflect.deleteProperty(member, "additionalProperties");
  const ajv = new Ajv({ strict: false, validateFormats: false, validateSchema: false });
  return ajv.compile({ $ref: `#/components/schemas/${schema}`, components: { schemas } });
}

test.runIf(HAS_SAMPLES)("every kind of request matches Meta's description of the API", async () => {
  const isValid = validatorOf("Message");
  const hub = await startWith(new MockWhatsApp());
  await hub.deliver(hub.mock.message(ANN, "hello"));
  const replyTo = (await hub.messages())[0]!.id;
  const buttons = ["url", "reply"].map((type) => ({ type, value: "17" }));
  const messages = [
    { text: "reply", replyTo },
    { reaction: "👍", replyTo },
    { reaction: "", replyTo },
    { files: [await hub.upload(`whatsapp:${ANN}`, "a.png", "png")], text: "caption" },
    ...["a.jpg", "a.mp3", "a.mp4", "a.pdf"].map((name) => ({ files: [link(name)] })),
    { location: { latitude: 59.9, longitude: 10.7, name: "Oslo", address: "Norway" } },
    ...[3, 10].map((count) => ({ text: "?", choices: choices(count) })),
    { template: { name: "hello_world", language: "en_US" } },
    { template: { name: "order", language: "en", values: ["17"] }, files: [link("a.png")] },
    { template: { name: "order", language: "en", header: { type: "text", values: ["17"] }, buttons } },
  ];
  for (const message of messages) {
    await hub.settle(ANN, message);
    await hub.deliver(hub.mock.receipt(ANN, "delivered"));
  }
  expect(hub.mock.sent).toHaveLength(messages.length);
  expect(hub.mock.sent.filter((request) => !isValid(request))).toEqual([]);
  expect(isValid({ ...hub.mock.sent[0], text: { text: "misspelled" } })).toBe(false);
});
