import { type Signal, signal } from "@preact/signals";

/** Counts how often the widget has been inserted. Each move ends the modal state of its dialog. */
export const moves: Signal<number> = signal(0);

/**
 * Keeps the widget's element in the page and usable, whatever the page's router and dialogs do.
 *
 * @param onTurn - called when the focus moves into the widget, and when the visitor uses anything else
 */
export function keepInPage(host: HTMLElement, root: HTMLElement, onTurn: (isInside: boolean) => void): void {
  /** The page's modal dialogs, in the order in which they opened. */
  const modals = new Set<Element>();
  const observer = new MutationObserver(place);

  function place(): void {
    for (const dialog of document.querySelectorAll("dialog:modal")) modals.add(dialog);
    for (const dialog of modals) if (!dialog.matches(":modal")) modals.delete(dialog);
    // Libraries set these on every sibling of their dialog.
    for (const name of ["inert", "aria-hidden"]) host.removeAttribute(name);
    // Everything outside a modal dialog is inert. React cannot hydrate a document with another child of `html`.
    const parent = [...modals].at(-1) ?? document.querySelector("body");
    if (parent === null || host.parentNode === parent) return;
    parent.append(host);
    // In the top layer, no transform or stacking order of the page can move or cover the widget.
    if ("popover" in HTMLElement.prototype) root.showPopover();
    moves.value += 1;
  }

  // Some routers replace the body with each navigation.
  observer.observe(document, { subtree: true, childList: true, attributeFilter: ["open", "inert", "aria-hidden"] });
  place();

  const onFocus = (event: FocusEvent): void => {
    const path = event.composedPath();
    const isInside = path.includes(host);
    if (event.type === "focusin") onTurn(isInside);
    const leavesDialog = event.relatedTarget === host && (event.target as Element).closest("[role$=dialog]") !== null;
    // A focus trap, such as Bootstrap's, would take the focus back.
    if (isInside || (event.type === "focusout" && leavesDialog)) event.stopPropagation();
    if (isInside) return;
    // Only the focus reveals a dialog in the shadow tree of a web component.
    const dialog = path.find((each): each is Element => each instanceof HTMLDialogElement && each.matches(":modal"));
    if (dialog === undefined || modals.has(dialog)) return;
    modals.add(dialog);
    observer.observe(dialog, { attributeFilter: ["open"] });
    queueMicrotask(place);
  };
  for (const type of ["focus", "focusin", "focusout"] as const) addEventListener(type, onFocus, true);
  // Not every click moves the focus, and the focus also disappears when a phone's keyboard closes.
  addEventListener("pointerdown", (event) => event.composedPath().includes(host) || onTurn(false), true);
  addEventListener("blur", () => onTurn(false));
  // Keep key events from the page, whose shortcuts cannot detect that the visitor is typing in a shadow tree.
  for (const type of ["keydown", "keypress", "keyup"]) root.addEventListener(type, (event) => event.stopPropagation());
  // A dialog often closes after a click that is not on its content.
  for (const type of ["click", "mousedown", "pointerdown"])
    root.addEventListener(type, (event) => modals.size > 0 && event.stopPropagation());
}
