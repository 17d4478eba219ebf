import { expect, test } from "vitest";
import { Prng } from "../../../test/support/prng.ts";
import { HEAD_BYTES, ProtocolError, ResponseParser } from "./response-parser.ts";

const OK = "HTTP/1.1 200 OK\r\n";
const CHUNKED = `${OK}Transfer-Encoding: chunked\r\n\r\n`;

function parsed(text: string, pieceBytes = Infinity, isForHead = false) {
  const seen = { status: 0, body: "" };
  const parser = new ResponseParser(
    { onHead: (status) => (seen.status = status), onBody: (chunk) => (seen.body += chunk.toString("latin1")) },
    isForHead,
  );
  try {
    for (let at = 0; at < text.length; at += pieceBytes)
      parser.push(Buffer.from(text.slice(at, at + pieceBytes), "latin1"));
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    return { problem: error.message };
  }
  const complete = parser.isPersistent ? "kept" : "closed";
  return {
    ...seen,
    headers: parser.headers,
    end: parser.isComplete ? complete : parser.endsAtClose ? "at close" : "cut",
  };
}

const VALID: [string, string, object][] = [
  ["a length", `${OK}Content-Length: 02 \r\n\r\nab`, { status: 200, body: "ab", end: "kept" }],
  ["no reason", "\r\n\n\rHTTP/1.1 202\r\ncontent-length:0\r\n\r\n", { status: 202, end: "kept" }],
  [
    "chunks",
    `${CHUNKED}A;x=y\r\n0123\r\n6789\r\n01 \r\nz\r\n0\r\nX: 1\r\n\r\n`,
    { body: "0123\r\n6789z", end: "kept" },
  ],
  ["an empty coding", `${OK}Transfer-Encoding:\r\nContent-Length: 2\r\n\r\nab`, { body: "ab", end: "kept" }],
  ["no length", `${OK}\r\nab`, { body: "ab", end: "at close" }],
  ["another last coding", `${OK}Transfer-Encoding: chunked, gzip\r\n\r\nab`, { body: "ab", end: "at close" }],
  ["hints first", `HTTP/1.1 103 Hints\r\nA: 1\r\n\r\n${OK}A: 2\r\n\r\n`, { status: 200, headers: { a: "2" } }],
  ["no content", "HTTP/1.1 204 No Content\r\n\r\n", { status: 204, end: "kept" }],
  ["a length but no content", "HTTP/1.1 204 No Content\r\nContent-Length: 2\r\n\r\n", { end: "closed" }],
  ["the old version", "HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n", { end: "closed" }],
  ["a request to close", `${OK}Connection: Close\r\nContent-Length: 0\r\n\r\n`, { end: "closed" }],
  ["surplus bytes", `${OK}Content-Length: 1\r\n\r\na${OK}`, { body: "a", end: "closed" }],
  ["a cut body", `${OK}Content-Length: 3\r\n\r\nab`, { end: "cut" }],
  ["no last chunk", `${CHUNKED}1\r\na\r\n`, { end: "cut" }],
  [
    "odd fields",
    `${OK}A: 1\r\na:\t2\r\n  3\r\nB: \xc3\xa0\r\n__proto__: x\r\nConstructor: c\r\nL: ${"l".repeat(1500)}\r\n\r\n`,
    { headers: { a: "1, 2 3", b: "\xc3\xa0", constructor: "c", l: "l".repeat(1500) } },
  ],
];

test.each(VALID)("reads a response with %s", (_, text, expected) => {
  for (const pieceBytes of [1, 7, Infinity]) expect(parsed(text, pieceBytes)).toMatchObject(expected);
});

test("the response to HEAD has no body", () => {
  expect(parsed(`${OK}Content-Length: 3\r\n\r\n`, Infinity, true)).toMatchObject({ body: "", end: "closed" });
});

test.each([
  ["no status line", "SSH-2.0-OpenSSH\r\n"],
  ["another protocol", "HTTP/1.1 101 Switching\r\n\r\n"],
  ["invalid line break", `${OK}A: 1\nB: 2\r\n\r\n`],
  ["invalid line break", `${OK}A: 1\rB: 2\r\n\r\n`],
  ["invalid name", `${OK}Content-Length : 1\r\n\r\n`],
  ["invalid name", `${OK} folded\r\n\r\n`],
  ["ambiguous", `${OK}Content-Length: 1\r\nContent-Length: 2\r\n\r\n`],
  ["ambiguous", `${OK}Content-Length: -1\r\n\r\n`],
  ["ambiguous", `${OK}Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n`],
  ["invalid size", `${CHUNKED}0x1\r\n`],
  ["invalid size", `${CHUNKED}${"f".repeat(16)}\r\n`],
  ["longer than its size", `${CHUNKED}1\r\nab\r\n`],
  ["too long", OK + "a".repeat(HEAD_BYTES)],
  ["too long", "HTTP/1.1 100 Continue\r\n\r\n".repeat(HEAD_BYTES / 16)],
  ["too long", `${CHUNKED}0\r\n${"a: 1\r\n".repeat(HEAD_BYTES / 4)}`],
])("rejects a response: %s", (problem, text) => {
  expect(parsed(text).problem).toContain(problem);
});

test("the limit for lines does not add up over many chunks", () => {
  expect(parsed(`${CHUNKED}${"1\r\na\r\n".repeat(HEAD_BYTES / 4)}0\r\n\r\n`)).toMatchObject({ end: "kept" });
});

test("the result for a damaged response does not depend on how it is divided", () => {
  const random = new Prng(1);
  for (let round = 0; round < 3000; round++) {
    const [, valid] = random.pick(VALID);
    const at = random.below(Math.min(100, valid.length));
    const text =
      valid.slice(0, at) +
      random.pick(["", "\r", "\n", "\r\n", " ", ":", "0", "\xff"]) +
      valid.slice(at + random.below(3));
    expect(JSON.stringify(parsed(text, random.between(1, 20)))).toBe(JSON.stringify(parsed(text)));
  }
});
