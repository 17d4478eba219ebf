import type { MarkdownIt } from "markdown-it";
import { bareLinksIn } from "./bare-links.ts";

/** Markup that ends a bare URL even without a space: bold, an escape, code, a link, and the end of any emphasis. */
const MARKUP = /\*\*|[\\`]|\[(?=[^[\]]*\]\()|(?<![*_~])[*_~]+(?=[.,:;!?)\]"']*(?:[\s\u3001\u3002\uff0c]|$))/g;

/** Returns the end of the bare URL at each position of a Markdown source, or 0 where there is none. */
function linkEndsIn(source: string): Uint32Array {
  const ends = new Uint32Array(source.length);
  for (const { start, end } of bareLinksIn(source.replace(MARKUP, ({ length }) => " ".repeat(length))))
    ends.fill(end, start, end);
  return ends;
}

/** Adjusts emphasis rules that misparse typical language model output. Channels, widget and console share them. */
export function addInlineRules(parser: MarkdownIt): void {
  // A bare URL stays as it is, although a path such as `/__init__.py` looks like emphasis.
  const linkEnds = new WeakMap<object, Uint32Array>();
  parser.inline.ruler.after("text", "bare_url", (state, isSilent) => {
    const ends = linkEnds.get(state) ?? linkEndsIn(state.src);
    linkEnds.set(state, ends);
    const end = Math.min(ends[state.pos] ?? 0, state.posMax);
    if (end === 0) return false;
    if (!isSilent) state.pending += state.src.slice(state.pos, end);
    state.pos = end;
    return true;
  });

  // Chinese, Japanese and Korean put no space beside emphasis, so CommonMark would not end the bold in `**重要：**请`.
  const CJK = /[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Hangul}\u3001-\u30ff\uff01-\uff65]/u;
  parser.inline.State = class extends parser.inline.State {
    override scanDelims(start: number, canSplitWord: boolean) {
      const run = super.scanDelims(start, canSplitWord);
      const end = start + run.length;
      const before = /.$/u.exec(this.src.slice(Math.max(0, start - 2), start))?.[0] ?? " ";
      const [after = " "] = this.src.slice(end, Math.min(end + 2, this.posMax));
      // Between digits a marker is an operator. As emphasis, `2*3*4` would be shown as the number 234.
      if (/^\p{Nd}{2}$/u.test(before + after)) return { ...run, can_open: false, can_close: false };
      if (!canSplitWord || !CJK.test(before + after)) return run;
      return { ...run, can_open: after.trim() !== "", can_close: before.trim() !== "" };
    }
  };
}
