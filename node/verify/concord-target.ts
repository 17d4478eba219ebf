import { ConcordError } from "../../common/errors.ts";
import type { Client } from "../client/connect.ts";
import { op, when } from "../client/store/operations.ts";
import { valueText } from "../client/store/row.ts";
import type { KeyValue, OperationReply } from "../contract/operations.ts";
import type { Change, KeyOperation, Row, Success, Transaction } from "./calls.ts";
import type { HeldLock, Target } from "./target.ts";
import { FIRST_KEY } from "./workload.ts";

const LEASE_SECONDS = 5;
const LOCK_WAIT_MS = 1_000;

/** A target that uses the client library, with its retries, as an application does. */
export class ConcordTarget implements Target {
  readonly endpoint: string;
  readonly #folder: string;
  readonly #keys: string;
  readonly #connect: () => Promise<Client>;
  #client: Promise<Client> | undefined;

  /** @param connect - connects to this endpoint and no other */
  constructor(endpoint: string, folder: string, connect: () => Promise<Client>) {
    this.endpoint = endpoint;
    this.#folder = folder;
    this.#keys = `${folder}keys/`;
    this.#connect = connect;
  }

  /** Once it has connected, the client reconnects by itself. */
  client(): Promise<Client> {
    return (this.#client ??= this.#connect().catch((error: unknown) => {
      this.#client = undefined;
      throw error;
    }));
  }

  async execute(operation: KeyOperation): Promise<Success> {
    const client = await this.client();
    if ("puts" in operation) return this.#transact(client, operation);
    const key = this.#keys + operation.key;
    if (operation.type === "put") return { type: "ok", revision: (await client.put(key, operation.value)).revision };
    if (operation.type === "get") {
      const { revision, rows } = await client.page({ key });
      return { type: "ok", revision, value: rows[0]?.text(), modRevision: rows[0]?.modRevision };
    }
    const { revision, replies } = await client.txn({ then: [op.delete(key, { previous: true })] });
    const [reply] = replies;
    if (reply?.type !== "delete") throw new TypeError("The response has no result for the delete");
    const { value, modRevision } = rowOf(key, reply.previous[0]);
    return { type: "ok", revision, value, modRevision: reply.deleted === 0 ? 0 : modRevision };
  }

  async #transact(client: Client, { condition, reads, puts }: Transaction): Promise<Success> {
    const keys = this.#keys;
    const compares = (condition === undefined ? [] : [condition]).map(({ key, value }) =>
      value === undefined ? when.missing(keys + key) : when.value(keys + key, value),
    );
    // Before 0.3, the response to a retried write has no rows if its revision has been compacted. A key that always
    // exists tells that case from absent keys.
    const gets = [...reads, FIRST_KEY].map((key) => op.get({ key: keys + key }));
    const then = [...gets, ...puts.map(({ key, value }) => op.put(keys + key, value))];
    const { revision, succeeded, replies } = await client.txn({ if: compares, then, else: gets });
    const isCompacted = puts.length > 0 && replies.every((reply) => firstRow(reply) === undefined);
    const rows = isCompacted ? undefined : reads.map((key, at) => rowOf(key, firstRow(replies[at])));
    return { type: "ok", revision, succeeded, rows };
  }

  async lock(name: string): Promise<HeldLock> {
    const client = await this.client();
    const lease = await client.lease(LEASE_SECONDS);
    try {
      const { fencingToken } = await client.lock(`${this.#folder}locks/${name}`, { lease, waitMs: LOCK_WAIT_MS });
      return { fencingToken, release: () => lease.revoke() };
    } catch (error) {
      // If this fails too, the lease expires.
      await lease.revoke().catch(() => undefined);
      throw error;
    }
  }

  async watch(
    fromRevision: number,
    signal: AbortSignal,
    deliver: (changes: readonly Change[]) => void,
  ): Promise<number | undefined> {
    const watching = (await this.client()).watch({ prefix: this.#keys }, { fromRevision, signal });
    watching.started.catch(() => undefined);
    const changes: Change[] = [];
    try {
      for await (const { key, value, revision, last } of watching) {
        changes.push({ key: key.replace(this.#keys, ""), value: value?.text(), revision });
        if (last) deliver(changes.splice(0));
      }
      return undefined;
    } catch (error) {
      if (!ConcordError.is(error) || error.code !== "CONCORD_COMPACTED") throw error;
      return Number(error.details["compactRevision"] ?? 0);
    }
  }

  async close(): Promise<void> {
    await (await this.#client?.catch(() => undefined))?.close();
  }
}

const firstRow = (reply: OperationReply | undefined): KeyValue | undefined =>
  reply?.type === "range" ? reply.rows[0] : undefined;

const rowOf = (key: string, row: KeyValue | undefined): Row => ({
  key,
  value: row && valueText(row.value),
  modRevision: row?.modRevision,
});
