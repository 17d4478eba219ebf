import { parseEnv } from "node:util";
import * as fc from "fast-check";
import { load } from "js-yaml";
import { describe, expect, test } from "vitest";
import { checkInput } from "./check.ts";
import type { Entry } from "./entry.ts";
import { pathsOf } from "./file-names.ts";
import { type FileFormat, readFile, type ReadOptions, WRITERS } from "./formats.ts";

const bytes = (text: string | Uint8Array) => Buffer.from(text);
const checked = (text: string | Uint8Array, path?: string, options?: ReadOptions) =>
  checkInput(readFile(bytes(text), path, options), { valueBytesMax: 1000 });
const read = (...input: Parameters<typeof checked>) =>
  Object.fromEntries(checked(...input).entries.map(({ key, value }) => [String(bytes(key)), String(bytes(value))]));
const write = (format: FileFormat, entries: readonly Entry[], prefix = "") =>
  [...WRITERS[format](entries, bytes(prefix))].join("");
const entriesOf = (values: Record<string, string>) =>
  Object.entries(values).map(([key, value]) => ({ key: bytes(key), value: bytes(value) }));

const PIECES = [
  ...Array.from("aA/ \n\r\t'\"`\\#$=:-.~é\ufeff\u2028\u00a0😀{}*&|>"),
  ...["\\n", "${", "base64:", "007", "no", "null", "<<", "...", "---", "\n\n", "__proto__", "# concord: {", "export "],
];
const awkwardText = fc.array(fc.constantFrom(...PIECES), { maxLength: 6 }).map((pieces) => pieces.join(""));
const jsonText = fc
  .tuple(fc.jsonValue({ maxDepth: 2 }), fc.constantFrom(0, 2, 3, 4, "\t"), fc.constantFrom("", "\n"))
  .map(([value, indent, end]) => JSON.stringify(value, undefined, indent) + end);
const anyKey = fc.oneof(awkwardText, fc.uint8Array({ maxLength: 6 })).map(bytes);
const anyEntries = fc.uniqueArray(
  fc.record({
    key: anyKey.map((key) => Buffer.concat([bytes("p/"), key])),
    value: fc.oneof(awkwardText, jsonText, fc.uint8Array()).map(bytes),
    contentType: fc.constantFrom(undefined, 'text/plain; x="#"'),
  }),
  { selector: ({ key }) => key.toString("hex") },
);

test.each(Object.keys(WRITERS) as FileFormat[])(
  "%s is detected and round-trips any keys and values",
  async (format) => {
    const property = fc.property(anyEntries, (entries) => {
      entries.sort((a, b) => Buffer.compare(a.key, b.key));
      const input = readFile(bytes(write(format, entries, "p/")), undefined);
      const returned = checkInput(input, { valueBytesMax: Infinity }).entries;
      expect(
        returned.map(({ key, value, contentType }) => ({ key: bytes(key), value: bytes(value), contentType })),
      ).toEqual(entries);
    });
    await fc.assert(property, { seed: 41, numRuns: 100 });
  },
);

describe("an export", () => {
  const values = { a: '{"id":12345678901234567890,"v":1.10}', b: '{"on": true}\n', c: "x\ny\n", d: "007", e: "{ }" };

  test("in JSON uses inline JSON and lines where that is lossless", () => {
    expect(write("json", entriesOf(values))).toBe(`{
  "concordExport": 1,
  "prefix": "",
  "keys": {
    "a": {
      "json": {
        "id": 12345678901234567890,
        "v": 1.10
      }
    },
    "b": {
      "layout": "spaced",
      "finalNewline": true,
      "json": {
        "on": true
      }
    },
    "c": {
      "finalNewline": true,
      "lines": [
        "x",
        "y"
      ]
    },
    "d": "007",
    "e": "{ }"
  }
}
`);
  });

  test("in YAML and .env is read the same way by other parsers", () => {
    expect(load(write("yaml", entriesOf(values)))).toEqual({ concordExport: 1, prefix: "", keys: values });
    expect(parseEnv(write("env", entriesOf(values)))).toEqual(values);
  });

  test("in .env keeps its notes when comments are added around them", () => {
    const odd = { "p/a} #": "\0", "p/b": "1" };
    const text = write("env", entriesOf(odd), "p/");
    expect(read(text.replaceAll("\n", " # checked\n"))).toEqual(odd);
    expect(read(text.replaceAll("# concord: ", "# checked #concord:"), ".env")).toEqual(odd);
  });

  test("in YAML keeps no-break spaces", () => {
    const odd = { "\u00a0a": "\u00a0b", c: "d:\u00a0e" };
    expect(read(write("yaml", entriesOf(odd)))).toEqual(odd);
  });

  test("keeps a value with a repeated name or deep nesting as text", () => {
    const odd = { a: '{"x":1,"x":2}', b: "[".repeat(200) + "]".repeat(200) };
    expect(read(write("json", entriesOf(odd)))).toEqual(odd);
  });
});

