import { expect, test } from "vitest";
import { account, address, bodiesOf, link, template } from "../../../../test/support/hub/meta.ts";
import type { Draft } from "../../connector.ts";
import { whatsapp } from "./whatsapp.ts";

test("a template has named values and a file as its header", () => {
  const [body] = bodiesOf(whatsapp, { template: { ...template, values: { who: "Ann" } }, files: [link("a.pdf")] });
  expect(body).toHaveProperty("template.components", [
    { type: "header", parameters: [{ type: "document", document: { link: link("a.pdf").url, filename: "a.pdf" } }] },
    { type: "body", parameters: [{ type: "text", parameter_name: "who", text: "Ann" }] },
  ]);
});

test.each<[string, Omit<Draft, "address">]>([
  ["separately", { template, text: "more" }],
  ["cannot be audio", { template, files: [link("a.mp3")] }],
  ["one line", { template: { ...template, values: ["two\nlines"] } }],
  ["one line", { template: { ...template, values: { name: "" } } }],
])("rejects a template: %s", (cause, draft) => {
  expect(() => whatsapp.validate!({ address, ...draft }, account)).toThrow(cause);
});

test("components in `native` join the header and the body, or replace one of their type", () => {
  const componentsWith = (...components: object[]) => {
    const fields = { template: { ...template, values: ["Ann"] }, files: [link("a.png")] };
    const [body] = bodiesOf(whatsapp, { ...fields, native: { template: { components } } });
    return (body as { template: { components: unknown } }).template.components;
  };
  const [header, body] = [{ type: "header" }, { type: "body", parameters: [{ text: "Ann" }] }];
  const buttons = [0, 1].map((index) => ({ type: "button", sub_type: "url", index }));
  expect(componentsWith(...buttons)).toMatchObject([header, body, ...buttons]);
  expect(componentsWith({ type: "BODY", parameters: [] })).toMatchObject([header, { type: "BODY", parameters: [] }]);
});
