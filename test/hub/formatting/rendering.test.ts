import { describe, expect, test } from "vitest";
import { choices, link, location } from "../../support/hub/meta.ts";
import { type Channel, CHANNELS, type Content, deliver, INSTAGRAM, MESSENGER, TELEGRAM, WHATSAPP } from "./channels.ts";

const markdown = (text: string): Content => ({ text, format: "markdown" });
const texts = (channel: Channel, content: Content) => deliver(channel, content).map(({ text }) => text);
const requests = (channel: Channel, content: Content) => deliver(channel, content).map(({ request }) => request);
const page = (name: string) => ({ id: `https://a.example/${name}`, text: name, url: `https://a.example/${name}` });
const numbered = (count: number, make: (at: number) => string) => Array.from({ length: count }, (_, at) => make(at));

describe("Markdown", () => {
  const sample =
    "# Title\n\n😀 **bold _both_** ~~old~~ `a*b` [docs](https://a.example)\n\n> one\n> two\n\n```js\n  x\n```";

  test("becomes entities on Telegram, in UTF-16 units", () => {
    expect(deliver(TELEGRAM, markdown(sample))).toMatchObject([
      {
        text: "Title\n\n😀 bold both old a*b docs\n\none\ntwo\n\n  x",
        entities: [
          { type: "bold", offset: 0, length: 5 },
          { type: "bold", offset: 10, length: 9 },
          { type: "italic", offset: 15, length: 4 },
          { type: "strikethrough", offset: 20, length: 3 },
          { type: "code", offset: 24, length: 3 },
          { type: "text_link", offset: 28, length: 4, url: "https://a.example" },
          { type: "blockquote", offset: 34, length: 7 },
          { type: "pre", offset: 43, length: 3, language: "js" },
        ],
      },
    ]);
  });

  test("becomes markers on WhatsApp", () => {
    expect(texts(WHATSAPP, markdown(sample))).toEqual([
      "*Title*\n\n😀 *bold _both_* ~old~ `a*b` docs (https://a.example)\n\n> one\n> two\n\n```  x```",
    ]);
  });

  test.each([MESSENGER, INSTAGRAM])("becomes plain text on $name", (channel) => {
    expect(texts(channel, markdown(sample))).toEqual([
      "Title\n\n😀 bold both ~old~ a*b docs (https://a.example)\n\n> one\n> two\n\n  x",
    ]);
  });

  test.each([
    ["**two\nlines**", "*two*\n*lines*"],
    ["un**believ**able", "unbelievable"],
    ["**2 \\* 3**", "2 * 3"],
    ["**run `x` now**", "*run* `x` *now*"],
    ["_see https://a.example/x_", "see https://a.example/x"],
    ["````\n```\n````", "```"],
    ["| a | b |\n|---|---|\n| 1 | **2** | 3 |", "*a | b*\n1 | *2* | 3"],
  ])("gets only the markers that WhatsApp accepts: %j", (text, expected) => {
    expect(texts(WHATSAPP, markdown(text))).toEqual([expected]);
  });

  test.each([
    ["**open _and [unbalanced", "**open _and [unbalanced"],
    ["<b>x</b> <xsl:if> <!-- c -->", "<b>x</b> <xsl:if> <!-- c -->"],
    ["- [ ] a\n  - [x] b\n- c", "• ☐ a\n   • ☑ b\n• c"],
    ["1. a\n1. b\n7. c", "1. a\n2. b\n7. c"],
    ["[a](javascript:alert(1)) ![b](c.png)", "a (javascript:alert(1)) b (c.png)"],
    ["[a][1]\n\n[1]: /x", "[a][1]\n\n[1]: /x"],
    ["It is 5[1][2]\n\n[1]: https://a.example", "It is 5[1][2]\n\n[1]: https://a.example"],
    ["[Note]\n\n[Note]: important", "[Note]\n\n[Note]: important"],
    ["`[a]`\n\n[a]: https://a.example", "[a]\n\n[a]: https://a.example"],
    ["https://a.example/__init__.py", "https://a.example/__init__.py"],
    ["www.a.example/__init__.py", "www.a.example/__init__.py"],
    ["https://a.example/文档/__a__/b", "https://a.example/文档/__a__/b"],
    ["https://a.example/?q=a*b*c", "https://a.example/?q=a*b*c"],
    ["**https://a.example/x**请 (*www.a.example/y*)", "https://a.example/x请 (www.a.example/y)"],
    ["https://a.example/a\\_b `www.a.example/c`", "https://a.example/a_b www.a.example/c"],
    ["```Careful\nx\n```", "Careful\nx"],
    ["---", "———"],
    ["**重要：**请注意", "重要：请注意"],
    ["これは**「重要」**です。**𠮷。**次", "これは「重要」です。𠮷。次"],
    ["**가격(원)**은 *甲，**乙**，丙*", "가격(원)은 甲，乙，丙"],
    ["**a:**b 文件_名_称 三 * 四", "**a:**b 文件_名_称 三 * 四"],
    ["Use 2*3*4, or 10*20 cm and 30*40 cm", "Use 2*3*4, or 10*20 cm and 30*40 cm"],
    ["2**10 or 3**2, **5*6** and *7*", "2**10 or 3**2, 5*6 and 7"],
    ["[]()", "[]()"],
    ["&#x200b;", "&#x200b;"],
  ])("keeps the words of %j", (text, expected) => {
    for (const channel of [TELEGRAM, INSTAGRAM]) expect(texts(channel, markdown(text))).toEqual([expected]);
  });

  test.each([
    [
      '[a][1], [B] and [b][]\n\n[1]: <http://a.io> "Title"\n[b]: http://b.io',
      "a (http://a.io) (Title), B (http://b.io) and b (http://b.io)",
    ],
    [
      "[a][1]\n\n[1]: http://a.io\n\n[1]: http://b.io\n[c]: http://c.io",
      "a (http://a.io)\n\n[1]: http://b.io\n[c]: http://c.io",
    ],
    ["[a]\n\nSources:\n[a]: http://a.io", "a (http://a.io)\n\nSources:\n[a]: http://a.io"],
    ["| a |\n|-|\n| ![b][1] |\n\n[1]: http://a.io", "a\nb (http://a.io)"],
  ])("resolves reference links, and drops only the definitions that they have shown: %j", (text, expected) => {
    expect(texts(INSTAGRAM, markdown(text))).toEqual([expected]);
  });

  test.each(["[a] ", "[a]\n|-\n"])("a long target does not multiply the size of %j", (unit) => {
    const text = `${unit.repeat(2000)}\n\n[a]: https://a.example/${"x".repeat(900)}`;
    expect(texts(WHATSAPP, { ...markdown(text), split: true }).join("").length).toBeLessThan(text.length + 102_000);
  });

  test.each(["[", "![", "*a", "- ", "1. ", "> ", "a\r"])("stays plain with over 10,000 marks such as %j", (unit) => {
    const start = (count: number) =>
      texts(TELEGRAM, { ...markdown(`**Hi**\n\n${unit.repeat(count)}`), split: true })[0];
    expect(start(9994)).toMatch(/^Hi/);
    expect(start(9995)).toMatch(/^\*\*Hi\*\*/);
  });

  test("ends a quote at the first line without its marker", () => {
    expect(texts(INSTAGRAM, markdown("> a\n> b\nc"))).toEqual(["> a\n> b\n\nc"]);
  });

  test("repeats no word when a link of two lines in a quote is spelled out", () => {
    const [plain] = deliver(TELEGRAM, markdown("> [a\n> b](https://a.example) c"), true);
    expect(plain?.text).toBe("> a\n> b (https://a.example) c");
  });

  test("keeps every link when Telegram's limit on entities is reached", () => {
    const [bold] = deliver(TELEGRAM, markdown(`${"**a** ".repeat(150)}[b](https://a.example)`));
    expect(bold?.entities).toHaveLength(100);
    expect(bold?.entities?.at(-1)).toMatchObject({ url: "https://a.example" });
    expect(texts(TELEGRAM, markdown("[a](https://a.example) ".repeat(101)))).toEqual([
      "a (https://a.example) ".repeat(101).trim(),
    ]);
  });

  test("a text that fits only with its entities is divided if Telegram rejects them", () => {
    const text = `${"word ".repeat(810)}[end](https://a.example/${"x".repeat(100)})`;
    expect(deliver(TELEGRAM, markdown(text))).toHaveLength(1);
    expect(deliver(TELEGRAM, markdown(text), true).map((part) => part.text)).toEqual([
      "word ".repeat(810).trim(),
      `end (https://a.example/${"x".repeat(100)})`,
    ]);
  });

  test("is measured after formatting", () => {
    expect(texts(TELEGRAM, markdown(`**${"a".repeat(4096)}**`))).toHaveLength(1);
    expect(() => deliver(WHATSAPP, markdown(`**${"a".repeat(4095)}**`))).toThrow("formatted text has 4097 characters");
    for (const channel of CHANNELS) expect(() => deliver(channel, markdown("a".repeat(4097)))).toThrow("at most");
  });

  test("cannot be combined with Telegram's own formatting", () => {
    expect(() => deliver(TELEGRAM, { ...markdown("a"), native: { parse_mode: "HTML" } })).toThrow("Remove format");
  });
});