describe("plain files", () => {
  const expected = { "db/pin": "007", "db/tls": "no", big: "12345678901234567890", n: "1e3", v: "1.10", é: "a b" };
  const SAMPLES = {
    "a.json": `// app\n{\n"db": {"pin": "007", "tls": "no"}, /* , */\n"big": ${expected.big},\n"n": 1e3, "v": 1.10, "é": "a b",\n}\n`,
    "a.yaml": `# app\n---\ndb:\n  pin: 007 # x\n  tls: no\nbig: ${expected.big}\nn: 1e3\nv: 1.10\né: 'a b'\n`,
    "a.env": `# app\ndb/pin=007 # x\nexport db/tls = no\n\n  big=${expected.big}\nn="1e3"\nv='1.10'\né=a b  \n`,
  };

  test.each(Object.entries(SAMPLES))(
    "%s keeps values as written, in any encoding and with any line ending",
    (path, text) => {
      const crlf = text.replaceAll("\n", "\r\n");
      const utf16 = Buffer.from(`\ufeff${crlf}`, "utf16le");
      for (const file of [text, text.trimEnd(), crlf, `\ufeff${text}`, utf16, bytes(utf16).swap16()]) {
        expect(read(file, path)).toEqual(expected);
        expect(read(file)).toEqual(expected);
      }
    },
  );

  test("lists, and levels below the depth, become JSON", () => {
    const text = "base: &b {on: true, pin: 007, v: 1.10, none: ~}\nflag:\n  <<: *b\n  on: no\nlist: [1, '2']\nempty:\n";
    expect(read(text, "a.yml", { depth: 1 })).toEqual({
      base: '{"on":true,"pin":"007","v":1.10,"none":null}',
      flag: '{"on":"no","pin":"007","v":1.10,"none":null}',
      list: '[1,"2"]',
      empty: "",
    });
  });

  test("quoted values in .env can contain newlines and special characters", () => {
    const text = `A="x\\ny"\nB='\${x} # "\n\\n'\nC= # none\nD=\nE=a=b$c\n`;
    expect(read(text, ".env")).toEqual({ A: "x\ny", B: '${x} # "\n\\n', C: "", D: "", E: "a=b$c" });
  });

  test("the config format overrides detection", () => {
    expect(read('{"items": [1], "revision": 2}', "a.json", { format: "config" })).toEqual({
      items: "[1]",
      revision: "2",
    });
  });
});

test("importing a dump warns about data that Concord does not keep", () => {
  const consul = '[{"key": "a/", "flags": 18446744073709551615, "value": "", "namespace": "team"}]';
  expect(read(consul)).toEqual({ "a/": "" });
  expect(checked(consul).warnings).toEqual([expect.stringContaining("flags"), expect.stringContaining("namespace")]);
  const etcd = '{"header":{"cluster_id":1},"kvs":[{"key":"YQ=="},{"key":"Yg==","value":"MQ==","lease":7}],"count":2}';
  expect(read(etcd)).toEqual({ a: "" });
  expect(checked(etcd).warnings).toEqual([expect.stringContaining('Skipped 1 key ("b") with a lease')]);
  expect(read('{"header":{"cluster_id":1,"revision":1}}')).toEqual({});
});

