import type { ComponentChildren, VNode } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";

export interface DialogProps {
  title: string;
  /** Escape was pressed. Without it, the dialog cannot be dismissed. */
  onClose?: (() => void) | undefined;
  wide?: boolean;
  children: ComponentChildren;
}

/** Open for as long as it is drawn. The browser keeps the focus inside, and it returns to where it was. */
export function Dialog({ title, onClose, wide, children }: DialogProps): VNode {
  const id = useId();
  const element = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const dialog = element.current;
    dialog?.showModal();
    return () => {
      dialog?.close();
      // Chromium gives a field its focus back but not its caret, and what is typed then goes nowhere.
      const field = document.querySelector<HTMLElement>("input:focus, textarea:focus");
      field?.blur();
      field?.focus();
    };
  }, []);
  const onCancel = (event: Event): void => {
    event.preventDefault();
    onClose?.();
  };
  // A second Escape closes a dialog whatever the page wants.
  const reopen = (): void => {
    if (element.current?.isConnected === true) element.current.showModal();
  };
  return (
    <dialog
      ref={element}
      class={wide === true ? "wide" : undefined}
      aria-labelledby={id}
      onCancel={onCancel}
      onClose={reopen}
    >
      <div class="stack">
        <h2 id={id}>{title}</h2>
        {children}
      </div>
    </dialog>
  );
}
