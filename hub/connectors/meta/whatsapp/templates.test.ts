import { expect, test } from "vitest";
import { account, address, bodiesOf, link, location, template } from "../../../../test/support/hub/meta.ts";
import type { Draft } from "../../connector.ts";
import { whatsapp } from "./whatsapp.ts";

test("a template has named values and a file as its header", () => {
  const [body] = bodiesOf(whatsapp, { template: { ...template, values: { who: "Ann" } }, files: [link("a.pdf")] });
  expect(body).toHaveProperty("template.components", [
    { type: "header", parameters: [{ type: "document", document: { link: link("a.pdf").url, filename: "a.pdf" } }] },
    { type: "body", parameters: [{ type: "text", parameter_name: "who", text: "Ann" }] },
  ]);
});

test("a template has the values of its header and its buttons", () => {
  const buttons = [
    { type: "reply", value: "stop" },
    { type: "url", value: "17", index: 3 },
    { type: "code", value: "SAVE20" },
  ];
  const header = { type: "text", values: { who: "Ann" } };
  expect(bodiesOf(whatsapp, { template: { ...template, header, buttons } })[0]).toHaveProperty("template.components", [
    { type: "header", parameters: [{ type: "text", parameter_name: "who", text: "Ann" }] },
    { type: "button", sub_type: "quick_reply", index: "0", parameters: [{ type: "payload", payload: "stop" }] },
    { type: "button", sub_type: "url", index: "3", parameters: [{ type: "text", text: "17" }] },
    { type: "button", sub_type: "copy_code", index: "2", parameters: [{ type: "coupon_code", coupon_code: "SAVE20" }] },
  ]);
});

test("a location is the header of a template that asks for it", () => {
  const parameters = [{ type: "location", location: { latitude: "59.9", longitude: "10.7" } }];
  expect(bodiesOf(whatsapp, { template: { ...template, header: { type: "location" } }, location })).toMatchObject([
    { template: { components: [{ type: "header", parameters }] } },
  ]);
});

test("a button in `native` replaces only the one in its place", () => {
  const buttons = ["a", "b"].map((value) => ({ type: "reply", value }));
  const native = { template: { components: [{ type: "button", sub_type: "flow", index: 1 }] } };
  expect(bodiesOf(whatsapp, { template: { ...template, buttons }, native })).toMatchObject([
    { template: { components: [{ sub_type: "quick_reply", index: "0" }, { sub_type: "flow" }] } },
  ]);
});

const reply = { type: "reply", value: "a" } as const;

test.each<[string, Omit<Draft, "address">]>([
  ["separately", { template, text: "more" }],
  ["separately", { template, location }],
  ["has no location", { template: { ...template, header: { type: "location" } } }],
  ["cannot show the file", { template: { ...template, header: { type: "text" } }, files: [link("a.png")] }],
  ["no placeholders", { template: { ...template, header: { type: "file", values: ["a"] } }, files: [link("a.png")] }],
  ["at most 60", { template: { ...template, header: { type: "text", values: ["a".repeat(61)] } } }],
  ["its own place", { template: { ...template, buttons: [reply, { ...reply, index: 0 }] } }],
  ["its own place", { template: { ...template, buttons: [{ ...reply, index: 10 }] } }],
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