type Case = [text: string, values: Record<string, string>, warning?: string, options?: ReadOptions];

const readsAs =
  (path: string) =>
  (...[text, values, warning = "", options]: Case) => {
    for (const file of [text, `\ufeff${text.replaceAll("\n", "\r\n")}\r\n`]) {
      expect(read(file, path, options)).toEqual(values);
      expect(checked(file, path, options).warnings).toEqual(warning === "" ? [] : [expect.stringMatching(warning)]);
    }
  };

describe(".properties", () => {
  test.each<Case>([
    ["url=jdbc\\:h2\\:mem\nname=caf\\u00e9 \\ud83d\\ude00", { url: "jdbc:h2:mem", name: "café 😀" }],
    ["! note\na 1\nb:2\nc\\ d = x\\ty\ne", { a: "1", b: "2", "c d": "x\ty", e: "" }],
    ["list=a,\\\n   #b\n# not continued \\\ndir=C:\\\\tmp\\\\", { list: "a,#b", dir: "C:\\tmp\\" }],
    ["color = #fff", { color: "#fff" }],
    ["url=${base}/a#top", { url: "${base}/a#top" }],
    ["a=1\na=2", { a: "2" }, "more than once"],
    ["a=1\n#---\na=2", { a: "2" }, "", { document: 2 }],
    ['a="x"', { a: '"x"' }, "As in Java, quotes"],
    ["db:\n  host: h", { db: "", host: "h" }, "", { format: "properties" }],
    ["a:\nb: 1\n  c: 2", { a: "", b: "1", c: "2" }],
    ["dir=C:\\work", { dir: "C:work" }, "a backslash begins an escape"],
  ])("%j is read as Java reads it", readsAs("a.properties"));

  test.each(["json", "yaml", "env"] as const)("an export in %s is recognized under such a name", (format) => {
    expect(read(write(format, entriesOf({ "p/a": "x\\:y" }), "p/"), "a.properties")).toEqual({ "p/a": "x\\:y" });
  });

  test("a file that is not UTF-8 is rejected", () => {
    expect(() => read(Buffer.from("a=café", "latin1"), "a.properties")).toThrow(
      "not UTF-8 in line 1; save it as UTF-8",
    );
  });
});

test.each<Case>([
  ['A=Shop\nB="${A} mail"', { A: "Shop", B: "${A} mail" }, "stored as it is written.*--format laravel"],
  ['A=Shop\nB="${A} mail"', { A: "Shop", B: "Shop mail" }, "", { format: "laravel" }],
  ['A="say \\"x\\""', { A: 'say "x"' }, "", { format: "compose" }],
  ["A='${B} #'\nC=\"#\" # note\nD=5$", { A: "${B} #", C: "#", D: "5$" }],
  ["A=jdbc\\:h2", { A: "jdbc\\:h2" }, "--format properties"],
  ["A=1\nA=2", { A: "2" }, "more than once"],
  ["A=${HOME}/x", { A: "${HOME}/x" }, "no earlier line", { format: "compose" }],
  ["A=1\nB=$A", { A: "1", B: "$A" }, "To expand it"],
  ['A=1\nB="\\${A}\\t$A"\nC=x#y', { A: "1", B: "${A}\t$A", C: "x" }, "", { format: "laravel" }],
  ["A=\nB: ${A:-x}${A-y}$$\nC=x#y\nD='it\\'s'", { A: "", B: "x$", C: "x#y", D: "it's" }, "", { format: "compose" }],
  ["A=1\nB", { A: "1" }, "Skipped 1 key", { format: "compose" }],
  ["A=$B\\$\nB=`1`", { A: "1$", B: "1" }, "", { format: "dotenv" }],
  [
    '# Created by Vercel CLI\nA="{"k":"x\\ny"}"\nB="${A}\\n"',
    { A: '{"k":"x\\ny"}', B: "${A}\n" },
    "",
    { format: "vercel" },
  ],
])(".env: %j is read as the program that it is for reads it", readsAs(".env"));

