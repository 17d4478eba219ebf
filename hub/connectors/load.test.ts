import { mkdirSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { expect, test } from "vitest";
import { VERSION } from "../../common/package.ts";
import { BUILT_IN } from "./index.ts";
import { loadConnectors } from "./load.ts";
import { eventAsWritten } from "./members.ts";
import { temporaryFolder } from "../../test/support/folder.ts";

const folder = join(temporaryFolder(), "connectors #1");
mkdirSync(folder);

let count = 0;
function file(code: string, extension = "mjs") {
  const path = join(folder, `${count++}.${extension}`);
  writeFileSync(path, code);
  return path;
}
const connector = (more = "") => `{ name: "viber", settings: { type: "object" }, *send() {}, receive() {},
  limits: { perSecond: 1, perSecondInConversation: 0.5, burstInConversation: 1 }, ${more} }`;

test("loads one connector, a list and CommonJS, after the built-in ones", async () => {
  const loaded = await loadConnectors([
    relative(".", file(`export default ${connector()}`, "js")),
    file(`export default [${connector('name: "a"')}, ${connector('name: "b"')}]`),
    file(`module.exports = ${connector('name: "c"')}`, "cjs"),
  ]);
  expect(loaded.map(({ name }) => name)).toEqual([...BUILT_IN.map(({ name }) => name), "viber", "a", "b", "c"]);
});

test("members that a connector has for itself are hidden from the hub, but not from its methods", async () => {
  const own = `templates: { hi: "Hello" }, isGroup: true, typingMs() {}, async edit() {}, preview: () => "text",
    ownerOf: () => "ann", isStable: () => true, address() { return this.templates.hi }`;
  const load = async (more: string) => (await loadConnectors([file(`export default ${connector(more)}`)])).at(-1)!;
  const names = ["send", "templates", "isGroup", "typingMs", "edit", "preview", "ownerOf", "isStable"] as const;
  const visible = (members: Awaited<ReturnType<typeof load>>) => names.filter((name) => members[name] !== undefined);
  const loaded = await load(own);
  expect(visible(loaded)).toEqual(["send", "preview", "ownerOf"]);
  expect([loaded.address?.(""), loaded.preview?.(undefined as never, undefined as never)]).toEqual([
    "Hello",
    undefined,
  ]);
  expect(visible(await load(`${own}, writtenFor: "0.2.0"`))).toEqual(["send"]);
  expect(visible(await load(`${own}, writtenFor: "0.4.0"`))).toContain("isStable");
  expect(visible(await load(`${own}, writtenFor: "${VERSION.replace(/\d+(-.*)?$/, "0")}"`))).toContain("isStable");
});

test.each([join(folder, "missing.js"), folder])("reports a path that is not a file", async (path) => {
  await expect(loadConnectors([path])).rejects.toThrow(`${path}: the file does not exist`);
});

test.each([
  ["export default {", "SyntaxError"],
  ['import "./missing.js"', "Cannot find module"],
  ["export const viber = 1", "no default export"],
  ["export default null", "no valid `name`"],
  [`export default ${connector('name: "a:b"')}`, "no valid `name`"],
  [`export default ${connector('name: "account"')}`, '"account", which is taken'],
  [`export default ${connector('name: "telegram"')}`, '"telegram", which is taken'],
  [`export default [${connector()}, ${connector()}]`, '"viber", which is taken'],
  [`export default ${connector("settings: undefined")}`, "no valid `settings`"],
  [`export default ${connector("limits: { perSecond: 1 }")}`, "no valid `limits.perSecondInConversation`"],
  [`export default ${connector("receive: undefined")}`, "no valid `receive`"],
  [`export default ${connector("async *send() {}")}`, "Write it as `*send(…) {…}`, without async"],
  [`export default ${connector("async verify() { return false }")}`, "no valid `verify`"],
])("rejects an invalid file, case %#", async (code, cause) => {
  const path = file(code);
  const loading = loadConnectors([path]);
  await expect(loading).rejects.toThrow(cause);
  await expect(loading).rejects.toThrow(path);
});

test.for([
  ["", {}],
  ['writtenFor: "0.5.0"', {}],
  ['writtenFor: "0.6.0"', { standby: true, isAsChat: true }],
] as const)("with %j, the hub reads %j of the fields that 0.6.0 added to events", async ([more, fields]) => {
  const loaded = (await loadConnectors([file(`export default ${connector(more)}`)])).at(-1)!;
  const event = { kind: "message", address: "1", channelId: "1", text: "Hi" } as const;
  expect(eventAsWritten(loaded, { ...event, standby: true, isAsChat: true })).toEqual({ ...event, ...fields });
});
