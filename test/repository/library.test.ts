import { expect, test } from "vitest";
import { Hub } from "../../hub/client/hub.ts";
import { History } from "../../hub/history/history.ts";
import { Client } from "../../node/client/connect.ts";
import { Leadership, Lock } from "../../node/client/store/acquire.ts";
import { Lease } from "../../node/client/store/lease.ts";
import { Concord, op, when } from "../../node/index.ts";
import { textOf } from "./documents.ts";
import { collectWarnings } from "../support/warnings.ts";

// The reference is generated from the types. These tests compare it with what the library accepts at run time.

const PAGE = textOf("docs/reference/javascript.md");

/** The identifiers that appear in the page's code. */
const NAMED = new Set(
  [...PAGE.matchAll(/^```ts\n[\s\S]*?^```$|`[^`\n]+`/gm)].flatMap(([code]) => code.match(/[A-Za-z]\w*/g) ?? []),
);

function methodsOf(type: { readonly prototype: object }): readonly string[] {
  const names: string[] = [];
  for (let at = type.prototype; at !== Object.prototype; at = Object.getPrototypeOf(at) as object)
    names.push(...Object.getOwnPropertyNames(at));
  return names.filter((name) => name !== "constructor" && name !== "end");
}

test("every method of the library is in its manual", () => {
  const names = [Concord, Client, Lease, Lock, Leadership].flatMap(methodsOf);
  expect(names).toEqual(expect.arrayContaining(["put", "backup", "transport", "keepAlive", "release", "resign"]));
  expect([...names, ...Object.keys(op), ...Object.keys(when)].filter((name) => !NAMED.has(name))).toEqual([]);
});

test("every method of the hub's client and of the history is in their reference", () => {
  const page = textOf("docs/reference/hub-client.md");
  const names = [Hub, History].flatMap(methodsOf);
  expect(names).toEqual(expect.arrayContaining(["send", "append", "import"]));
  expect(names.filter((name) => !new RegExp(`^- \`(hub|history)\\.${name}\\b`, "m").test(page))).toEqual([]);
});

test("every option is in the manual, by its name", async () => {
  await using store = await Concord.open({ memory: true });
  using warnings = collectWarnings();
  const wrong = { "?": 1 } as object;
  const calls: readonly (() => unknown)[] = [
    () => Concord.open(wrong as never),
    () => store.get("k", wrong),
    () => store.list({ key: "k" }, wrong),
    () => store.page({ key: "k" }, wrong),
    () => store.merge("k", {}, wrong),
    () => store.update("k", () => "v", wrong),
    () => store.diff({ key: "k" }, 1, wrong),
    () => store.revert({ key: "k" }, 1, wrong),
    () => store.history("k", wrong),
    () => store.put("k", "v", wrong),
    () => store.txn({}, wrong),
    () => store.watch({ key: "k" }, wrong),
    () => store.lease(60, wrong),
    () => store.leaseOf(1n, 60).timeToLive(wrong),
    () => store.campaign("e", "v", wrong),
    () => store.backup("b", wrong),
    () => op.put("k", "v", wrong),
    () => op.delete({ key: "k" }, wrong),
  ];
  for (const call of calls) {
    // The warning or the error about an unknown option lists the known ones.
    const reported = await Promise.resolve()
      .then(call)
      .then(String, (error: unknown) => (error as Error).message);
    const options = /does not accept "\?".* expected (.*)$/i.exec(warnings.take()[0] ?? reported)?.[1]?.split(", ") ?? [
      reported,
    ];
    expect(options.filter((name) => !NAMED.has(name))).toEqual([]);
  }
});
