import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { describe, expect, test } from "vitest";
import { connectionInfo } from "../connection.ts";
import { OwnPages, requestInfo } from "./own-page.ts";

const pages = new OwnPages({
  advertiseClientUrls: ["http://kv.example.org:2379"],
  consoleOrigins: ["https://ops.example.org", "http://desk.example.net:8080"],
});

/** Builds a fake request without a connection. Repeated headers are preserved. */
function requestOf(
  remoteAddress: string,
  headers: readonly (readonly [string, string])[],
  tls = false,
): IncomingMessage {
  const properties = { remoteAddress: { value: remoteAddress }, authorized: { value: false } };
  const first = new Map<string, string>();
  for (const [name, value] of headers) if (!first.has(name.toLowerCase())) first.set(name.toLowerCase(), value);
  return {
    headers: Object.fromEntries(first),
    rawHeaders: headers.flat(),
    socket: Object.create(tls ? TLSSocket.prototype : null, properties) as Socket,
  } as unknown as IncomingMessage;
}

describe("a request without an origin", () => {
  test.each([
    "localhost",
    "localhost:2379",
    "LocalHost.:2379",
    "127.0.0.1:2379",
    "127.9.9.9",
    "10.0.0.7:2379",
    "[::1]:2379",
    "[::ffff:127.0.0.1]:2379",
    "[::FFFF:7f00:1]",
    "laptop",
    "concord_1:2379",
    "shop.localhost:2379",
    "laptop.local",
    "shop-client.default.svc:2379",
    "shop-client.default.svc.cluster.local:2379",
    "kv.corp.internal",
    "kv.example.org:2379",
    "KV.Example.org.:80",
    "ops.example.org",
    "desk.example.net",
  ])("is allowed over a local connection for the host %s", (host) => {
    expect(pages.rejection({ host, origin: undefined, local: true })).toBeUndefined();
  });

  test.each([
    ["pages.example:2379", "http://pages.example:2379 may"],
    ["Pages.Example.", "http://pages.example may"],
    ["127.0.0.1.pages.example", "http://127.0.0.1.pages.example may"],
    ["localhost.pages.example", "http://localhost.pages.example may"],
    ["pages.example..", "http://pages.example. may"],
    ["mylocal.example", "http://mylocal.example may"],
    ["300.1.1.1", "http://300.1.1.1 may"],
    ["1.2.3", "http://1.2.3 may"],
    [".", "http://. may"],
    ["", "exactly one Host header"],
    [":2379", "exactly one Host header"],
    ["localhost:port", "exactly one Host header"],
    ["localhost@pages.example", "exactly one Host header"],
    ["localhost, pages.example", "exactly one Host header"],
    ["::1", "exactly one Host header"],
    ["[::1", "exactly one Host header"],
    ["[localhost.example]", "exactly one Host header"],
  ])("with the host %j is rejected over a local connection and allowed over a remote one", (host, message) => {
    expect(pages.rejection({ host, origin: undefined, local: true })).toContain(message);
    expect(pages.rejection({ host, origin: undefined, local: false })).toBeUndefined();
  });
});

describe("a request with an origin", () => {
  const rejection = (origin: string, host: string): (string | undefined)[] =>
    [true, false].map((local) => pages.rejection({ host, origin, local }));

  test.each([
    ["http://localhost:2379", "localhost:2379"],
    ["http://localhost", "localhost"],
    ["http://localhost", "LOCALHOST.:80"],
    ["http://[::1]:2379", "[::1]:2379"],
    ["http://10.0.0.7:2379", "10.0.0.7:2379"],
    ["http://kv.example.org:2379", "kv.example.org:2379"],
    ["https://any.example.com", "any.example.com"],
    ["https://any.example.com", "any.example.com:443"],
    ["https://any.example.com:8443", "any.example.com:8443"],
    ["https://ops.example.org", "127.0.0.1:2379"],
    ["HTTPS://OPS.example.org.:443", "10.0.0.7"],
    ["http://desk.example.net:8080", "whatever.example"],
  ])("from %s to %s is allowed", (origin, host) => {
    expect(rejection(origin, host)).toEqual([undefined, undefined]);
  });

  test.each([
    ["http://pages.example:2379", "pages.example:2379"],
    ["http://pages.example", "pages.example"],
    ["http://localhost:3000", "localhost:2379"],
    ["http://localhost", "localhost:2379"],
    ["http://localhost:2379", "127.0.0.1:2379"],
    ["http://localhost:2379", ""],
    ["https://pages.example", "localhost:2379"],
    ["https://any.example.com", "any.example.com:80"],
    ["http://ops.example.org", "127.0.0.1:2379"],
    ["http://desk.example.net", "127.0.0.1:2379"],
  ])("from %s to %j is rejected with advice on how to allow it", (origin, host) => {
    const message = `${origin} may not use this member. To allow it, add it to --console-origins`;
    expect(rejection(origin, host)).toEqual([message, message]);
  });

  test.each([
    "null",
    "",
    "http://",
    "localhost:2379",
    "file://",
    "http://a.example, http://localhost",
    "ftp://localhost",
  ])("is rejected if the origin is %j", (origin) => {
    const message = "A web page with an opaque origin may not use this member; serve the page over HTTP or HTTPS";
    expect(rejection(origin, "localhost")).toEqual([message, message]);
  });
});

