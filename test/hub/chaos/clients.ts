import { setMaxListeners } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { EventSourceParserStream } from "eventsource-parser/stream";
import type { Message, MessageEvent, MessagePage } from "../../../hub/history/model/schema.ts";
import { pause } from "../../../common/timers.ts";
import type { Prng } from "../../support/prng.ts";
import type { HubProcess } from "./deployment/hub-process.ts";
import type { Findings } from "./findings.ts";

/** Longer than a call that hangs, followed by several pauses between retries. */
export const STALL_MS = 100_000;
/** A request that takes this long is also sent to the next hub. */
const NEXT_HUB_MS = 1000;
const RETRY_MS = 250;
const RETRY_MAX_MS = 2000;

export interface Request {
  readonly path: string;
  readonly headers?: Record<string, string>;
  /** The default is POST with a body, and GET without one. */
  readonly method?: string;
  readonly body?: Buffer | string;
  /** Runs before each attempt. Its result gets the response if that attempt succeeds, however late. */
  readonly attempt?: () => (text: string) => void;
}

/** Calls hubs at random, including those that have failed, as clients behind a careless load balancer would. */
export class Clients implements Disposable {
  readonly #hubs: readonly HubProcess[];
  readonly #random: Prng;
  readonly #findings: Findings;
  readonly #closed = new AbortController();
  /** While this is set, no request is given up. */
  isPatient = false;

  constructor(hubs: readonly HubProcess[], random: Prng, findings: Findings) {
    [this.#hubs, this.#random, this.#findings] = [hubs, random, findings];
    setMaxListeners(0, this.#closed.signal);
  }

  /** Repeats a request until a hub confirms it. It starts at `copies` hubs at once. */
  async confirm(request: Request, copies = 1): Promise<void> {
    let [isDone, sinceMs] = [false, performance.now()];
    const repeatAt = async (hub: HubProcess, waitMs: number): Promise<void> => {
      await delay(waitMs);
      for (let pauseMs = RETRY_MS; !isDone && !this.#closed.signal.aborted; pauseMs *= 2) {
        if (hub.isListening && (await this.#attempt(hub, request))) return;
        await delay(Math.min(pauseMs, RETRY_MAX_MS));
      }
    };
    const giveUp = async (): Promise<void> => {
      while (!isDone) {
        if (this.isPatient) sinceMs = performance.now();
        if (performance.now() - sinceMs > STALL_MS) throw new Error(`${request.path} was never confirmed`);
        await delay(1000, undefined, { ref: false });
      }
    };
    let turn = 1 - copies;
    const attempts = this.#random
      .shuffle([...this.#hubs])
      .map((hub) => repeatAt(hub, NEXT_HUB_MS * Math.max(0, hub.isRunning ? turn++ : turn)));
    await Promise.race([...attempts, giveUp()]).finally(() => (isDone = true));
  }

  /** Like `confirm`, but with one attempt at a time, so that none arrives after an erasure that follows it. */
  async confirmInTurn(request: Request): Promise<void> {
    for (;;) {
      const hub = this.#random.pick(this.#hubs);
      if (hub.isListening && (await this.#attempt(hub, request))) return;
      if (!(await pause(RETRY_MS, this.#closed.signal))) return;
    }
  }

  async get<Result>(path: string): Promise<Result> {
    let text = "";
    await this.confirm({ path, attempt: () => (response) => (text = response) });
    return JSON.parse(text) as Result;
  }

  /** Returns a person's messages, newest first, and the number of their last change. */
  async history(person: string): Promise<{ changed: number; messages: Message[] }> {
    const messages: Message[] = [];
    for (let query = ""; ;) {
      const { items, changed, cursor } = await this.get<MessagePage>(`people/${person}/messages?limit=1000${query}`);
      messages.push(...items);
      if (cursor === undefined) return { changed, messages };
      query = `&cursor=${cursor}`;
    }
  }

  /** Returns the number of tasks in the queues of these accounts and endpoints. */
  async waiting(...paths: string[]): Promise<number> {
    const queues = await Promise.all(paths.map((path) => this.get<{ waiting: number }>(path)));
    return queues.reduce((sum, { waiting }) => sum + waiting, 0);
  }

  /** Adds a person's events to the list until the clients close. A restless follower also changes hubs by itself. */
  async follow(person: string, events: MessageEvent[], isRestless: boolean): Promise<void> {
    const closed = this.#closed.signal;
    while (await pause(RETRY_MS, closed)) {
      const { url, authorization, isListening } = this.#random.pick(this.#hubs);
      if (!isListening) continue;
      const left = isRestless ? [AbortSignal.timeout(this.#random.between(200, 5000))] : [];
      try {
        const { ok, body } = await fetch(`${url}/v1/people/${person}/events`, {
          headers: { authorization, "last-event-id": String(events.at(-1)?.data.changed ?? 0) },
          signal: AbortSignal.any([closed, ...left]),
        });
        if (ok) this.#findings.count("client connections of followers");
        const stream = body!.pipeThrough(new TextDecoderStream()).pipeThrough(new EventSourceParserStream());
        for await (const { event, data } of stream)
          if (event !== "problem" && data !== "") events.push(JSON.parse(data) as MessageEvent);
      } catch {
        // The connection has failed, so the follower resumes at another hub.
      }
    }
  }

  [Symbol.dispose](): void {
    this.#closed.abort();
  }

  async #attempt(
    { url, authorization }: HubProcess,
    { method, path, headers, body, attempt }: Request,
  ): Promise<boolean> {
    const onSuccess = attempt?.();
    const reply = await fetch(`${url}/v1/${path}`, {
      method: method ?? (body === undefined ? "GET" : "POST"),
      ...(body !== undefined && { body }),
      headers: { "content-type": "application/json", ...(!path.startsWith("hooks/") && { authorization }), ...headers },
    })
      .then(async (response) => ({ ok: response.ok, status: response.status, text: await response.text() }))
      .catch(() => undefined);
    if (reply === undefined) this.#findings.count("client retries after no response");
    else if (reply.ok) onSuccess?.(reply.text);
    else {
      const { code, retryable, outcome } = JSON.parse(reply.text) as Record<string, unknown>;
      this.#findings.count(`client retries after ${reply.status} ${String(code)}`);
      // The caller has an idempotency key, so it may also repeat a write whose outcome is unknown.
      const mayRetry = reply.status > 500 && (retryable === true || outcome === "unknown");
      if (!mayRetry) this.#findings.violations.push(`${path} got an error that allows no retry: ${reply.text}`);
      if (reply.status < 500) throw new Error(`${path} was rejected`);
    }
    return reply?.ok === true;
  }
}
