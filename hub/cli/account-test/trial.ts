import { randomUUID } from "node:crypto";
import { ConcordError } from "../../../common/errors.ts";
import { pause } from "../../../common/timers.ts";
import type { Hub } from "../../client/hub.ts";
import type { AccountInfo, SendRequest } from "../../delivery/schema.ts";
import type { Finding, Message } from "../../history/model/schema.ts";
import { SAMPLE_FILES } from "./sample-files.ts";

export interface Step extends Omit<Finding, "step"> {
  readonly step: string;
}

export interface TrialOptions {
  readonly account: string;
  readonly to: string;
  readonly template: SendRequest["template"];
  /** Bounds each wait for the channel or the person. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  readonly report: (step: Step) => void;
  /** Tells the user what to do. */
  readonly prompt: (text: string) => void;
}

type Content = Omit<SendRequest, "account" | "to">;

const POLL_MS = 100;
/** WhatsApp accepts a message first, and reports a closed window or a bad file in a receipt soon afterwards. */
const RECEIPT_MS = 5000;
const RECENT_MESSAGES = 100;
const TEXT = { text: "This is a test of Concord. More messages follow." };
const CHOICES = { text: "Please reply to finish the test.", choices: [{ id: "concord-test", text: "It works" }] };
const LOCATION = { location: { latitude: 51.4779, longitude: -0.0015, name: "Greenwich", address: "London" } };

/** Tests an account with a real recipient. It uses only the hub's API, so messages take their usual path. */
export class Trial {
  readonly #hub: Hub;
  readonly #options: TrialOptions;
  /** The messages that the channel has accepted, by step. */
  readonly #sent = new Map<string, Message>();
  /** Whether a message timed out in the queue, in which case the remaining steps are skipped. */
  #isStuck = false;

  constructor(hub: Hub, options: TrialOptions) {
    this.#hub = hub;
    this.#options = options;
  }

