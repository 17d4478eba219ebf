import { computed, effect, type ReadonlySignal, type Signal, signal } from "@preact/signals";
import { backoffMs, withJitter } from "../../common/timing.ts";
import { type Chat, type ChatMessage, type ChatSnapshot, connect } from "../client/browser.ts";
import { randomKey } from "../history/client/remote.ts";
import { HUB_URL, say, setting } from "./settings.ts";

// The widget's state. It reopens a closed chat, and keeps each outgoing message until the hub has stored it.

type Written = Pick<ChatMessage, "id" | "time" | "choice" | "replyTo"> & { text: string; files: File[] };

const CONVERSATION = setting("conversation") ?? "support";
const TIMEOUT_MS = 15_000;
/** Shorter interruptions, such as the one after each renewal of the token, are not shown. */
const OFFLINE_AFTER_MS = 2500;

/** Returns a signal that outlasts a reload. If the browser denies storage, it lasts as long as the page. */
function stored<Value>(area: "localStorage" | "sessionStorage", name: string, initial: Value): Signal<Value> {
  const [key, state] = [`concord ${HUB_URL} ${CONVERSATION} ${name}`, signal(initial)];
  try {
    const read = (): Value => (state.value = (JSON.parse(window[area].getItem(key) ?? "null") as Value) ?? initial);
    read();
    addEventListener("storage", (event) => event.key === key && read());
  } catch {
    return state;
  }
  effect(() => {
    try {
      if (state.value === initial) window[area].removeItem(key);
      else window[area].setItem(key, JSON.stringify(state.value));
    } catch {
      // The storage is full.
    }
  });
  return state;
}

export const isOpen: Signal<boolean> = stored("sessionStorage", "open", setting("open") !== undefined);
export const draft: Signal<string> = stored("sessionStorage", "draft", "");
/** The time of the newest answer that the visitor has seen. It is empty unless the visitor has a chat. */
export const seen: Signal<string> = stored("localStorage", "seen", "");
export const attached: Signal<File[]> = signal([]);
/** A sentence about the visitor's last action. */
export const notice: Signal<string> = signal("");
export const isOffline: Signal<boolean> = signal(false);
export const chat: Signal<Chat | undefined> = signal();
export const snapshot: Signal<ChatSnapshot | undefined> = signal();
/** Messages with a higher `changed` have arrived or changed since the chat was loaded. */
export const loadedAt: Signal<number> = signal(Infinity);
const outbox = stored<Written[]>("sessionStorage", "outbox", []);
const author = stored("sessionStorage", "person", "");
let offlineTimer: number | undefined;

/** The messages for the visitor. Those of tools and of the system are for the model. */
export const messages: ReadonlySignal<ChatMessage[]> = computed(() => {
  const known = snapshot.value?.messages ?? [];
  const unstored = { person: "", conversation: "", position: 0, changed: 0, role: "user", status: "sending" } as const;
  const waiting = outbox.value.filter(({ id }) => !known.some((each) => each.id === id));
  return [
    ...known,
    ...waiting.map((each): ChatMessage => ({ ...unstored, ...each, files: each.files.map(({ name }) => ({ name })) })),
  ].filter(
    ({ role = "assistant", status, text, files, location }) =>
      ["user", "assistant"].includes(role) && (status !== "complete" || Boolean(text || (files ?? location))),
  );
});

/** Returns whether the hub has rejected a message's content, so that sending it again would not help. */
export const isRejected = (message: ChatMessage | undefined): boolean =>
  message?.problem?.code !== "CONCORD_MEMBERS_TOO_OLD" &&
  [400, 403, 409, 413].includes(Number(message?.problem?.details["status"]));

const forget = (isDone: (id: string) => boolean): void => {
  if (outbox.value.some(({ id }) => isDone(id))) outbox.value = outbox.value.filter(({ id }) => !isDone(id));
};
const pause = (attempt: number): Promise<void> =>
  new Promise((resolve) => setTimeout(resolve, withJitter(backoffMs(attempt, 500, TIMEOUT_MS))));

