import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { Icon } from "./icon.tsx";

const DISPLAYED_MS = 1500;

/** `navigator.clipboard` is unavailable on pages served over plain HTTP from another machine. */
async function copy(text: string): Promise<void> {
  if (isSecureContext) return navigator.clipboard.writeText(text);
  const fill = (event: ClipboardEvent): void => {
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  };
  document.addEventListener("copy", fill);
  // oxlint-disable-next-line typescript/no-deprecated -- the only way to copy on such pages
  const isDone = document.execCommand("copy");
  document.removeEventListener("copy", fill);
  if (!isDone) throw new Error("The browser denied access to the clipboard");
}

/** @param what - completes the label, such as `the key` */
export function CopyButton({ text, what }: { text: string; what: string }): VNode {
  const [result, setResult] = useState<"Copied" | "Not copied" | "">("");
  const show = (each: typeof result): void => {
    setResult(each);
    setTimeout(() => setResult(""), DISPLAYED_MS);
  };
  const onClick = (): void =>
    void copy(text).then(
      () => show("Copied"),
      () => show("Not copied"),
    );
  return (
    <button type="button" class="square" aria-label={`Copy ${what}`} title={`Copy ${what}`} onClick={onClick}>
      <Icon name={result === "" ? "copy" : result === "Copied" ? "check" : "close"} />
      <span class="visually-hidden" aria-live="polite">
        {result}
      </span>
    </button>
  );
}

/** A shell command with a copy button. It wraps, so that users see all of it before they run it. */
export function Command({ text }: { text: string }): VNode {
  return (
    <div class="command">
      {/* The span prevents a line break after a flag's dashes. */}
      <code>{text.split(/(?<= )(--\S+)/).map((part, at) => (at % 2 === 1 ? <span key={at}>{part}</span> : part))}</code>
      <CopyButton text={text} what="the command" />
    </div>
  );
}
