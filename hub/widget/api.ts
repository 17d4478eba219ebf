import { untracked } from "@preact/signals";
import type { TokenFunction } from "../client/browser.ts";
import { session, tokenFunction } from "./page.ts";
import { isHidden, type Position, position } from "./settings.ts";
import { close, open } from "./widget.tsx";

// The methods with which a page controls the widget. See docs/reference/widget.md.

function checkFunction(method: string, given: unknown): void {
  if (typeof given !== "function") throw new TypeError(`${method} needs a function, but got ${typeof given}`);
}

const API = {
  open,
  close,
  hide: (): void => void (isHidden.value = true),
  show: (): void => void (isHidden.value = false),
  move: (change: Position): void => void (position.value = { ...position.value, ...change }),
  signOut: (): void => session.signOut(),
  setToken(issue: TokenFunction): void {
    checkFunction("setToken", issue);
    if (issue === tokenFunction.value) return;
    tokenFunction.value = issue;
    session.recheck(true);
  },
  onUnread(listener: (count: number) => void): () => void {
    checkFunction("onUnread", listener);
    return session.unread.subscribe((count) => guarded(() => listener(count)));
  },
};

type Command = (chat: typeof API) => void;

/** An error of the page's code is reported, and stops neither the widget nor the page's other commands. */
function guarded(work: () => void): void {
  try {
    untracked(work);
  } catch (error) {
    reportError(error);
  }
}

/** Runs the commands that the page has queued, and later ones at once. Returns false if the page has a widget already. */
export function installApi(): boolean {
  const page = window as { concordChat?: Command[] | { push(...commands: Command[]): void } };
  const queued = page.concordChat ?? [];
  if (!Array.isArray(queued) && "push" in queued) return false;
  page.concordChat = { push: (...commands) => commands.forEach((command) => guarded(() => command(API))) };
  if (Array.isArray(queued)) page.concordChat.push(...(queued as Command[]));
  return true;
}
