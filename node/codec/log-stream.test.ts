import { describe, expect, it } from "vitest";
import type { Entry } from "../raft/types.ts";
import { CodecError } from "./bytes.ts";
import { encodeLogEntries, encodeLogHeader, encodeLogMark, LogStreamDecoder } from "./log-stream.ts";

const HEADER = { groupId: 1, clusterId: "00000000000000ab", after: 6 };
const entry = (index: number, bytes = 3): Entry => ({
  type: "normal",
  index,
  term: 2,
  data: Buffer.alloc(bytes, index),
});
const MARK = { index: 9, revision: 4, wallTimeMs: 1_800_000_000_000 };
const STREAM = Buffer.concat([
  encodeLogHeader(HEADER),
  encodeLogEntries([entry(7), entry(8, 100_000)]),
  encodeLogEntries([entry(9)]),
  encodeLogMark(MARK),
]);

function read(stream: Uint8Array, chunkBytes = stream.length) {
  const decoder = new LogStreamDecoder();
  const records = [];
  for (let from = 0; from < stream.length; from += chunkBytes)
    records.push(...decoder.push(stream.subarray(from, from + chunkBytes)));
  return { header: decoder.header, records, last: decoder.finish() };
}

describe("log stream", () => {
  it("round-trips in chunks of any size", () => {
    for (const chunkBytes of [1, 7, 65_536, STREAM.length]) {
      const { header, records, last } = read(STREAM, chunkBytes);
      expect(header).toEqual(HEADER);
      expect(last).toEqual(MARK);
      const entries = records.flatMap((record) => (record.type === "entries" ? record.entries : []));
      expect(entries.map(({ index, data }) => [index, data.length])).toEqual(
        [7, 8, 9].map((at) => [at, at === 8 ? 100_000 : 3]),
      );
      expect(Buffer.concat([encodeLogHeader(HEADER), ...records.map(({ bytes }) => bytes)]).equals(STREAM)).toBe(true);
    }
  });

  it("detects truncation and corrupted bytes", () => {
    for (const length of [0, 10, 40, STREAM.length - 30, STREAM.length - 1])
      expect(() => read(STREAM.subarray(0, length))).toThrow(/is truncated/);
    for (let at = 0; at < STREAM.length; at += at < 200 ? 1 : 997) {
      const damaged = Buffer.from(STREAM);
      damaged[at] = (damaged[at] ?? 0) ^ 1;
      expect(() => read(damaged), `byte ${at}`).toThrow(CodecError);
    }
  });

  it("rejects duplicate and missing entries", () => {
    const stream = (...parts: Uint8Array[]) => Buffer.concat([encodeLogHeader(HEADER), ...parts]);
    expect(() => read(stream(encodeLogEntries([entry(8)])))).toThrow("entry 8 after entry 6");
    expect(() => read(stream(encodeLogEntries([entry(7), entry(7)])))).toThrow("entry 7 after entry 7");
    expect(() => read(stream(encodeLogMark(MARK)))).toThrow("the marker for entry 9 after entry 6");
    expect(() => read(stream(encodeLogEntries([entry(7)])))).toThrow("is truncated after entry 7");
    expect(read(stream(encodeLogMark({ ...MARK, index: 6 }))).records).toHaveLength(1);
  });
});