describe("request checks", () => {
  const denied = (code: string): object => expect.objectContaining({ code }) as object;

  test("rejects a local request with two Host headers, in any letter case", () => {
    const twice = [
      ["Host", "localhost"],
      ["hOST", "pages.example"],
    ] as const;
    expect(() => pages.check(requestOf("127.0.0.1", twice))).toThrow(denied("CONCORD_PERMISSION_DENIED"));
    expect(() => pages.check(requestOf("127.0.0.1", twice.slice(0, 1)))).not.toThrow();
    expect(() => pages.check(requestOf("10.0.0.7", twice))).not.toThrow();
  });

  test("accepts any host name over TLS, since the client has verified it against a certificate", () => {
    const headers = [["Host", "any.example.com"]] as const;
    expect(() => pages.check(requestOf("127.0.0.1", headers, true))).not.toThrow();
    expect(() => pages.check(requestOf("127.0.0.1", headers))).toThrow(denied("CONCORD_PERMISSION_DENIED"));
  });

  test("an API that is closed to web pages also rejects the member's own origin", () => {
    const own = [
      ["Host", "localhost:2379"],
      ["Origin", "http://localhost:2379"],
    ] as const;
    expect(() => pages.check(requestOf("10.0.0.7", own))).not.toThrow();
    expect(() => pages.check(requestOf("10.0.0.7", own), "none")).toThrow(/JSON gateway/);
    expect(() => pages.check(requestOf("127.0.0.1", own.slice(0, 1)), "none")).not.toThrow();
  });
});

describe("local privileges", () => {
  const isLocal = (remoteAddress: string, tls: boolean, ...headers: (readonly [string, string])[]): boolean =>
    requestInfo(requestOf(remoteAddress, headers, tls)).local;

  test.each(["localhost", "LOCALHOST.:2379", "127.0.0.1:2379", "[::1]:2379"])(
    "apply to direct local requests for %s",
    (host) => {
      expect(isLocal("127.0.0.1", false, ["Host", host])).toBe(true);
      expect(isLocal("127.0.0.1", true, ["Host", host])).toBe(false);
      expect(isLocal("10.0.0.7", false, ["Host", host])).toBe(false);
      expect(isLocal("127.0.0.1", false, ["Host", host], ["X-Forwarded-For", "10.0.0.9"])).toBe(false);
      expect(isLocal("127.0.0.1", false, ["Host", host], ["Forwarded", ""])).toBe(false);
      expect(isLocal("127.0.0.1", false, ["Host", host], ["Host", host])).toBe(false);
    },
  );

  test.each(["laptop", "kv.example.org", "127.0.0.2", "10.0.0.7", "[::ffff:127.0.0.1]", "", "localhost.example"])(
    "do not apply to the host %j",
    (host) => expect(isLocal("127.0.0.1", false, ["Host", host])).toBe(false),
  );

  test.each([
    ["127.0.0.1", true],
    ["127.9.9.9", true],
    ["::1", true],
    ["::ffff:127.0.0.1", true],
    ["10.0.0.1", false],
    ["::ffff:10.0.0.1", false],
    ["127.0.0.1.evil.example", false],
    [undefined, false],
  ])("the remote address %s is local: %s", (remoteAddress, local) => {
    expect(connectionInfo(Object.create(null, { remoteAddress: { value: remoteAddress } }) as Socket).local).toBe(
      local,
    );
  });
});
