import { Readable } from "node:stream";
import { ConcordError } from "../../../common/errors.ts";
import type { AdminClient } from "../../../node/client/admin-client.ts";
import { ConcordNode } from "../../../node/runtime/node.ts";
import { hashOfStore } from "../../../node/service/maintenance.ts";
import type { SimProcess } from "../../support/simulated/clock.ts";
import type { SimNode } from "../node.ts";
import { COMPRESSION } from "../programs/embedded.ts";
import { attempt } from "./bucket.ts";

const DELAY_MS = 1;
const TIMEOUT_MS = 5_000;
/** A stream is slow and its socket holds little, so that a backlog takes time and a reader can hold it up. */
const BYTES_PER_MS = 200;
const SOCKET_BYTES = 4 << 10;

/** A connection from a process to the admin API of a member. Only HTTP is simulated. */
export class SimAdmin {
  readonly url: string;
  readonly #node: SimNode;
  readonly #client: SimProcess;
  /** Each open stream, with the function that ends it at the member. */
  readonly #streams = new Map<Readable, () => void>();

  constructor(node: SimNode, client: SimProcess) {
    this.url = node.name;
    this.#node = node;
    this.#client = client;
  }

  status(): Promise<unknown> {
    return this.#call((node) => ({ ...node.info(), id: node.info().memberId }));
  }

  hash({ revision = 0 } = {}): ReturnType<AdminClient["hash"]> {
    return this.#call((node) => hashOfStore(node, revision));
  }

  snapshot({ stale = false } = {}): Promise<Readable> {
    return this.#stream((node) => node.snapshot(stale ? "stale" : "current"));
  }

  log(after: number, options = {}): Promise<Readable> {
    return this.#stream((node) => node.log(after, { uncommitted: false, ...options }));
  }

  close(): Promise<void> {
    for (const stream of this.#streams.keys()) stream.destroy(new Error("The connection was closed"));
    return Promise.resolve();
  }

  /** Ends the member's side of each stream, as the kernel does for a process that has died. */
  hangUp(): void {
    for (const end of this.#streams.values()) end();
  }

  #call<T>(handle: (node: ConcordNode) => T | Promise<T>): Promise<T> {
    const { member, process } = this.#node;
    const client = this.#client;
    return new Promise((resolve, reject) => {
      if (member === undefined) {
        client.later(DELAY_MS, () => reject(new ConcordError("CONCORD_UNREACHABLE")));
        return;
      }
      client.later(TIMEOUT_MS, () => reject(new ConcordError("CONCORD_TIMEOUT")));
      process.later(DELAY_MS, () => {
        attempt(() => handle(new ConcordNode(member, COMPRESSION))).then(
          (value) => client.later(DELAY_MS, () => resolve(value)),
          (error: unknown) =>
            client.later(DELAY_MS, () => reject(error instanceof Error ? error : new Error(String(error)))),
        );
      });
    });
  }

  /** If the member dies, the stream falls silent, as it does when a machine loses power. */
  async #stream(open: (node: ConcordNode) => AsyncIterable<Uint8Array>): Promise<Readable> {
    const [client, { process }] = [this.#client, this.#node];
    const { chunks, first } = await this.#call(async (node) => {
      const iterator = open(node)[Symbol.asyncIterator]();
      return { chunks: iterator, first: await iterator.next() };
    });
    const deliver = ({ done, value }: IteratorResult<Uint8Array, undefined>): void =>
      client.later(DELAY_MS + (value?.length ?? 0) / BYTES_PER_MS, () => stream.push(done === true ? null : value));
    const pull = (): void =>
      void chunks
        .next()
        .then(deliver, (error: unknown) => client.later(DELAY_MS, () => stream.destroy(error as Error)));
    const end = (): void => process.later(DELAY_MS, () => void chunks.return?.());
    const stream: Readable = new Readable({
      highWaterMark: SOCKET_BYTES,
      read: () => process.later(0, pull),
      destroy: (error, done) => {
        this.#streams.delete(stream);
        end();
        done(error);
      },
    });
    this.#streams.set(
      stream.on("error", () => undefined),
      end,
    );
    stream.push(first.value);
    return stream;
  }
}