test("a document of a YAML file is chosen by its number, not counting empty ones", () => {
  const text = "---\n# none\n---\na: 1\n---\na: !secret x\n---\na: 3\n";
  expect([1, 3].map((document) => read(text, "a.yaml", { document }))).toEqual([{ a: "1" }, { a: "3" }]);
  expect(() => read(text, "a.yaml", { document: 4 })).toThrow("from 1 to 3");
  expect(() => read("A=1", ".env", { document: 1 })).toThrow("--document applies only");
});

const API_KEY = '{"Key": "a", "Flags": 0, "Value": "MQ==", "ModifyIndex": 5}';

test.each<Case>([
  [`[${API_KEY}, {"Key": "b/", "Flags": 0, "Value": null}]`, { a: "1", "b/": "" }],
  [`[${API_KEY}, {"Key": "lock", "Value": null, "Session": "4ca8"}]`, { a: "1" }, "a session has locked"],
  [`{"Results": [{"KV": ${API_KEY}}], "Errors": null}`, { a: "1" }, "", { format: "consul" }],
])("response %# of Consul's HTTP API is read", readsAs("a.json"));

const BOMB = Array.from({ length: 30 }, (_, n) => `a${n + 1}: &a${n + 1} [*a${n}, *a${n}]\n`).join("");
const DOUBLING = Array.from({ length: 40 }, (_, n) => `A${n + 1}=\${A${n}}\${A${n}}\n`).join("");
const CHAIN = Array.from({ length: 200 }, (_, n) => `a${n + 1}: &a${n + 1} [*a${n}]\n`).join("");

test.each([
  ["a.json", " \n", "it is empty"],
  ["a.json", '{"a": 1,\n"a": 2}', 'line 2: "a" is already defined in "a.json", line 1'],
  ["a.json", '{"a/b": 1,\n"a": {"b": 2}}', 'line 2: "a/b" is already defined'],
  ["a.json", `{"a": "${"x".repeat(300_000)}",\n"b": tru}`, "line 2, column"],
  ["a.json", '{"a": 1} /* open', "not JSON in line 1, column 10"],
  ["a.json", '{\n"a": "\\ud800"}', "line 2.*surrogate"],
  ["a.json", '{"": 1}', "the key is empty"],
  ["a.json", `{"${"é".repeat(600)}": 1}`, "longer than 1024 bytes"],
  ["a.json", `{"a": "${"x".repeat(1001)}"}`, "has 1001 bytes, but the cluster accepts at most 1000"],
  ["a.json", '{"a":'.repeat(200) + "1" + "}".repeat(200), "nested deeper"],
  ["a.json", "[1]", "expected names with values"],
  ["a.json", '{"concordExport": 2, "other": 1}', "Upgrade Concord"],
  ["a.json", '{"concordExport": 1, "keys": {"a":\n{"on": true}}}', 'line 2: the field "on" is unknown'],
  ["a.json", '{"concordExport": 1, "keys": {"a": {"text": "", "base64": ""}}}', "exactly one"],
  ["a.json", '{"concordExport": 1, "keys": {"a": {"text": "", "contentType": "é"}}}', "content type"],
  ["a.json", '[\n{"key": "a", "value": "hello, world"}]', "line 2.*not base64"],
  ["a.json", '{"kvs": [{"key": "YQ==", "value": "MQ=="}], "more": true}', "only some of the keys"],
  ["a.json", '{"header": {"cluster_id": 1}, "count": 3}', "only some of the keys"],
  ["a.json", '{"kvs": [{"key": "YQ=="}], "count": 1}', "--keys-only"],
  ["a.json", '{"items": [{"key": "YQ=="}], "revision": 1}', "value is missing"],
  ["a.json", '{"items": [{"key": "YQ==", "value": "MQ==", "valueText": "2"}], "revision": 1}', "differ"],
  ["a.json", '{"success": [{"put": {"keyText": "a"}}, {"delete": {}}]}', "concord txn"],
  ["a.json", '{"success": [\n{"put": {"keyText": "a", "valueText": null}}]}', "line 2: the value is missing"],
  ["a.yaml", "a: 1\nb: 2\na: 3\n", 'line 3: "a" is already defined'],
  ["a.yaml", "a: 1\n\tb: 2\n", "line 2.*not YAML"],
  ["a.yaml", "a: 1\n---\nb: 2\n", "line 3: a second document"],
  ["a.yaml", "a: 1\ncolor: #fff\n", "line 2: # begins a comment"],
  ["a.yaml", "a: 1\nb: !secret x\n", "line 2: the tag"],
  ["a.yaml", "db:\n  host:\u00a0x\n", "line 2: it has a no-break space"],
  ["a.yaml", "db:\n  host:\u00a0x\n  port: 1\n", "line 2: it has a no-break space"],
  ["a.yaml", "db:\n\u00a0\u00a0host: x\n", "line 2: it has a no-break space"],
  ["a.yaml", "a: {{ x }}\n", "Quote a value"],
  ["a.yaml", "a: &a [*a]\n", "not defined"],
  ["a.yaml", "# nothing\n", "no keys"],
  ["a.yaml", `a0: &a0 []\n${BOMB}`, "aliases expand"],
  ["a.yaml", `a0: &a0 []\n${CHAIN}`, "nested deeper"],
  ["a.json", '[{"Key": "a", "Value": "b"}]', "expected names with values.*--format consul"],
  ["a.json", '[{"Key": "a", "Flags": 0}]', '"Value" is missing'],
  ["a.properties", "a=1\nb \\u00e\n", "line 2.*four hex digits"],
  ["a.properties", "db:\n  host: h\n", "line 2: it is nested.*--format yaml"],
  ["a.properties", "hosts:\n- a\n", "line 2: it is nested.*--format yaml"],
  ["a.properties", "a=1\n#---\na=2\n", "line 3: a second document.*--document"],
  [".env", "A=1\nB\nC=3\n", "line 2: expected NAME=value"],
  [".env", 'A="x\nB=2\n', "line 1.*no closing quote"],
  [".env", 'A="x\nB="2"\n', "line 1.*after its closing quote"],
  [".env", 'A="x\\ty"\n', "line 1.*backslash.*--format laravel, compose, dotenv or vercel"],
  [".env", 'A="say \\"x\\""\n', "line 1.*after its closing quote.*--format laravel"],
  [".env", "A=\u00a0x\n", "line 1.*no-break space"],
  [".env", "A=#fff\n", "line 1.*has a #"],
  [".env", "A=pass#word\n", "line 1.*has a #"],
  [".env", "A=x \\\n  B=y\n", "backslash"],
  [".env", 'A=1 # concord: {"key\n', "not JSON"],
])("bad input %# in %s is rejected with its cause", (path, text, message) => {
  expect(() => read(text, path)).toThrow(new RegExp(message));
});

