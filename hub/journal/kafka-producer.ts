import { setImmediate as nextIteration, setTimeout as sleep } from "node:timers/promises";
import { type Broker, ProtocolError } from "@platformatic/kafka";
import type { produceV9 } from "@platformatic/kafka/apis";
import { ignore } from "../../common/concurrency.ts";
import { ConcordError } from "../../common/errors.ts";
import { BROKER_MS, type KafkaClient, kafkaCodeOf, type Leader, OPERATION_MS, responseOf } from "./kafka-client.ts";
import { batchOf, type Numbering, type PartitionBatch } from "./kafka-records.ts";

const REQUEST_BYTES = 4 * 2 ** 20;
/** A broker returns these before it writes. After any other error, even `NOT_LEADER_OR_FOLLOWER`, a copy may exist. */
const NOT_WRITTEN = new Set(["NOT_ENOUGH_REPLICAS", "MESSAGE_TOO_LARGE", "TOPIC_AUTHORIZATION_FAILED"]);
const UNNUMBERED: Numbering = { producerId: -1n, epoch: -1, sequence: -1 };
const EPOCH_MAX = 2 ** 15 - 1;

interface PartitionState {
  /** The numbering of the next record. */
  next: Numbering;
  last: Promise<unknown>;
}

interface Write extends PartitionBatch {
  /** The number of attempts that may have reached the log. */
  copies: number;
  /** The caller has its result, so the record must not be sent any more. */
  isOver: boolean;
}

interface Attempt {
  readonly write: Write;
  readonly resolve: (offset: number) => void;
  readonly reject: (error: unknown) => void;
}

export interface Written {
  readonly offset: number;
  /** False if the outcome of an earlier attempt is unknown. */
  readonly isOnlyCopy: boolean;
}

/**
 * An idempotent producer. Each broker has one request in flight, and records that arrive meanwhile share the next.
 *
 * No write depends on a new producer id. A broker gets ids from the controller, and waits 30 seconds for one that has
 * fallen silent, even after it has been replaced (ADR 16).
 */
export class KafkaProducer {
  readonly #client: KafkaClient;
  readonly #partitions = new Map<number, PartitionState>();
  /** Attempts that wait for a request, by the id of their broker. */
  readonly #queues = new Map<number, Attempt[]>();
  #producerId: bigint | undefined;
  #identifying: Promise<unknown> | undefined;

  constructor(client: KafkaClient) {
    this.#client = client;
  }

  /**
   * Writes a record after the earlier ones of its partition. It fails with `CONCORD_OUTCOME_UNKNOWN` if the record may
   * be in the log, now or later.
   *
   * @param at - the value of the record's header
   */
  write(partition: number, value: Uint8Array, at: string): Promise<Written> {
    const deadline = performance.now() + OPERATION_MS;
    const state = this.#partitions.getOrInsertComputed(partition, () => ({
      next: UNNUMBERED,
      last: Promise.resolve(),
    }));
    const written = state.last.then(async () => {
      if (this.#producerId === undefined) await (this.#identifying ??= this.#identify());
      const batch = batchOf(value, at, this.#numberingOf(state), Date.now());
      return this.#write({ partition, batch, copies: 0, isOver: false }, state, deadline);
    });
    state.last = written.catch(ignore);
    return written;
  }

  async #write(write: Write, state: PartitionState, deadline: number): Promise<Written> {
    const { producerId, epoch, sequence } = state.next;
    try {
      const action = `write to partition ${write.partition} of`;
      const offset = await this.#client.retry(action, () => this.#enqueue(write), deadline);
      state.next = { producerId, epoch, sequence: (sequence + 1) % 2 ** 31 };
      return { offset, isOnlyCopy: write.copies === 1 };
    } catch (cause) {
      write.isOver = true;
      if (write.copies === 0) throw cause;
      // The sequence number may be taken, so another record with it could pass as a repetition. A new epoch starts at 0.
      state.next = { producerId, epoch: epoch + 1, sequence: 0 };
      if (epoch === EPOCH_MAX && producerId === this.#producerId) this.#producerId = undefined;
      throw new ConcordError("CONCORD_OUTCOME_UNKNOWN", (cause as Error).message, { cause });
    }
  }

  /**
   * Returns the numbering of the next record. Without a producer id, Kafka stores a retried record twice. Readers skip
   * the second copy, and the outcome of the write is unknown.
   */
  #numberingOf(state: PartitionState): Numbering {
    const producerId = this.#producerId;
    if (producerId === undefined) state.next = UNNUMBERED;
    else if (producerId !== state.next.producerId) state.next = { producerId, epoch: 0, sequence: 0 };
    return state.next;
  }

  /** Asks all brokers for an id. If none has one in time, this resolves and the requests continue. */
  #identify(): Promise<unknown> {
    const ask = async (broker: Broker): Promise<void> => {
      if (this.#producerId !== undefined) return;
      const { producerId } = await (await this.#client.connect(broker)).InitProducerId(null, BROKER_MS, -1n, -1);
      this.#producerId ??= producerId;
    };
    const requests = this.#client.brokers.map((broker) => this.#client.retry("get an id for", () => ask(broker)));
    const asked = Promise.any(requests)
      .catch(ignore)
      .then(() => (this.#identifying = undefined));
    return Promise.race([asked, sleep(BROKER_MS, undefined, { ref: false })]);
  }

  #enqueue(write: Write): Promise<number> {
    const leader = this.#client.leaderOf(write.partition);
    return new Promise((resolve, reject) => {
      const queue = this.#queues.get(leader.nodeId);
      if (queue === undefined) void this.#drain(leader, [{ write, resolve, reject }]);
      else queue.push({ write, resolve, reject });
    });
  }

  async #drain(leader: Leader, queue: Attempt[]): Promise<void> {
    this.#queues.set(leader.nodeId, queue);
    let attempts: Attempt[] = [];
    try {
      while (queue.length > 0) {
        await nextIteration();
        const connection = await this.#client.connect(leader, "write");
        attempts = takeRequest(queue);
        if (attempts.length === 0) continue;
        const writes = attempts.map(({ write }) => write);
        for (const write of writes) write.copies += 1;
        settle(attempts, await responseOf(connection.Produce(this.#client.topic, writes, BROKER_MS)));
      }
    } catch (error) {
      // The waiting attempts fail too, so that they look for a new leader.
      for (const { reject } of [...attempts, ...queue]) reject(error);
    }
    this.#queues.delete(leader.nodeId);
  }
}

/** Removes the attempts for one request from a queue, and drops those that no caller waits for. */
function takeRequest(queue: Attempt[]): Attempt[] {
  const taken: Attempt[] = [];
  let bytes = 0;
  for (const attempt of queue.splice(0)) {
    if (attempt.write.isOver) continue;
    (bytes < REQUEST_BYTES ? taken : queue).push(attempt);
    bytes += attempt.write.batch.length;
  }
  return taken;
}

function settle(attempts: readonly Attempt[], { responses }: produceV9.ProduceResponse): void {
  const results = new Map(responses[0]?.partitionResponses.map((result) => [result.index, result]));
  for (const { write, resolve, reject } of attempts) {
    const result = results.get(write.partition);
    if (result?.errorCode === 0) resolve(Number(result.baseOffset));
    else {
      const error = new ProtocolError(result?.errorCode ?? "UNKNOWN_SERVER_ERROR", result?.errorMessage);
      if (NOT_WRITTEN.has(kafkaCodeOf(error) ?? "")) write.copies -= 1;
      reject(error);
    }
  }
}
