import { expect, it } from "vitest";
import { defaultListenUrl, parseJoinEntry } from "./entries.ts";

it.each([
  ["10.0.0.1:2390", "seed", "10.0.0.1", 2390],
  [" app-1.internal ", "seed", "app-1.internal", 2380],
  ["https://app:443/", "seed", "app", 443],
  ["[fd00::1]:2390", "seed", "fd00::1", 2390],
  ["dns://app-headless:2390", "dns", "app-headless", 2390],
  ["srv://_peer._tcp.app.", "srv", "_peer._tcp.app.", 2380],
  ["multicast://", "multicast", "239.255.23.80", 2380],
  ["multicast://:4000", "multicast", "239.255.23.80", 4000],
  ["multicast://230.1.1.251:45892", "multicast", "230.1.1.251", 45_892],
])("%j is an entry", (text, type, host, port) => {
  expect(parseJoinEntry(text)).toEqual({ type, host, port });
});

it.each([
  ["", 'expected "host:port"'],
  ["dns://", 'expected "host:port"'],
  ["dns:app", 'expected "host:port"'],
  ["mdns://app", 'expected "host:port"'],
  ["app:2380/path", 'expected "host:port"'],
  ["10.0.0.256:2380", 'expected "host:port"'],
  ["[app]:2380", 'expected "host:port"'],
  ["http://app:2380", 'remove "http://"'],
  ["a:2380,b:2380", "an entry of its own"],
  ["fd00::1", "in brackets"],
  ["app:0", "between 1 and 65535"],
  ["app:65536", "between 1 and 65535"],
  ["0.0.0.0:2380", "an address to listen on"],
  ["srv://app:2380", "remove the port"],
  ["multicast://10.0.0.1", "an IPv4 multicast address"],
])("%j is rejected with advice", (text, advice) => {
  expect(() => parseJoinEntry(text)).toThrow(`Cannot join ${JSON.stringify(text)}: `);
  expect(() => parseJoinEntry(text)).toThrow(advice);
});

it("a replica listens on the port of the entries, or on a free one with multicast", () => {
  expect(defaultListenUrl(["a:2390", "dns://b:2390", "srv://c", "multicast://:4000"])).toBe("https://[::]:2390");
  expect(defaultListenUrl(["srv://c", "multicast://"])).toBe("https://[::]:2380");
  expect(defaultListenUrl(["multicast://:4000"])).toBe("https://[::]:0");
  expect(() => defaultListenUrl(["a:2381", "a:2382"])).toThrow("different ports (2381, 2382)");
});
