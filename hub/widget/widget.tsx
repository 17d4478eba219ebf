import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { effect, signal } from "@preact/signals";
import { attach, Composer, isComposing } from "./composer.tsx";
import { Icon } from "./icon.tsx";
import { Message, reportFailure } from "./message.tsx";
import { chat, isOffline, isOpen, messages, notice, seen, snapshot } from "./session.ts";
import { say, setting } from "./settings.ts";

const phone = matchMedia("(max-width: 480px), (max-height: 480px)");
const [isPhone, isVisible] = [signal(phone.matches), signal(!document.hidden)];
phone.addEventListener("change", () => (isPhone.value = phone.matches));
document.addEventListener("visibilitychange", () => (isVisible.value = !document.hidden));
// On a phone, a chat that stayed open would hide the page to which the visitor has gone.
if (phone.matches && setting("open") === undefined) isOpen.value = false;

/** The chat takes the focus only if the visitor opened it, and not if it opens on page load. */
let wasToggled = false;
const toggle = (): void => void ([wasToggled, isOpen.value] = [true, !isOpen.value]);

const unreadTimes = (): string[] =>
  messages.value.flatMap(({ role, status, time }) =>
    role !== "user" && status !== "open" && time > seen.value ? time : [],
  );

function markAsSeen(): void {
  if (isVisible.value) seen.value = unreadTimes().sort().at(-1) ?? seen.value;
}

/** A button that disappears, such as that of a removed file, would leave the focus outside the chat. */
function keepFocus({ target, currentTarget }: Event & { currentTarget: Element }): void {
  const next = currentTarget.querySelector<HTMLElement>(isPhone.value ? ".log" : "textarea");
  setTimeout(() => (target as Node).isConnected || next?.focus());
}

function Log(): VNode {
  const log = useRef<HTMLDivElement>(null);
  const all = messages.value;
  // The log is laid out from its end, so it follows a growing answer unless the visitor has scrolled up.
  useLayoutEffect(() => log.current?.scrollTo(0, 0), [all.findLast(({ role }) => role === "user")?.id]);
  // `useSignalEffect` would wait for the next frame, by which the visitor may have closed the chat.
  useLayoutEffect(() => effect(markAsSeen), []);
  const loadOlder = (): void => void chat.value?.loadOlder().catch(reportFailure);
  return (
    <div ref={log} class="log" role="log" aria-label={say("title")} aria-relevant="additions" tabIndex={0}>
      <div>
        {snapshot.value?.hasOlder ? (
          <button class="chip older" onClick={loadOlder} children={say("older")} />
        ) : (
          say("greeting") && <p class="bubble" dir="auto" children={say("greeting")} />
        )}
        {all.map((each, at) => (
          // An answer gets a new element when it ends, which a screen reader then announces.
          <Message key={`${each.status === "open"} ${each.id}`} message={each} before={all[at - 1]} />
        ))}
      </div>
    </div>
  );
}

export function Widget(): VNode {
  const [panel, launcher] = [useRef<HTMLDialogElement>(null), useRef<HTMLButtonElement>(null)];
  useLayoutEffect(() => {
    const dialog = panel.current;
    if (wasToggled) launcher.current?.focus();
    if (dialog === null) return;
    dialog.close();
    // On a phone, the chat covers the page, and no keyboard comes up before the visitor asks for it.
    if (isPhone.value) dialog.showModal();
    else dialog.open = true;
    if (wasToggled && !isPhone.value) dialog.querySelector("textarea")?.focus();
  }, [isOpen.value, isPhone.value]);
  if (!isOpen.value) {
    const { length } = unreadTimes();
    const unread = length > 0 ? say("unread", length) : "";
    return (
      <aside aria-label={say("title")}>
        <button ref={launcher} class="round accent" aria-label={`${say("open")} ${unread}`.trim()} onClick={toggle}>
          <Icon name="open" /> {length > 0 && <b>{length}</b>}
        </button>
        <p class="unseen" role="status" children={unread} />
      </aside>
    );
  }
  return (
    <dialog
      ref={panel}
      aria-label={say("title")}
      onCancel={(event) => event.target === panel.current && toggle()}
      onKeyDown={(event) => event.key === "Escape" && !isComposing(event) && !isPhone.value && toggle()}
      onClick={keepFocus}
      onDragOver={(event) => event.dataTransfer?.types.includes("Files") && event.preventDefault()}
      onDrop={(event) => attach(event, event.dataTransfer?.files)}
    >
      <div class="head accent">
        <h2>{say("title")}</h2>
        <button class="round" aria-label={say("close")} onClick={toggle} children={<Icon name="close" />} />
      </div>
      <Log />
      <p role="status" dir="auto" children={notice.value || (isOffline.value ? say("offline") : undefined)} />
      <Composer />
    </dialog>
  );
}
