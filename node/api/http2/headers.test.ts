import { describe, expect, test } from "vitest";
import { encodeHeaders } from "./header-block.ts";
import { HeaderReader, type ReadHeaders } from "./headers.ts";

const BYTES_MAX = 1000;
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(" ", ""), "hex");
const REQUEST = { ":method": "GET", ":scheme": "http", ":path": "/", ":authority": "www.example.com" };

/** Decodes consecutive blocks of one connection. */
function read(...blocks: readonly Buffer[]): (ReadHeaders["type"] | object)[] {
  const reader = new HeaderReader(BYTES_MAX);
  return blocks.map((block) => {
    const found = reader.read(block);
    return found.type === "headers" ? { ...found.headers } : found.type;
  });
}

describe("the examples of RFC 7541, appendix C", () => {
  const expected = [
    REQUEST,
    { ...REQUEST, "cache-control": "no-cache" },
    { ...REQUEST, ":scheme": "https", ":path": "/index.html", "custom-key": "custom-value" },
  ];

  test("C.3: requests without Huffman coding", () => {
    const blocks = [
      hex("8286 8441 0f77 7777 2e65 7861 6d70 6c65 2e63 6f6d"),
      hex("8286 84be 5808 6e6f 2d63 6163 6865"),
      hex("8287 85bf 400a 6375 7374 6f6d 2d6b 6579 0c63 7573 746f 6d2d 7661 6c75 65"),
    ];
    expect(read(...blocks)).toEqual(expected);
  });

  test("C.4: requests with Huffman coding", () => {
    const blocks = [
      hex("8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff"),
      hex("8286 84be 5886 a8eb 1064 9cbf"),
      hex("8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf"),
    ];
    expect(read(...blocks)).toEqual(expected);
  });
});

test("decodes the same bytes differently after the dynamic table changes", () => {
  const name = hex("40 01 61 01 62"); // a: b, entry 62 from now on
  const next = hex("40 01 63 01 64"); // c: d, and a: b is 63
  const newest = hex("be");
  expect(read(name, newest, newest, next, newest)).toEqual([
    { a: "b" },
    { a: "b" },
    { a: "b" },
    { c: "d" },
    { c: "d" },
  ]);
});

test("shrinking the dynamic table evicts entries, and it can grow back only to its original size", () => {
  const name = hex("40 01 61 01 62");
  expect(read(name, hex("20 3f e1 1f"), hex("be"))).toEqual([{ a: "b" }, {}, "broken"]);
  expect(read(hex("3f e2 1f"))).toEqual(["broken"]);
});

test("joins the values of a repeated header, regardless of its name", () => {
  const twice = Buffer.concat([encodeHeaders({ __proto__x: "1" }), encodeHeaders({ __proto__x: "2" })]);
  expect(read(twice)).toEqual([{ __proto__x: "1, 2" }]);
  const prototype = Buffer.concat([hex("00 09"), Buffer.from("__proto__"), hex("01 31")]);
  expect(Object.keys(read(prototype)[0] as object)).toEqual(["__proto__"]);
});

test.each([
  ["an unknown table index", "be"],
  ["index 0", "80"],
  ["a truncated string", "00 05 61"],
  ["a name without a value", "00 01 61"],
  ["an unterminated integer", "7f ff ff ff ff ff ff"],
  ["a length of 4 GiB", "00 7f ff ff ff ff 0f"],
  ["a table size update after a header", "82 20"],
  ["padding that is not all ones", "00 81 18 01 61"],
  ["padding longer than 7 bits", "00 82 1f ff 01 61"],
  ["an EOS symbol inside a string", "00 84 ff ff ff ff 01 61"],
])("reports a decoding error for %s", (_what, block) => {
  expect(read(hex(block))).toEqual(["broken"]);
});

describe("malformed headers", () => {
  test.each<[string, Record<string, string>]>([
    ["uppercase letters in a name", { Accept: "a" }],
    ["an empty name", { "": "a" }],
    ["a line break in a value", { a: "b\r\nc: d" }],
    ["a connection-specific header", { connection: "close" }],
    ["a response pseudo-header", { ":status": "200" }],
    ["an unknown pseudo-header", { ":protocol": "websocket" }],
    ["a te header other than trailers", { te: "gzip" }],
  ])("rejects %s", (_what, headers) => {
    expect(read(encodeHeaders(headers))).toEqual(["malformed"]);
  });

  test("rejects a :path that follows a regular header or is repeated", () => {
    const path = encodeHeaders({ ":path": "/" });
    expect(read(Buffer.concat([encodeHeaders({ a: "b" }), path]))).toEqual(["malformed"]);
    expect(read(Buffer.concat([path, path]))).toEqual(["malformed"]);
  });
});

test("a request must have a method, a scheme and a path", () => {
  const isRequest = (headers: Record<string, string>): boolean => {
    const found = new HeaderReader(BYTES_MAX).read(encodeHeaders(headers));
    return found.type === "headers" && found.isRequest;
  };
  expect(isRequest(REQUEST)).toBe(true);
  expect(isRequest({ ...REQUEST, ":path": "" })).toBe(false);
  expect(isRequest({ "grpc-status": "0" })).toBe(false);
});

test("the size limit counts decoded names and values, including indexed ones", () => {
  expect(read(encodeHeaders({ a: "x".repeat(BYTES_MAX - 33) }))).toEqual([{ a: "x".repeat(BYTES_MAX - 33) }]);
  expect(read(encodeHeaders({ a: "x".repeat(BYTES_MAX - 32) }))).toEqual(["large"]);
  const entry = Buffer.concat([hex("40 01 61 7f 11"), Buffer.alloc(144, "x")]);
  // The connection survives, and the table entry was still added.
  expect(read(entry, Buffer.alloc(100, 0xbe), hex("be"))).toEqual([
    { a: "x".repeat(144) },
    "large",
    { a: "x".repeat(144) },
  ]);
});
