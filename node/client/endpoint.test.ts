import { expect, test } from "vitest";
import { baseUrl } from "./endpoint.ts";

test.each<[string, boolean, string]>([
  ["https://host:2379", false, "https://host:2379"],
  ["http://host:2379/", true, "http://host:2379"],
  ["http://host", false, "http://host"],
  ["127.0.0.1:2379", false, "http://127.0.0.1:2379"],
  ["localhost:2379", true, "https://localhost:2379"],
  [" concord-0.concord.prod.svc:2379/ ", false, "http://concord-0.concord.prod.svc:2379"],
  ["host", false, "http://host:2379"],
  ["[::1]:4001", false, "http://[::1]:4001"],
  ["[::1]", true, "https://[::1]:2379"],
  ["unix:///run/concord/clients.sock", true, "unix:///run/concord/clients.sock"],
])("%j (secure: %j) is %s", (address, secure, url) => {
  expect(baseUrl(address, secure)).toBe(url);
});

test.each([
  "",
  "host:port",
  "a b:1",
  "https://host:2379/v3",
  "http:/host:2379",
  "unix://run/c.sock",
  "host:2379,host:2380",
  "::1",
])("rejects %j as an address", (address) => {
  expect(() => baseUrl(address)).toThrow(`"${address}" is not an address like https://host:2379`);
});

test("suggests brackets for an IPv6 address without them", () => {
  expect(() => baseUrl("::1:2379")).toThrow(/, or like \[::1\]:2379$/);
});
