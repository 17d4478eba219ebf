import type { Env, MarkdownIt, Token } from "markdown-it";

// Reference links, such as `[label][1]`. markdown-it's own rule for their definitions drops the unused ones, and also
// takes a line such as `[Note]: important` for one. Here, a definition stays text until a link has shown its target.

const DEFINITION = /^ *\[([^[\]]+)\]: *<?(https?:\/\/[^\s<>]+)>?(?: +"([^"]*)")? *$/i;
/**
 * Matches brackets that must stay text: a definition's label, or a citation such as `[1]`, which would lose its
 * brackets.
 */
const NOT_A_LINK = /\[\^?\d+\](?!\()|(?<=^|\n)\[[^[\]\n]+\]:/y;

/** One long target could be used thousands of times. Links beyond this many characters stay text. */
const MOST_ADDED = 100_000;

/** The definitions of one text. markdown-it gets this as its environment. */
export class References implements Env {
  [key: string | symbol]: unknown;
  readonly references: NonNullable<Env["references"]> = {};
  /** How many characters of targets the links may still add. */
  #budget = MOST_ADDED;
  /** The line that defines each label. */
  readonly #lines = new Map<unknown, string>();
  readonly #shown = new Set<string | undefined>();

  static addTo(parser: MarkdownIt): void {
    parser.disable("reference");
    parser.core.ruler.after("block", "definitions", ({ tokens, env, inlineMode }) => {
      if (inlineMode || !(env instanceof References)) return;
      for (const line of tokens.flatMap(({ type, content }) => (type === "inline" ? content.split("\n") : []))) {
        const [, name = "", href, title = ""] = DEFINITION.exec(line) ?? [];
        if (href === undefined) continue;
        const label = parser.utils.normalizeReference(name);
        if (label === "" || env.#lines.has(label)) continue;
        env.references[label] = { href, title };
        env.#lines.set(label, line);
      }
    });
    parser.inline.ruler.before("link", "not_a_link", (state, isSilent) => {
      NOT_A_LINK.lastIndex = state.pos;
      if (!NOT_A_LINK.test(state.src)) return false;
      if (!isSilent) state.pending += "[";
      state.pos += 1;
      return true;
    });
  }

  get referenceBudget(): number {
    return this.#budget;
  }

  /** markdown-it would renew the budget for each row of a table. */
  set referenceBudget(rest: number) {
    this.#budget = Math.min(this.#budget, rest);
  }

  noteShown({ meta }: Token): void {
    this.#shown.add(this.#lines.get(meta?.["label"]));
  }

  /** Returns whether a line is a definition whose target a link has shown. */
  isShown(line: string): boolean {
    return this.#shown.has(line);
  }
}
