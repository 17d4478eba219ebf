import type { MarkdownIt } from "markdown-it";

/** Adjusts emphasis rules that misparse typical language model output. The channels and the chat widget share them. */
export function addInlineRules(parser: MarkdownIt): void {
  // A bare URL stays as it is, although a path such as `/__init__.py` looks like emphasis.
  const AFTER_SCHEME = /(?<=https?):\/\/[\w.~:/?#@!$&'()+,;=%-]*[a-z\d/=#%-]/iy;
  parser.inline.ruler.after("text", "bare_url", (state, isSilent) => {
    AFTER_SCHEME.lastIndex = state.pos;
    const rest = AFTER_SCHEME.exec(state.src)?.[0].slice(0, state.posMax - state.pos);
    if (rest === undefined) return false;
    if (!isSilent) state.pending += rest;
    state.pos += rest.length;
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
      if (!canSplitWord || !CJK.test(before + after)) return run;
      return { ...run, can_open: after.trim() !== "", can_close: before.trim() !== "" };
    }
  };
}
