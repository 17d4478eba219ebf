import { expect, test } from "vitest";
import { permittedKeys } from "../../client/permitted-keys.ts";
import type { Access } from "../../machine/access/accesses.ts";
import { Observations } from "./observations.ts";

const from = (userAgent: string) =>
  ({ kind: "anonymous", local: true, secure: false, clusterUid: "", address: "::1", userAgent }) as const;
const read = (key: string, end = ""): Access => ({
  type: "read",
  range: { key: Buffer.from(key), rangeEnd: Buffer.from(end) },
});

function observe(accesses: readonly Access[]) {
  const observations = new Observations();
  for (const access of accesses) observations.wouldDeny("", from("app"), "read", [access]);
  expect(observations.list()).toMatchObject([{ client: "app", count: accesses.length }]);
  const { permissions, morePermissions } = observations.list()[0]!;
  return { keys: permissions.map(permittedKeys), morePermissions };
}

test("merges the keys of one folder into its prefix, and keeps other keys separate", () => {
  const accesses = [read("shop/a/1"), read("shop/a/2"), read("shop/b", "shop0"), read("/x"), read("/y"), read("/x")];
  expect(observe(accesses).keys).toEqual([{ keyText: "shop/", prefix: true }, { keyText: "/x" }, { keyText: "/y" }]);
});

test("many or long keys take bounded space", () => {
  const { keys, morePermissions } = observe(Array.from({ length: 50 }, (_, at) => read(`${at}`.padEnd(1000, "x"))));
  expect([keys.length, keys[0], morePermissions]).toEqual([10, { keyText: "0".padEnd(256, "x"), prefix: true }, true]);
});

test("a client's name is short, printable and free of token secrets", () => {
  const observations = new Observations();
  observations.wouldDeny("", from(`\u009b cnc_${"a".repeat(12)}_${"b".repeat(64)} ${"x".repeat(999)}`), "status");
  expect(observations.list()[0]?.client).toBe(`? cnc_${"a".repeat(12)} `.padEnd(100, "x"));
});

test("checking the status with Concord's own tools is not counted, but their backups and reads are", () => {
  const observations = new Observations();
  observations.wouldDeny("", from("concord-cli"), "status");
  observations.wouldDeny("", from("concord-console"), "access");
  expect(observations.counts.wouldDeny).toBe(0);
  observations.wouldDeny("", from("concord-cli"), "backup");
  observations.wouldDeny("", from("concord-cli"), "read", [read("a")]);
  observations.wouldDeny("", from("curl/8"), "status");
  expect(observations.counts.wouldDeny).toBe(3);
});
