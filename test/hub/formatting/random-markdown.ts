import type { Prng } from "../../support/prng.ts";

/** Characters of several code points. Each must arrive whole, and as often as it was written. */
export const GRAPHEMES = ["👨‍👩‍👧‍👦", "🇩🇪", "e\u0323\u0301", "語", "👍🏽"];

const NOISE =
  String.raw`* ** *** _ __ ~ ~~ [ ] ( ) ]( ![ []() < > <b> </b> <br> <!-- --> \ \\ | # &amp; &#0; &#x200b; : ! " - 1.`
    .split(" ")
    .concat(
      "`",
      "``",
      "```",
      "\n",
      "\n\n",
      "\r\n",
      "\t",
      "    ",
      "\u200b",
      "\u00a0",
      "\n---\n",
      "\n===\n",
      "\n> ",
      "\n```",
    );

/** Writes Markdown, both well-formed and hostile. Each word and link target in it is unique. */
export class RandomMarkdown {
  readonly words: string[] = [];
  readonly targets: string[] = [];
  readonly #random: Prng;
  readonly #definitions: string[] = [];

  constructor(random: Prng) {
    this.#random = random;
  }

  document(length: number): string {
    let text = this.#block(0);
    while (text.length < length) text += this.#random.pick(["\n\n", "\n\n", "\n"]) + this.#block(0);
    return [text, ...this.#definitions].join("\n\n");
  }

  #several(most: number, make: (at: number) => string, separator: string): string {
    return Array.from({ length: this.#random.between(1, most) }, (_, at) => make(at)).join(separator);
  }

  #word(): string {
    const word = `w${this.words.length}${this.#random.pick(["x", "ü", "ж", "longerword"])}`;
    this.words.push(word);
    return word;
  }

  #target(isBare = false): string {
    const id = `t${this.targets.length}z`;
    const web = [`https://example.com/${id}`, `http://a.example/__${id}__/a_b~c~d?e=1&f=2#g`];
    const long = `https://example.com/${id}/${"p".repeat(this.#random.below(300))}q`;
    const odd = [`javascript:alert(${id})`, `/relative/${id}`, `http://localhost/${id}`, `mailto:${id}@example.com`];
    const target = this.#random.pick([...web, long, ...(isBare ? [] : [...odd, `https://u:${id}@example.com/`])]);
    this.targets.push(target);
    return target;
  }

  #inline(depth = 0): string {
    const random = this.#random;
    const inner = () => (depth > 2 ? this.#word() : this.#several(3, () => this.#inline(depth + 1), " "));
    const around = (marker: string) => marker + inner() + marker;
    if (random.chance(0.6)) return this.#word() + random.pick(["", "", "", "", ".", ",", "。"]);
    return random.pick([
      () => around(random.pick(["*", "**", "_", "__", "***", "~~"])),
      () => `\`${this.#word()} ${random.pick(["*", "<a>", ""])}\``,
      () => `${random.pick(["", "!"])}[${random.chance(0.1) ? "" : inner()}](${this.#target()})`,
      () => `[${this.#word()}](${this.#target()} "${this.#word()}")`,
      () => `[${this.#word()}][${this.#definitions.push(`[${this.#definitions.length + 1}]: ${this.#target(true)}`)}]`,
      () => `<${this.#target(true)}>`,
      () => `${this.#target(true)} `,
      () => `<div title="${this.#word()}">${inner()}</div>`,
      () => random.pick(NOISE) + this.#word() + random.pick(NOISE),
      () => random.pick(NOISE),
      () => random.pick(GRAPHEMES),
    ])();
  }

  #line(most = 12): string {
    return this.#several(most, () => this.#inline(), " ");
  }

  #block(depth: number): string {
    const random = this.#random;
    const inner = () => (depth > 2 ? this.#line() : this.#several(2, () => this.#block(depth + 1), "\n\n"));
    const item = (bullet: string) => bullet + inner().replaceAll("\n", `\n${" ".repeat(bullet.length)}`);
    const row = () => `| ${this.#several(4, () => this.#line(2), " | ")} |`;
    const fence = (code: string) => `\`\`\`${random.pick(["", "js"])}\n${code}${random.chance(0.9) ? "\n```" : ""}`;
    if (depth === 0 && random.chance(0.06))
      return random.pick([
        () => `${this.#word()} ${random.pick(GRAPHEMES).repeat(random.between(100, 3000))} ${this.#word()}`,
        () => fence(random.pick(GRAPHEMES).repeat(random.between(100, 3000))),
        () => fence(this.#several(900, () => this.#word(), random.pick([" ", "\n", "\n\n  "]))),
        () =>
          `${random.pick(["> ", "- ", "1. ", "[", "*", "![", "> - "]).repeat(random.between(10, 300))} ${this.#word()}`,
        () => `[${this.#several(900, () => this.#word(), " ")}](${this.#target()})`,
        () => this.#several(300, () => `**${this.#word()}**`, " "),
        () => this.#several(200, () => `[${this.#word()}](${this.#target()})`, " "),
        () => `${this.#word()}${random.pick([" ", "\n", "\u200b "]).repeat(random.between(100, 5000))}${this.#word()}`,
        () => this.#line(400),
      ])();
    if (random.chance(0.4)) return this.#several(3, () => this.#line(), "\n");
    return random.pick([
      () => `${"#".repeat(random.between(1, 7))} ${this.#line(4)}`,
      () => this.#several(3, () => item(random.pick(["- ", "* ", "- [ ] ", "- [x] "])), "\n"),
      () => this.#several(3, (at) => item(`${at + 1}. `), "\n"),
      () => inner().replace(/^/gm, "> "),
      () => `${row()}\n|---|:-:|\n${this.#several(4, row, "\n")}`,
      () => fence(this.#several(5, () => this.#line(), "\n")),
      () => `\`\`\`${this.#word()}\n${this.#line()}\n\`\`\``,
      () => `    ${this.#line()}`,
      () => `[${this.#word()}]: ${this.#target(true)}`,
      () => random.pick(["---", "[]()", "#", ">", "-", "```\n```", "&#x200b;", "![]()", "|\n|-|"]),
    ])();
  }
}
