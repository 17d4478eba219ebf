import type { VNode } from "preact";
import { coloured, COLOURED_MAX } from "./value.tsx";

/** Every keystroke rerenders all lines, so longer values use a plain text area. */
const NUMBERED_LINES_MAX = 1000;

export interface CodeFieldProps {
  text: string;
  isJson: boolean;
  isInvalid: boolean;
  describedBy: string;
  onInput: (text: string) => void;
}

/**
 * A text area with line numbers and syntax highlighting. A `textarea` with transparent text overlays a highlighted copy
 * that wraps identically, so selection, undo, input methods and screen readers keep their native behaviour.
 */
export function CodeField({ text, isJson, isInvalid, describedBy, onInput }: CodeFieldProps): VNode {
  const lines = text.split("\n");
  const isNumbered = text.length <= COLOURED_MAX && lines.length <= NUMBERED_LINES_MAX;
  return (
    <div class="keys-code">
      <div>
        {isNumbered && (
          <div class="keys-code-copy" aria-hidden="true">
            {lines.map((line, at) => (
              <div key={at} data-number={at + 1}>
                {isJson ? coloured(line, (part) => part) : line}
              </div>
            ))}
          </div>
        )}
        <textarea
          aria-label="Value"
          aria-invalid={isInvalid}
          aria-describedby={describedBy}
          autocapitalize="off"
          autocorrect="off"
          spellcheck={false}
          value={text}
          onInput={(event) => onInput(event.currentTarget.value)}
        />
      </div>
    </div>
  );
}
