import { parse } from "csv-parse/sync";
import { expect, test } from "vitest";
import { csvOf } from "./csv.ts";
import { readTable } from "./lists/table.ts";

const fileOf = (values: unknown[], type = "VARCHAR"): string =>
  [...csvOf({ columns: [{ name: "to", type }], rows: values.map((to) => ({ to })) })].join("");
const cellOf = (value: unknown, type?: string): string => fileOf([value], type).split("\r\n")[1]!;

test.each(["=1+1", "@SUM(A1)", "-2+3", "＝1", "+4915123456789", "4915123456789", "007", "1e5", "3/4", "5 May", "TRUE"])(
  "the text %j gets an apostrophe, which a customer list removes",
  (text) => {
    expect(cellOf(text)).toBe(`"'${text}"`);
    expect(readTable(fileOf([text]).slice(1), (name) => name === "to").rows).toMatchObject([{ cells: [text] }]);
  },
);

test.each<[unknown, string, string]>([
  ['Zoë said "hi", 2 times\r\n- one (red)\tx', "VARCHAR", '"Zoë said ""hi"", 2 times\n- one (red)\tx"'],
  [" \t=1", "VARCHAR", `"' \t'=1"`],
  ["\u001b[2Jx", "VARCHAR", '"\\u001b[2Jx"'],
  ["", "VARCHAR", '""'],
  [null, "VARCHAR", ""],
  [-1.5, "DOUBLE", "-1.5"],
  [1_234_567_890_123_456, "BIGINT", `"'1234567890123456"`],
  ["12345678901234567890", "HUGEINT", `"'12345678901234567890"`],
  [true, "BOOLEAN", "true"],
  ["2027-01-05", "DATE", "2027-01-05"],
  [["2027-01-05"], "DATE[]", '"[""2027-01-05""]"'],
  ["=1", "JSON", `"'=1"`],
])("%j of the type %s is the cell %j", (value, type, cell) => expect(cellOf(value, type)).toBe(cell));

test.each([",", ";", "\t", "\n"])("no formula begins a cell if a file is split at %j", (delimiter) => {
  const file = fileOf(["=A1", "-cmd|x!A1", '"+SUM(A1)'].map((formula) => `a${delimiter}${formula}`));
  expect(file.split(delimiter).filter((cell) => /^"*[-+=@]/.test(cell))).toEqual([]);
});

test("a long result is written in pieces that form one file", () => {
  const rows = Array.from({ length: 10_000 }, (_, n) => ({ n, "=name": "Аня; 🙂" }));
  const columns = [
    { name: "n", type: "BIGINT" },
    { name: "=name", type: "VARCHAR" },
  ];
  const chunks = [...csvOf({ columns, rows }, ";")];
  expect(chunks.length).toBeGreaterThan(1);
  const records = parse(Buffer.from(chunks.join("")), { bom: true, delimiter: ";" });
  expect([records.length, records[0], records.at(-1)]).toEqual([10_001, ["n", "'=name"], ["9999", "Аня; 🙂"]]);
});

test("decimal commas change only numbers", () => {
  const result = { columns: [{ name: "n", type: "DOUBLE" }], rows: [{ n: -1.125 }, { n: 2 }, { n: "v1.5" }] };
  expect([...csvOf(result, ";", true)].join("").split("\r\n").slice(1, 4)).toEqual(['"-1,125"', "2", '"v1.5"']);
});
