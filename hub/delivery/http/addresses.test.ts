import { describe, expect, it } from "vitest";
import { AddressGuard } from "./addresses.ts";

// These tests open no connection.

const guardOf = (allowAddresses: string[] = [], isOnLoopback = false) =>
  new AddressGuard({ allowAddresses, isOnLoopback });

describe("the address guard", () => {
  it.each([
    ...["0.0.0.0", "10.1.2.3", "100.64.0.1", "127.0.0.1", "127.255.0.1", "169.254.1.1", "172.31.255.255"],
    ...["192.168.0.1", "198.18.0.1", "224.0.0.1", "255.255.255.255", "localhost", "LOCALHOST."],
    ...["::", "::1", "[::1]", "fe80::1", "fd12::1", "ff02::1", "::10.0.0.1", "64:ff9b::a00:1", "2002:a00:1::"],
    ...["::ffff:10.0.0.1", "[::ffff:7f00:1]", "::ffff:203.0.113.1"],
  ])("rejects %s", (host) => {
    expect(guardOf().allows(host)).toBe(false);
  });

  it.each(["203.0.113.1", "172.32.0.1", "100.128.0.1", "[2001:db8::1]", "64:ff9b::203.0.113.1", "example.com"])(
    "allows %s",
    (host) => {
      expect(guardOf().allows(host)).toBe(true);
    },
  );

  it("lets a hub on loopback reach loopback, and nothing else that is private", () => {
    const guard = guardOf([], true);
    expect(["127.0.0.2", "[::1]", "localhost"].filter((host) => !guard.allows(host))).toEqual([]);
    expect(["10.0.0.1", "0.0.0.0", "169.254.1.1"].filter((host) => guard.allows(host))).toEqual([]);
  });

  it("allows exactly the listed addresses and ranges", () => {
    const guard = guardOf([" 10.1.0.0/16", "192.168.0.7", "FD12::/16", ""]);
    expect(["10.1.255.1", "192.168.0.7", "[fd12::5]"].filter((host) => !guard.allows(host))).toEqual([]);
    expect(["10.2.0.1", "192.168.0.8", "fd13::5", "127.0.0.1"].filter((host) => guard.allows(host))).toEqual([]);
  });

  it.each(["10.0.0.0/33", "10.0.0", "10.0.0.0/", "http://app", "app:3000", "*"])("rejects the entry %s", (entry) => {
    expect(() => guardOf([entry])).toThrow(`--allow-addresses has "${entry}"`);
  });

  it("checks the addresses that a name resolves to, unless the name is listed", async () => {
    for (const allowed of [[], ["other.internal"], ["*.localhost"]])
      await expect(guardOf(allowed).resolve("localhost")).rejects.toThrow("has a private address");
    expect(await guardOf(["Localhost"]).resolve("localhost")).toContain("127.0.0.1");
    expect(await guardOf(["127.0.0.1"]).resolve("localhost")).toEqual(["127.0.0.1"]);
  });

  it.each([
    ["a.b.shop.test", true],
    ["shop.test", false],
    ["myshop.test", false],
  ])("lets *.shop.test cover %s: %s", (host, expected) => {
    expect(guardOf(["*.shop.test"]).allowsName(host)).toBe(expected);
  });
});