test("references in .env cannot expand without limit", () => {
  expect(() => read(`A0=xx\n${DOUBLING}`, ".env", { format: "compose" })).toThrow("references expand");
});

test("a YAML list may close under its key, and later lines keep their numbers", () => {
  const text = 'web:\n  command: [\n    "serve"\n  ]\n';
  expect(read(text, "a.yaml")).toEqual({ "web/command": '["serve"]' });
  expect(() => read(`${text}web: 1\n`, "a.yaml")).toThrow('line 5: "web" is already defined');
});

test("file names are distinct on every file system, visible, and inside the folder", async () => {
  const property = fc.property(fc.uniqueArray(anyKey, { selector: (key) => key.toString("hex") }), (keys) => {
    const paths = pathsOf(keys).map((path) => path.toLowerCase());
    expect(new Set(paths).size).toBe(keys.length);
    expect(paths.filter((path) => /(^|\/)([./]|$)|[\\:\p{Cc}]/u.test(path))).toEqual([]);
    expect(paths.filter((path) => paths.some((other) => other.startsWith(`${path}/`)))).toEqual([]);
  });
  await fc.assert(property, { seed: 41 });
  const paths = pathsOf(["A/x", "a", "a/x", "b", "b/c.json", "nul.txt"].map(bytes));
  expect(paths.map((path) => path.replace(/~\w+/, "~"))).toEqual(["A/x", "a~", "a~/x", "b~", "b/c.json", "nul_txt~"]);
});
