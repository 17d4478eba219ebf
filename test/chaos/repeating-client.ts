import { ConcordError } from "../../node/contract/errors.ts";
import type { SessionConnection } from "../../node/client/session/connection.ts";
import { openSession } from "../../node/client/session/node-socket.ts";
import { errorOf } from "../../node/client/session/member-connection.ts";
import { WriteSession } from "../../node/client/session/write-session.ts";
import { EtcdClient } from "./etcd-client.ts";

/** Short, so that many attempts are given up while their write is still on its way. */
const ATTEMPT_TIMEOUT_MS = 400;
const CONNECTION = { tls: undefined, connectTimeoutMs: 1_000, silenceMs: 40_000 };

/** Puts one key after the other, each with as many attempts as it takes, at whichever member. */
export interface RepeatingClient {
  /** One attempt at the put that is not over, or at the next one. @returns the revision of the answer. */
  attempt(endpoint: string, key: string, value: string): Promise<string>;
  /** The put is over: the next attempt is at another one. */
  end(): void;
  /** Before it goes to another member. */
  leave(): void;
}

/** Over gRPC: each put has an idempotency key of its own. */
export class KeyedClient implements RepeatingClient {
  #client: EtcdClient | undefined;

  attempt(endpoint: string, key: string, value: string): Promise<string> {
    this.#client ??= new EtcdClient(endpoint);
    return this.#client.put(key, value, ATTEMPT_TIMEOUT_MS, { "idempotency-key": key });
  }

  end(): void {
    // Its key says all.
  }

  leave(): void {
    this.#client?.close();
    this.#client = undefined;
  }
}

/** Over WebSocket: its puts are numbered. */
export class NumberedClient implements RepeatingClient {
  readonly #session = new WriteSession();
  #sequence = this.#session.begin();
  #connection: SessionConnection | undefined;

  async attempt(endpoint: string, key: string, value: string): Promise<string> {
    this.#connection ??= await openSession(endpoint, CONNECTION);
    const content = { key: Buffer.from(key), value: Buffer.from(value) };
    const flags = { lease: 0n, previous: false, ignoreValue: false, ignoreLease: false };
    const sessionWrite = this.#session.attempt(this.#sequence);
    const { outcome } = this.#connection.request({ type: "put", ...content, ...flags }, () => ({
      sessionWrite,
      timeoutMs: ATTEMPT_TIMEOUT_MS,
    }));
    const response = await outcome;
    if (response?.type === "answer") return String(response.revision);
    throw response === undefined ? new Error("The connection was closed") : errorOf(response);
  }

  end(): void {
    this.#session.end(this.#sequence);
    this.#sequence = this.#session.begin();
  }

  leave(): void {
    this.#connection?.close(new ConcordError("CONCORD_STOPPED"));
    this.#connection = undefined;
  }
}
