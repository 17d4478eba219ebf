import type { VNode } from "preact";
import { useId } from "preact/hooks";

/** A multi-line JSON field. Ctrl+Enter or ⌘+Enter submits its form. */
export function WhereField(props: {
  value: string;
  onInput: (value: string) => void;
  hint: string;
  error?: string | undefined;
}): VNode {
  const { value, error } = props;
  const id = useId();
  return (
    <div class="field">
      <label for={id}>Where</label>
      <textarea
        id={id}
        rows={Math.min(12, Math.max(2, value.split("\n").length))}
        value={value}
        autocapitalize="off"
        spellcheck={false}
        aria-invalid={error !== undefined}
        aria-describedby={`${id}-below`}
        onInput={(event) => props.onInput(event.currentTarget.value)}
        onKeyDown={(event) => {
          if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) event.currentTarget.form?.requestSubmit();
        }}
      />
      {error === undefined ? (
        <small id={`${id}-below`} class="muted">
          {props.hint}
        </small>
      ) : (
        <small id={`${id}-below`} class="invalid" role="alert">
          {error}
        </small>
      )}
    </div>
  );
}
