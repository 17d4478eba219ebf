/** The total limit on unread output, divided among the connections that have at least `OWN_BYTES` of it. */
const SHARED_BYTES = 64 << 20;
/** A connection may always have this much unread output. */
const OWN_BYTES = 64 << 10;
const PING_BYTES = 8;

/** Limits the unread output of all watchers of one API together. */
export class UnreadBudget {
  /** The number of connections with at least `OWN_BYTES` of unread output. */
  users = 0;

  get shareBytes(): number {
    return Math.max(OWN_BYTES, SHARED_BYTES / Math.max(1, this.users));
  }
}

/**
 * Counts the bytes that a watcher has not confirmed yet. The kernel accepts megabytes for each connection, so thousands
 * of lagging watchers would exhaust its TCP memory, which all connections of the machine share. A client responds to a
 * ping when it has read everything before it, so the response serves as the confirmation (adr/0020).
 */
export class UnreadOutput {
  readonly #budget: UnreadBudget;
  readonly #sendPing: (payload: Buffer) => void;
  /** These three are positions in the output. */
  #sent = 0;
  #pinged = 0;
  #confirmed = 0;

  /** @param sendPing - sends a ping after everything that was counted */
  constructor(budget: UnreadBudget, sendPing: (payload: Buffer) => void) {
    this.#budget = budget;
    this.#sendPing = sendPing;
  }

  /** Whether a ping may be waiting behind data, in which case silence does not show that the client is gone. */
  get isBehind(): boolean {
    return this.#confirmed < this.#sent;
  }

  /** Returns whether more may be sent. If not, a ping is on its way, and the caller asks again after `confirm`. */
  hasSpace(): boolean {
    if (this.#sent - this.#confirmed < this.#budget.shareBytes) return true;
    if (this.#pinged <= this.#confirmed) this.ping();
    return false;
  }

  add(bytes: number): void {
    this.#move(this.#sent + bytes, this.#confirmed);
  }

  /** Sends a ping whose payload is the position that it follows. */
  ping(): void {
    const payload = Buffer.allocUnsafe(PING_BYTES);
    payload.writeDoubleBE(this.#sent);
    this.#pinged = this.#sent;
    this.#sendPing(payload);
  }

  /** Handles the response to a ping. Ignores the unsolicited pongs that a WebSocket client may send. */
  confirm(payload: Buffer): void {
    const position = payload.length === PING_BYTES ? payload.readDoubleBE() : 0;
    if (position > this.#confirmed && position <= this.#pinged) this.#move(this.#sent, position);
  }

  /** Releases the connection's share of the budget. No output may be added afterwards. */
  close(): void {
    this.#move(this.#sent, this.#sent);
  }

  #move(sent: number, confirmed: number): void {
    this.#budget.users += Number(sent - confirmed >= OWN_BYTES) - Number(this.#sent - this.#confirmed >= OWN_BYTES);
    this.#sent = sent;
    this.#confirmed = confirmed;
  }
}
