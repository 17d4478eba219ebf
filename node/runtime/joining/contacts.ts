import type { Card } from "../../codec/card.ts";
import type { MemberId } from "../../raft/types.ts";
import type { Meeting, Transport } from "../../transport/transport.ts";
import type { Environment } from "../environment.ts";

/** A replica that has not been heard from for this long no longer counts, and a promise to it ends. */
export const HEARD_MS = 10_000;
/** A replica that is starting soon listens, so a failed address is first retried sooner. */
const QUICK_RETRY_MS = 250;
const QUICK_RETRIES = 8;

interface Address {
  /** The outcome of the last finished meeting. */
  meeting: Meeting | undefined;
  calledAt: number;
  failures: number;
  isCalling: boolean;
  /** Whether a process has accepted a connection there, and has neither responded nor proved to be gone since. */
  isListening: boolean;
  /** Whether it is called again regardless of its period. */
  isDue: boolean;
}

interface Heard {
  readonly card: Card;
  readonly heardAt: number;
}

export interface ContactEvents {
  ownCard(): Card;
  /** Called when a meeting that this replica started has ended. */
  onMeeting(meeting: Meeting, sent: Card, sentAt: number): void;
}

/** The addresses that a replica calls, and the newest card of each replica that it has met. */
export class Contacts {
  readonly #transport: Pick<Transport, "meet">;
  readonly #environment: Pick<Environment, "now">;
  readonly #events: ContactEvents;
  readonly #addresses = new Map<string, Address>();
  readonly #cards = new Map<MemberId, Heard>();
  /** The cards of processes that may be copies, by run. They must not replace each other or the original's. */
  readonly #unconfirmed = new Map<string, Heard>();

  constructor(transport: Pick<Transport, "meet">, environment: Pick<Environment, "now">, events: ContactEvents) {
    this.#transport = transport;
    this.#environment = environment;
    this.#events = events;
  }

  /** The cards of the replicas that were heard from lately. */
  get heard(): Card[] {
    const since = this.#environment.now() - HEARD_MS;
    const all = [...this.#cards.values(), ...this.#unconfirmed.values()];
    return all.filter(({ heardAt }) => heardAt > since).map(({ card }) => card);
  }

  /** Each address with the outcome of its last meeting, which is undefined until the first has ended. */
  get meetings(): [string, Meeting | undefined][] {
    return [...this.#addresses].map(([url, { meeting }]) => [url, meeting]);
  }

  /**
   * The addresses at which a process accepts connections, but has not responded. One stays listed if later connections
   * time out, as they do once the process's backlog is full.
   */
  get unresponsive(): string[] {
    return [...this.#addresses].flatMap(([url, { isListening, meeting }]) =>
      isListening && (meeting === undefined || meeting.type === "unreachable") ? url : [],
    );
  }

  /** Whether no meeting is due or under way. */
  get isIdle(): boolean {
    return [...this.#addresses.values()].every(({ isDue, isCalling }) => !isDue && !isCalling);
  }

  /** The last card of a replica. That of a member is kept however old it is. */
  cardOf(id: MemberId): Card | undefined {
    return this.#cards.get(id)?.card;
  }

  meetingAt(url: string): Meeting | undefined {
    return this.#addresses.get(url)?.meeting;
  }

  /** Whether the replica responded at one of its own URLs when it was last called. */
  isReached({ id, urls }: Card): boolean {
    return urls.some((url) => {
      const meeting = this.meetingAt(url);
      return meeting?.type === "met" && meeting.card.id === id;
    });
  }

  /**
   * Stores another process's card, unless a newer one has arrived first.
   *
   * @param mayBeCopy - keeps the card apart, so that `cardOf` does not return it
   */
  record(card: Card, mayBeCopy = false): void {
    const isSame = (known: Heard): boolean => known.card.run === card.run;
    const before = this.#unconfirmed.get(card.run) ?? [...this.#cards.values()].find(isSame);
    if (before !== undefined && before.card.sequence > card.sequence) return;
    // Forget the results of earlier calls to these addresses, because they predate this process.
    if (before?.card.id !== card.id && !this.isReached(card)) for (const url of card.urls) this.#addresses.delete(url);
    if (before !== undefined && !this.#unconfirmed.delete(card.run)) this.#cards.delete(before.card.id);
    const heard = { card, heardAt: this.#environment.now() };
    if (mayBeCopy) this.#unconfirmed.set(card.run, heard);
    else this.#cards.set(card.id, heard);
  }

  /** Makes the next `call` include these addresses, or all of them. */
  hurry(urls: Iterable<string> = this.#addresses.keys()): void {
    for (const url of urls) {
      const address = this.#addresses.get(url);
      if (address !== undefined) address.isDue = true;
    }
  }

  /**
   * Starts the meetings that are due, and forgets the other addresses and the old cards.
   *
   * @param periods - the time between meetings for each address, in ms. A new address is called at once.
   */
  call(periods: ReadonlyMap<string, number>, isMember: (id: MemberId) => boolean): void {
    const now = this.#environment.now();
    for (const [id, { heardAt }] of this.#cards) if (heardAt <= now - HEARD_MS && !isMember(id)) this.#cards.delete(id);
    for (const [run, { heardAt }] of this.#unconfirmed) if (heardAt <= now - HEARD_MS) this.#unconfirmed.delete(run);
    for (const url of this.#addresses.keys()) if (!periods.has(url)) this.#addresses.delete(url);
    for (const [url, periodMs] of periods) {
      const address = this.#addresses.getOrInsertComputed(url, newAddress);
      const isQuick = address.failures > 0 && address.failures <= QUICK_RETRIES;
      const waitMs = isQuick ? Math.min(periodMs, QUICK_RETRY_MS) : periodMs;
      if (!address.isCalling && (address.isDue || now >= address.calledAt + waitMs)) this.#meet(url, address, now);
    }
  }

  #meet(url: string, address: Address, now: number): void {
    Object.assign(address, { isCalling: true, isDue: false, calledAt: now });
    const sent = this.#events.ownCard();
    const done = (meeting: Meeting): void => {
      const failures = meeting.type === "unreachable" ? address.failures + 1 : 0;
      const isListening = address.isListening && meeting.type === "unreachable" && meeting.isSilent;
      Object.assign(address, { isCalling: false, meeting, failures, isListening });
      this.#events.onMeeting(meeting, sent, now);
    };
    this.#transport.meet(url, sent, done, () => (address.isListening = true));
  }
}

function newAddress(): Address {
  return { meeting: undefined, calledAt: 0, failures: 0, isCalling: false, isListening: false, isDue: true };
}
