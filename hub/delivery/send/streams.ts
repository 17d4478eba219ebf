import type { Outgoing } from "../../connectors/connector.ts";
import { type ForPerson, messageOf, type Person } from "../../history/internal.ts";
import type { ActiveAccount } from "../accounts/accounts.ts";
import { anonymous } from "../anonymous.ts";
import { type Context, type Pointer, pointerTo, rowFor } from "../context.ts";
import { commitStep } from "../progress.ts";
import type { Task } from "../queue/backlog.ts";
import { type Outcome, SKIPPED } from "../queue/outcome.ts";
import { callChannel, limitsOf, persistently } from "./calls.ts";
import { noteLateId } from "./changes.ts";
import type { Hints } from "./hints.ts";
import { callTyping, lastReceived } from "./typing.ts";

/** Names the hold with which the task of an open message waits for more text. */
export const STREAM_HOLD = "stream";

/** The interval at which the task checks for more text, as a multiple of `Times.retryMs`. */
const LOOK_AGAIN = 0.5;
/**
 * The share of a conversation's rate limit that previews use. Channels penalize bots that edit at the limit for
 * minutes.
 */
const CONVERSATION_SHARE = 2 / 3;
/** A preview that expires is repeated after this part of its lifetime. */
const RENEWAL = 2 / 3;
/** Each preview formats the whole text, so a longer one gets typing instead. */
const PREVIEW_CHARACTERS = 32_768;

/** The state of an open message's preview. It is kept only in memory, and losing it costs one repeated call. */
interface Screen {
  text: string;
  /** The channel shows no more of this text. */
  isStopped: boolean;
  /** The time at which the same text is shown again, because the channel is about to remove it. */
  renewalMs: number;
}

type Preview = Pointer & { readonly previewId: string };

/**
 * Shows open messages on their channels. An open message has a task in its conversation's lane, which runs repeatedly
 * until it can send the complete text. Previews thus follow the order and rate limits of sends, and never race with
 * one.
 */
export class Streams {
  readonly #context: Context;
  readonly #hints: Hints;
  readonly #screens = new WeakMap<Task, Screen>();
  readonly #record: ForPerson<Preview, void>;

  constructor(context: Context, hints: Hints) {
    this.#context = context;
    this.#hints = hints;
    this.#record = context.engine.runner.defineWrite("preview", recordPreview, { isRepeatable: true });
  }

  /**
   * @param idleMs - the time since the message last changed
   * @param beforePreview - records that the person may see the message
   */
  async show(
    account: ActiveAccount,
    task: Task,
    message: Outgoing,
    idleMs: number,
    beforePreview: () => Promise<void>,
  ): Promise<Outcome> {
    const { times, queues, engine } = this.#context;
    const isIdle = idleMs >= times.streamIdleMs;
    // A turn's reply may wait long for a tool, and is interrupted when its worker has gone.
    const isAbandoned = idleMs >= times.streamAbandonedMs && !message.id.startsWith("re_");
    if (isAbandoned || (isIdle && queues.get(task.queue).sizeOf(task.lane) > 1)) return SKIPPED;
    const screen = this.#screens.getOrInsert(task, { text: "", isStopped: false, renewalMs: Infinity });
    const { text = "" } = message;
    // A new attempt has taken over the stream and restarted its text.
    if (!text.startsWith(screen.text)) screen.isStopped = false;
    const isStale = text !== screen.text || performance.now() >= screen.renewalMs;
    const hasNews = isStale && text.trim() !== "" && text.length <= PREVIEW_CHARACTERS;
    if (hasNews && !screen.isStopped && account.connector.preview !== undefined) {
      if (!this.#hints.takePreview(account, text)) return this.#later();
      await beforePreview();
      return this.#preview(account, task, message, screen);
    }
    await this.#hints.keepTyping(account.name, message.address, async () => {
      const last = await engine.runner.read(task.pseudonym, (person) => lastReceived(person, account.name));
      await callTyping(this.#context, account, message.address, last);
    });
    return this.#later();
  }

  async #preview(account: ActiveAccount, task: Task, message: Outgoing, screen: Screen): Promise<Outcome> {
    const context = this.#context;
    const response = await callChannel(context, account, task, message, "preview");
    if (response.result === "retry" && response.cause !== "channel")
      return { ...response, detail: anonymous(account.redact(response.detail), message) };
    screen.text = message.text ?? "";
    // A backoff for previews that keep failing would delay the answer itself.
    screen.isStopped = response.result !== "shown" || response.isFull === true;
    if (response.result !== "shown") return this.#later();
    this.#hints.noteShown(account, message.address);
    screen.renewalMs = performance.now() + RENEWAL * (response.lastsMs ?? Infinity);
    const { previewId } = response;
    if (previewId !== undefined && previewId !== message.previewId)
      await persistently(context, () => this.#record(task.pseudonym, { ...pointerTo(task), previewId }));
    const limits = limitsOf(account, message);
    const ms = Math.max(LOOK_AGAIN * context.times.retryMs, 1000 / limits.perSecondInConversation / CONVERSATION_SHARE);
    return { result: "done", more: true, limits, hold: { id: STREAM_HOLD, ms } };
  }

  #later(): Outcome {
    return { result: "skipped", more: true, hold: { id: STREAM_HOLD, ms: LOOK_AGAIN * this.#context.times.retryMs } };
  }
}

async function recordPreview(person: Person, preview: Preview): Promise<void> {
  const { previewId } = preview;
  const row = await rowFor(person, preview);
  if (row === undefined) return noteLateId(person, preview, previewId);
  const old = messageOf(row);
  if (old.previewId !== previewId) commitStep(person, row, { type: "updated", message: { ...old, previewId } });
}
