import { expect, test } from "vitest";
import { fileAt, packed, resolveFiles } from "./layout.ts";

const named = (list: string) =>
  list === "" ? [] : list.split(" ").map((name) => name.replace(/^_?[\d-]+/, "$&.parquet"));

test.each([
  ["files in any order", "11-20-20 1-10-10", "1-10-10 11-20-20", ""],
  ["a rewrite whose input was not removed", "1-10-10 1-10-25 11-20-20", "1-10-25 11-20-20", "1-10-10"],
  ["a merge whose inputs were partly removed", "1-30-30 11-20-20 21-30-30", "1-30-30", "21-30-30 11-20-20"],
  ["an unfinished split", "1-100-100 1-50-120", "1-100-100", "1-50-120"],
  ["a finished split", "1-100-100 1-50-120 51-100-120", "1-50-120 51-100-120", "1-100-100"],
  ["two unfinished splits", "1-100-100 1-50-120 1-40-130", "1-100-100", "1-40-130 1-50-120"],
  ["a write that arrived after its retry", "1-10-10 1-20-20", "1-20-20", "1-10-10"],
  ["a gap, which is listed as the missing file", "1-10-10 21-30-30", "1-10-10 11-20-20 21-30-30", ""],
  ["a file that was given up", "1-10-10.lost 11-20-20", "1-10-10.lost 11-20-20", ""],
  ["a hidden file that was given up", "_1-10-10.lost _1-20-21 11-20-20", "_1-10-10.lost 11-20-20", ""],
  ["a file that was given up and then restored", "1-10-10.lost 1-10-10", "1-10-10", ""],
  ["other files", "1-10-10 1-10-11.0a1b2c3d.partial notes", "1-10-10", ""],
])("file names alone determine which files are live: %s", (_, names, files, leftovers) => {
  const resolved = resolveFiles(named(names));
  expect(resolved.files.map(({ name }) => name)).toEqual(named(files));
  expect(resolved.leftovers.map(({ name }) => name)).toEqual(named(leftovers));
});

test("a position belongs to the file whose range has it", () => {
  const { files } = resolveFiles(named("1-10-10 11-11-11 12-30-30"));
  expect([1, 10, 11, 12, 30, 31].map((position) => fileAt(files, position)?.first)).toEqual([
    1,
    1,
    11,
    12,
    12,
    undefined,
  ]);
});

test("a file is limited by rows and by bytes", () => {
  expect(packed([6000, 4000, 1, 9999], (rows) => ({ rows, bytes: 1 }))).toEqual([
    [6000, 4000],
    [1, 9999],
  ]);
  expect(packed([5, 3, 1, 9], (mebibytes) => ({ rows: 1, bytes: mebibytes * 2 ** 20 }))).toEqual([[5, 3], [1], [9]]);
});
