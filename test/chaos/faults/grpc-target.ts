import type { ServiceError } from "@grpc/grpc-js";
import type { Change, KeyOperation, Row, Success, Transaction } from "../../../node/verify/calls.ts";
import type { HeldLock, Target } from "../../../node/verify/target.ts";
import { type EtcdClient, prefixEnd } from "../etcd-client.ts";

const LEASE_SECONDS = 5;

interface Stored {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly mod_revision: string;
  readonly create_revision: string;
}

/** The fields of all responses that this client reads. */
interface Response {
  readonly header: { readonly revision: string };
  readonly kvs: readonly Stored[];
  readonly prev_kvs: readonly Stored[];
  readonly succeeded: boolean;
  readonly responses: readonly { readonly response_range?: Response }[];
  readonly ID: string;
  readonly key: Buffer;
}

interface WatchResponse {
  readonly canceled: boolean;
  readonly events: readonly { readonly type: "PUT" | "DELETE"; readonly kv: Stored }[];
}

export interface GrpcOptions {
  readonly folder: string;
  readonly timeoutMs: number;
  /** Returns whether an error guarantees that a write has no effect. */
  readonly hasFailed: (error: ServiceError) => boolean;
  /** Requests reads that may be stale, which the checkers must then report. */
  readonly serializable: boolean;
}

/** Runs the workload of `concord verify` through etcd's API, without retries. Its keys are those of `ConcordTarget`. */
export class GrpcTarget implements Target {
  readonly endpoint: string;
  readonly #client: EtcdClient;
  readonly #options: GrpcOptions;
  readonly #keys: string;

  constructor(url: string, client: EtcdClient, options: GrpcOptions) {
    this.endpoint = url.replace("http", "grpc");
    this.#client = client;
    this.#options = options;
    this.#keys = `${options.folder}keys/`;
  }

  async execute(operation: KeyOperation): Promise<Success> {
    if ("puts" in operation) return this.#transact(operation);
    const key = this.#key(operation.key);
    if (operation.type === "put")
      return success(await this.#call("KV", "Put", { key, value: Buffer.from(operation.value) }));
    if (operation.type === "get") {
      const response = await this.#call("KV", "Range", { key, serializable: this.#options.serializable });
      const { value, modRevision } = rowOf(operation.key, response.kvs[0]);
      return { ...success(response), value, modRevision };
    }
    const response = await this.#call("KV", "DeleteRange", { key, prev_kv: true });
    const { value, modRevision = 0 } = rowOf(operation.key, response.prev_kvs[0]);
    return { ...success(response), value, modRevision };
  }

  async #transact({ condition, reads, puts }: Transaction): Promise<Success> {
    const compare = (condition === undefined ? [] : [condition]).map(({ key, value }) => ({
      key: this.#key(key),
      result: "EQUAL",
      ...(value === undefined ? { target: "VERSION", version: "0" } : { target: "VALUE", value: Buffer.from(value) }),
    }));
    const gets = reads.map((key) => ({ request_range: { key: this.#key(key) } }));
    const writes = puts.map(({ key, value }) => ({ request_put: { key: this.#key(key), value: Buffer.from(value) } }));
    const response = await this.#call("KV", "Txn", { compare, success: [...gets, ...writes], failure: gets });
    const rows = reads.map((key, at) => rowOf(key, response.responses[at]?.response_range?.kvs[0]));
    return { ...success(response), succeeded: response.succeeded, rows };
  }

  async lock(name: string): Promise<HeldLock> {
    const { ID } = await this.#call("Lease", "LeaseGrant", { TTL: String(LEASE_SECONDS) });
    const release = async (): Promise<unknown> => this.#call("Lease", "LeaseRevoke", { ID });
    try {
      const request = { name: Buffer.from(`${this.#options.folder}locks/${name}`), lease: ID };
      const { key } = await this.#call("Lock", "Lock", request);
      const [held] = (await this.#call("KV", "Range", { key })).kvs;
      if (held === undefined) throw new Error("The lock's lease has expired");
      return { fencingToken: Number(held.create_revision), release };
    } catch (error) {
      await release().catch(() => undefined);
      throw error;
    }
  }

  /** No run compacts the history, so this never resolves with a revision. */
  async watch(from: number, signal: AbortSignal, deliver: (changes: readonly Change[]) => void): Promise<undefined> {
    const stream = this.#client.stream<object, WatchResponse>("Watch", "Watch");
    const cancel = (): void => stream.cancel();
    signal.addEventListener("abort", cancel);
    stream.on("error", () => undefined);
    const range = { key: this.#key(""), range_end: prefixEnd(this.#keys) };
    stream.write({ create_request: { ...range, start_revision: String(from) } });
    try {
      for await (const { canceled, events } of stream as AsyncIterable<WatchResponse>) {
        if (canceled) return;
        deliver(
          events.map(({ type, kv }) => ({
            key: kv.key.toString().slice(this.#keys.length),
            value: type === "DELETE" ? undefined : kv.value.toString(),
            revision: Number(kv.mod_revision),
          })),
        );
      }
    } finally {
      signal.removeEventListener("abort", cancel);
      cancel();
    }
  }

  #key(key: string): Buffer {
    return Buffer.from(this.#keys + key);
  }

  async #call(service: "KV" | "Lease" | "Lock", method: string, request: object): Promise<Response> {
    return this.#client.unary<Response>(service, method, request, this.#options.timeoutMs).catch((error: unknown) => {
      const { details } = error as ServiceError;
      const outcome = this.#options.hasFailed(error as ServiceError) ? "failed" : "unknown";
      throw Object.assign(error as Error, { outcome, code: details.replace(/ after .*|\. Last error.*/, "") });
    });
  }
}

const success = ({ header }: Response): Success => ({ type: "ok", revision: Number(header.revision) });

const rowOf = (key: string, stored: Stored | undefined): Row => ({
  key,
  value: stored?.value.toString(),
  modRevision: stored && Number(stored.mod_revision),
});