describe("split", () => {
  test.each([
    ["paragraphs", "\n\n", `${"Some words.\n".repeat(50)}End`],
    ["lines", "\n", `${"Some words. ".repeat(50)}End`],
    ["sentences", " ", `${"some words ".repeat(55)}end.`],
    ["words", " ", "a".repeat(600)],
    ["links", "", `https://a.example/${"a".repeat(600)}。`],
  ])("keeps %s whole", (_, separator, unit) => {
    const units = [unit, unit, unit];
    expect(texts(INSTAGRAM, { text: units.join(separator), split: true })).toEqual(units);
  });

  test("keeps a code block whole if it fits, and cuts one character with endless marks", () => {
    const code = `${"a\n\n".repeat(200)}b`;
    const text = `${"c".repeat(600)}\n\`\`\`\n${code}\n\`\`\``;
    expect(texts(INSTAGRAM, { ...markdown(text), split: true })).toEqual(["c".repeat(600), code]);
    const marks = `a${"\u{1d165}".repeat(1000)}`;
    const pieces = texts(INSTAGRAM, { text: marks, split: true });
    expect([pieces.join(""), pieces.every((piece) => piece.isWellFormed())]).toEqual([marks, true]);
  });

  test("gives the buttons a part of their own after a link that is too long for theirs", () => {
    const text = `https://a.example/${"a".repeat(1500)}`;
    expect(texts(WHATSAPP, { text, split: true, choices: choices(1) })).toEqual([text, "…"]);
  });

  test.each([TELEGRAM, WHATSAPP])("uses a caption on $name only for a text that fits one", (channel) => {
    const content = (length: number) => ({ ...markdown("a".repeat(length)), split: true, files: [link("a.png")] });
    expect(texts(channel, content(1024)).map(({ length }) => length)).toEqual([1024]);
    expect(texts(channel, content(5000)).map(({ length }) => length)).toEqual([0, 4096, 904]);
  });

  test("leaves a text that `native` formats undivided", () => {
    const content = { text: "a".repeat(5000), split: true, native: { parse_mode: "HTML" } };
    expect(() => deliver(TELEGRAM, content)).toThrow("at most 4096");
  });

  test("has at most 400 parts, which is enough for 50,000 characters of any script", () => {
    const paragraphs = (count: number) => ({ text: `${"𞤀".repeat(125)}\n\n`.repeat(count), split: true });
    expect(texts(INSTAGRAM, paragraphs(Math.ceil(50_000 / 127)))).toHaveLength(394);
    expect(() => texts(INSTAGRAM, paragraphs(401))).toThrow("The text needs more than 400 parts");
  });

  // Parsing again for each part, or any quadratic step, would take minutes.
  test.each(["word ", "[a](", "> ", "|a|b|\n|-|\n", "http://", "www.", "www.a/(", "http://a/:"])(
    "divides a huge message of %j",
    (unit) => {
      const text = `${unit.repeat(199_000 / unit.length)} end`;
      expect(texts(INSTAGRAM, { ...markdown(text), split: true }).at(-1)).toMatch(/end$/);
    },
  );
});