export function send(text: string, files: File[], fields?: Pick<Written, "choice" | "replyTo">): void {
  const written = {
    id: randomKey().replace(/\W/g, "_"),
    time: new Date().toISOString(),
    text: text.toWellFormed(),
    files,
    ...fields,
  };
  outbox.value = [...outbox.value, written];
  seen.value ||= "0";
  if (chat.value !== undefined) void deliver(chat.value, written);
}

/** Moves a message that is not stored back into the text box. */
export function takeBack(id: string): void {
  const { text = "", files = [] } = outbox.value.find((each) => each.id === id) ?? {};
  draft.value = `${text}\n${draft.value}`.trim();
  attached.value = [...files.filter((file) => file instanceof File), ...attached.value];
  chat.value?.discard(id);
  forget((each) => each === id);
}

async function deliver(through: Chat, written: Written): Promise<void> {
  const { text, time: _, ...options } = written;
  // A reload keeps no files, so the visitor has to attach them again.
  if (!written.files.every((file) => file instanceof File)) {
    takeBack(written.id);
    notice.value = say("attach-again");
    return;
  }
  if ((await through.send(text, options)).position > 0) forget((id) => id === written.id);
  for (let attempt = 0; chat.value === through && outbox.value.includes(written); attempt += 1) {
    await pause(attempt);
    if (!isRejected(messages.value.find(({ id }) => id === written.id))) await through.retry(written.id);
  }
}

async function token(): Promise<{ token: string }> {
  const options = { method: "POST", credentials: "include", signal: AbortSignal.timeout(TIMEOUT_MS) } as const;
  const response = await fetch(setting("token-url") ?? "/token", options);
  if (!response.ok) throw new Error(`${response.url} responded with status ${response.status}`);
  return (await response.json()) as { token: string };
}

function setConnected(isConnected: boolean): void {
  if (!isConnected) return void (offlineTimer ??= window.setTimeout(() => (isOffline.value = true), OFFLINE_AFTER_MS));
  clearTimeout(offlineTimer);
  [offlineTimer, isOffline.value] = [undefined, false];
}

/** Shows a chat until it closes, and resolves with the reason. */
function follow(next: Chat): Promise<unknown> {
  return new Promise((resolve) =>
    next.subscribe(() => {
      const state = next.getSnapshot();
      setConnected(state.connection === "connected");
      if (state.connection === "closed") resolve(state.error);
      if (state.connection !== "connected" && chat.value !== next) return;
      snapshot.value = state;
      forget((id) => state.messages.some((each) => each.id === id && each.position > 0));
      seen.value = messages.value.length === 0 ? "" : seen.value || "0";
      if (chat.value === next) return;
      [chat.value, loadedAt.value] = [next, Math.max(0, ...state.messages.map(({ changed }) => changed))];
      for (const written of outbox.value) void deliver(next, written);
    }),
  );
}

/** Keeps the widget connected for as long as the page lives. */
export async function run(): Promise<never> {
  let restored = { person: author.value, draft: draft.value, ids: outbox.value.map(({ id }) => id) };
  for (let attempt = 0; ; attempt += 1) {
    setConnected(false);
    try {
      const hub = await connect({ url: HUB_URL, token, timeoutMs: TIMEOUT_MS });
      author.value = hub.identity?.person ?? "";
      // The texts that someone else has left in this tab must not be sent in the visitor's name.
      if (![author.value, ""].includes(restored.person)) {
        forget((id) => restored.ids.includes(id));
        if (draft.value === restored.draft) draft.value = "";
      }
      restored = { ...restored, person: "" };
      const next = hub.chat(CONVERSATION);
      console.warn("The chat has closed, and will connect again:", await follow(next));
      if (chat.value === next) [chat.value, attempt] = [undefined, 0];
      next.close();
      await hub.close();
    } catch (error) {
      console.warn("The chat cannot connect, and will try again:", error);
    }
    await pause(attempt);
  }
}