  async run(): Promise<void> {
    const { template, report } = this.#options;
    const { type, state, problem } = await this.#account();
    const result = state === "active" && problem === undefined ? "ok" : "warning";
    report({ step: "account", result, detail: `The ${type} account is ${stateText(state, problem)}` });
    const { findings } = await this.#hub.checkAccount(this.#options.account);
    for (const finding of findings) report(finding);
    if (findings.some(({ step, result }) => step === "token" && result === "failed")) return;

    if (template !== undefined) await this.#step("template", { template });
    const opening = await this.#open(type);
    if (opening === undefined) return;
    for (const [kind, file] of Object.entries(SAMPLE_FILES)) await this.#fileStep(kind, file, opening.person);
    await this.#step("location", LOCATION);
    await this.#step("choices", CHOICES);
    if (this.#isStuck) return;
    await this.#converse(opening, type);
    await this.#checkReceipts(type);
  }

  /**
   * Sends the first text. If the person must write first, it waits for that and sends the text again. Returns the first
   * attempt, or undefined if the person cannot be reached.
   */
  async #open(type: string): Promise<Message | undefined> {
    const { account, to, report, prompt } = this.#options;
    let first = await this.#send(TEXT);
    if (type === "whatsapp") first = await this.#whileStatus(first, "sent", RECEIPT_MS);
    const { reason, detail = "" } = first.error ?? {};
    if (reason !== "window_closed" && !(reason === "unreachable" && type === "telegram"))
      return this.#record("text", first) ? first : undefined;
    prompt(`The account cannot write to ${to} yet (${detail}). Send it any message from there now`);
    if ((await this.#replyAfter(first)) !== undefined) return (await this.#step("text", TEXT)) ? first : undefined;
    const next = `No message arrived from ${to} either. Write to "${account}" first, and check --to and the webhook`;
    report({ step: "text", result: "failed", detail: `${outcomeText(first)}. ${next}` });
    return undefined;
  }

  async #converse(opening: Message, type: string): Promise<void> {
    const { account, to, timeoutMs, report, prompt } = this.#options;
    if (type === "sandbox") {
      await this.#hub.receiveHook(account, { messages: [{ from: to, channelId: randomUUID(), text: "It works" }] });
    } else if ((await this.#replyAfter(opening, 0)) === undefined) prompt(`Reply from ${to} with any text now`);
    const reply = await this.#replyAfter(opening);
    if (reply === undefined) {
      const { problem = "Check the account's callback URL, and the secret that signs its hooks" } =
        await this.#account();
      report({ step: "reply", result: "failed", detail: `None arrived within ${timeoutMs / 1000} s. ${problem}` });
      return;
    }
    report({ step: "reply", result: "ok", detail: `Received ${reply.choice ? "a choice" : "a message"}` });
    await this.#step("quote", { text: "Your reply has arrived.", replyTo: reply.id });
    if (reply.choice === undefined) await this.#step("reaction", { reaction: "❤️", replyTo: reply.id });
    else report({ step: "reaction", result: "skipped", detail: "It needs a written reply, not a choice" });
  }

  /** A channel can still fail a message that it has accepted. */
  async #checkReceipts(type: string): Promise<void> {
    const sent = [...this.#sent].filter(([, { reaction }]) => reaction === undefined);
    const waitMs = type === "whatsapp" ? RECEIPT_MS : 0;
    const latest = await Promise.all(
      sent.map(async ([step, message]) => ({ step, message: await this.#whileStatus(message, "sent", waitMs) })),
    );
    const failures = latest.flatMap(({ step, message }) => (message.error ? `${step}: ${outcomeText(message)}` : []));
    const confirmed = latest.filter(({ message }) => /^(delivered|read)$/.test(message.status)).length;
    const [result, detail]: [Step["result"], string] =
      failures.length > 0
        ? ["failed", failures.join("; ")]
        : confirmed > 0
          ? ["ok", `The channel has confirmed ${confirmed} of ${latest.length} messages`]
          : ["skipped", "The channel has sent none. Look at the chat to see that the messages have arrived"];
    this.#options.report({ step: "receipts", result, detail });
  }

  async #fileStep(step: string, file: (typeof SAMPLE_FILES)["image"], person: string): Promise<void> {
    if (this.#isStuck) return;
    const { id } = await this.#hub.upload(person, file.content, { name: file.name, type: file.type });
    if (!(await this.#step(step, { files: [{ id }] }))) await this.#hub.deleteFile(person, id).catch(() => undefined);
  }

  /** Sends a message and reports it. Returns whether the channel has accepted it. */
  async #step(step: string, content: Content): Promise<boolean> {
    if (this.#isStuck) return false;
    try {
      return this.#record(step, await this.#send(content));
    } catch (error) {
      if (!ConcordError.is(error) || error.code !== "CONCORD_INVALID_ARGUMENT") throw error;
      // Unsupported kinds of messages are skipped, except for the template, which the user explicitly requested.
      this.#options.report({ step, result: step === "template" ? "failed" : "skipped", detail: error.message });
      return false;
    }
  }

  #record(step: string, message: Message): boolean {
    const isSent = /^(sent|delivered|read)$/.test(message.status);
    if (isSent) this.#sent.set(step, message);
    this.#isStuck = message.status === "accepted" || message.error?.reason === "expired";
    this.#options.report({ step, result: isSent ? "ok" : "failed", detail: outcomeText(message) });
    return isSent;
  }

  /** Resolves with the message once it has left the queue. If it still waits, `error` has the account's problem. */
  async #send(content: Content): Promise<Message> {
    const { account, to, timeoutMs } = this.#options;
    // After a file, WhatsApp's next message waits for the file's receipt.
    const waitMs = timeoutMs + ([...this.#sent.values()].at(-1)?.files === undefined ? 0 : RECEIPT_MS);
    // The message expires, so that it does not surprise the person when the account works again.
    const request = { account, to, id: `test-${randomUUID()}`, ttlSeconds: Math.ceil(waitMs / 1000), ...content };
    const accepted = await this.#hub.send(request as SendRequest);
    const message = await this.#whileStatus(accepted, "accepted", waitMs);
    if (message.status !== "accepted") return message;
    const { state, problem } = await this.#account();
    return { ...message, error: { reason: "expired", detail: `The account is ${stateText(state, problem)}` } };
  }

  async #whileStatus(message: Message, status: Message["status"], waitMs: number): Promise<Message> {
    if (message.status !== status) return message;
    const changed = await this.#until(waitMs, async () => {
      const latest = (await this.#hub.get(message.person, message.id)) ?? { ...message, status: "deleted" as const };
      return latest.status === status ? undefined : latest;
    });
    return changed ?? message;
  }

  #replyAfter({ person, position }: Message, waitMs?: number): Promise<Message | undefined> {
    const { account: conversation, timeoutMs } = this.#options;
    return this.#until(waitMs ?? timeoutMs, async () => {
      const { items } = await this.#hub.list(person, { conversation, limit: RECENT_MESSAGES });
      return items.find((each) => each.position > position && each.status === "received" && !("reaction" in each));
    });
  }

  /** Polls until there is a result. Returns undefined if the time has passed. */
  async #until<Result>(waitMs: number, look: () => Promise<Result | undefined>): Promise<Result | undefined> {
    const { signal } = this.#options;
    const endMs = performance.now() + waitMs;
    for (;;) {
      const result = await look();
      if (result !== undefined || performance.now() >= endMs) return result;
      if (!(await pause(POLL_MS, signal))) throw new ConcordError("CONCORD_CANCELLED", "The test was interrupted");
    }
  }

  #account(): Promise<AccountInfo> {
    return this.#hub.getAccount(this.#options.account);
  }
}

const stateText = (state: AccountInfo["state"], problem: string | undefined): string =>
  `${state === "attention" ? "waiting for you" : state}${problem === undefined ? "" : `: ${problem}`}`;

function outcomeText({ status, error }: Message): string {
  if (error === undefined) return `The message was ${status}`;
  if (status === "accepted") return `The message was not sent in time. ${error.detail ?? ""}`;
  return `The message failed as ${error.reason} (${error.detail ?? error.code ?? "no detail"})`;
}