describe("links as choices", () => {
  const [a, b] = [page("a"), page("b")];

  test("are buttons on Telegram, whatever their length", () => {
    const long = page("x".repeat(300));
    expect(requests(TELEGRAM, { text: "?", choices: [long, ...choices(1)] })).toMatchObject([
      { reply_markup: { inline_keyboard: [[{ text: long.text, url: long.url }], [{ callback_data: "c0" }]] } },
    ]);
  });

  test.each<[string, Content, string[]]>([
    ["several links", { text: "?", choices: [a, b] }, [`?\na: ${a.url}\nb: ${b.url}`]],
    ["no text", { location, choices: [a] }, ["", `a: ${a.url}`]],
    ["a long label", { text: "?", choices: [{ ...a, text: "x".repeat(21) }] }, [`?\n${"x".repeat(21)}: ${a.url}`]],
    ["a full text", { text: "x".repeat(4096), choices: [a] }, ["x".repeat(4096), `a: ${a.url}`]],
    ["replies", { text: "x".repeat(1024), choices: [a, ...choices(3)] }, ["x".repeat(1024), `a: ${a.url}`]],
  ])("are lines on WhatsApp with %s", (_, content, expected) => {
    expect(texts(WHATSAPP, content)).toEqual(expected);
  });

  test("go into a template on Messenger and Instagram, as far as it has room", () => {
    const web = { type: "web_url", title: "a", url: a.url };
    const template = (...buttons: object[]) => ({ payload: { template_type: "button", text: "?", buttons } });
    for (const channel of [MESSENGER, INSTAGRAM]) {
      expect(requests(channel, { text: "?", choices: [...choices(1), a] })).toMatchObject([
        { message: { attachment: template({ type: "postback", payload: "c0" }, web) } },
      ]);
      expect(texts(channel, { text: "x".repeat(641), choices: [a] })).toEqual([`${"x".repeat(641)}\na: ${a.url}`]);
      expect(texts(channel, { text: "?", choices: numbered(4, String).map(page) })[0]?.split("\n")).toHaveLength(5);
    }
    const [many, quick_replies] = [{ text: "?", choices: [a, ...choices(3)] }, { length: 3 }];
    expect(requests(MESSENGER, many)).toMatchObject([{ message: { attachment: template(web), quick_replies } }]);
    expect(requests(INSTAGRAM, many)).toMatchObject([{ message: { text: `?\na: ${a.url}`, quick_replies } }]);
  });

  test.each(["javascript:alert(1)", "example.com", "http://localhost/", "https://a.example@b.example/"])(
    "cannot be %s",
    (url) => {
      for (const channel of CHANNELS)
        expect(() => deliver(channel, { text: "?", choices: [{ ...a, url }] })).toThrow("choices[0].url is not a link");
    },
  );
});
