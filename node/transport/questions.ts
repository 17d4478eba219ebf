import type { PeerQuestion, PeerReply, Peers } from "../contract/peer-question.ts";
import { InvariantError } from "../../common/assert.ts";
import type { MemberId } from "../raft/types.ts";

/** Size limit of a question or reply. They share a connection with heartbeats, which must not be delayed long. */
export const ASIDE_BYTES_MAX = 512 << 10;

export type AsideOutcome = "sent" | "dropped";

/** A question has a `kind`. A reply has the `id` of its question, and a `body` or the reason why it has none. */
interface Aside {
  readonly id: number;
  readonly kind?: unknown;
  readonly body?: unknown;
  readonly failure?: unknown;
}

/** Questions and replies as JSON, in frames that the replica never sees: adr/0029. */
export class PeerQuestions implements Peers {
  readonly #send: (to: MemberId, payload: Uint8Array) => AsideOutcome;
  readonly #answerers = new Map<string, (body: unknown) => Omit<Aside, "id">>();
  /** Pending questions, keyed by member and ID so that no member can reply for another. */
  readonly #open = new Map<string, (reply: Aside) => void>();
  /** Starts at the current time, so that a reply meant for a previous process matches no question. */
  #lastId = Date.now();
  #prepare: (() => Promise<void>) | undefined;
  #preparing: Promise<void> | undefined;

  constructor(send: (to: MemberId, payload: Uint8Array) => AsideOutcome) {
    this.#send = send;
  }

  request<Q, R>(to: MemberId, question: PeerQuestion<Q, R>, body: Q, timeoutMs: number): Promise<PeerReply<R>> {
    const id = (this.#lastId += 1);
    const outcome = this.#write(to, { id, kind: question.kind, body });
    if (outcome !== "sent") return Promise.resolve({ type: "silent" });
    return new Promise((resolve) => {
      const settle = (reply: PeerReply<R>): void => {
        clearTimeout(timer);
        this.#open.delete(`${to} ${id}`);
        resolve(reply);
      };
      const timer = setTimeout(() => settle({ type: "silent" }), timeoutMs).unref();
      this.#open.set(`${to} ${id}`, ({ body: reply, failure }) => {
        if (failure === undefined && question.isReply(reply)) settle({ type: "replied", body: reply });
        else settle({ type: failure === "unsupported" ? failure : "silent" });
      });
    });
  }

  handle<Q, R>(question: PeerQuestion<Q, R>, reply: (body: Q) => R | Promise<R>): void {
    if (this.#answerers.has(question.kind)) throw new InvariantError(`"${question.kind}" already has a handler`);
    this.#answerers.set(question.kind, (body) =>
      question.isQuestion(body) ? { body: reply(body) } : { failure: "unsupported" },
    );
  }

  handleOnDemand(prepare: () => Promise<void>): void {
    this.#prepare = prepare;
  }

  /** Drops unreadable payloads, but keeps the connection because Raft needs it. */
  receive(from: MemberId, payload: Uint8Array): void {
    const aside = readAside(payload);
    if (aside === undefined) return;
    const { id, kind, body } = aside;
    if (typeof kind !== "string") {
      this.#open.get(`${from} ${id}`)?.(aside);
      return;
    }
    if (this.#prepare === undefined || this.#answerers.has(kind)) this.#answer(from, id, kind, body);
    else void (this.#preparing ??= this.#prepare()).then(() => this.#answer(from, id, kind, body));
  }

  #answer(from: MemberId, id: number, kind: string, body: unknown): void {
    const reply = this.#answerers.get(kind)?.(body) ?? { failure: "unsupported" };
    if (reply.body instanceof Promise) void reply.body.then((later: unknown) => this.#reply(from, { id, body: later }));
    else this.#reply(from, { id, ...reply });
  }

  #reply(to: MemberId, reply: Aside): void {
    if (this.#write(to, reply) === "tooLarge") this.#write(to, { id: reply.id, failure: "tooLarge" });
  }

  #write(to: MemberId, aside: Aside): AsideOutcome | "tooLarge" {
    const payload = Buffer.from(JSON.stringify(aside));
    return payload.length > ASIDE_BYTES_MAX ? "tooLarge" : this.#send(to, payload);
  }
}

function readAside(payload: Uint8Array): Aside | undefined {
  if (payload.length > ASIDE_BYTES_MAX) return undefined;
  try {
    const aside = JSON.parse(new TextDecoder().decode(payload)) as Partial<Aside> | null;
    return typeof aside?.id === "number" ? { ...aside, id: aside.id } : undefined;
  } catch {
    return undefined;
  }
}
