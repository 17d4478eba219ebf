import { setImmediate as nextIteration } from "node:timers/promises";
import { type MessageRecord, NumericMap, type produceV9, ProtocolError } from "@platformatic/kafka";
import { ConcordError } from "../../common/errors.ts";
import { BROKER_MS, type KafkaClient, kafkaCodeOf, type Leader, OPERATION_MS, responseOf } from "./kafka-client.ts";

const ALL_IN_SYNC_REPLICAS = -1;
const REQUEST_BYTES = 4 * 2 ** 20;
/** A broker returns these before it writes. After any other error, even `NOT_LEADER_OR_FOLLOWER`, a copy may exist. */
const NOT_WRITTEN = new Set(["NOT_ENOUGH_REPLICAS", "MESSAGE_TOO_LARGE", "TOPIC_AUTHORIZATION_FAILED"]);

type KafkaRecord = MessageRecord & { readonly partition: number; readonly value: Buffer };

/** Kafka recognizes a repeated record by its producer id and sequence number, and returns the first copy's offset. */
interface Numbering {
  producerId: bigint;
  /** It is undefined after a failure: the number may be taken, so another record with it could pass as a repetition. */
  sequence: number | undefined;
}

interface Write {
  readonly record: KafkaRecord;
  readonly producerId: bigint;
  readonly sequence: number;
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

/** An idempotent producer. Each broker has one request in flight, and records that arrive meanwhile share the next. */
export class KafkaProducer {
  readonly #client: KafkaClient;
  readonly #partitions = new Map<number, Numbering & { last: Promise<unknown> }>();
  /** Attempts that wait for a request, by the id of their broker. */
  readonly #queues = new Map<number, Attempt[]>();
  #producerId = -1n;

  constructor(client: KafkaClient) {
    this.#client = client;
  }

  /**
   * Writes a record after the earlier ones of its partition. It fails with `CONCORD_OUTCOME_UNKNOWN` if the record may
   * be in the log, now or later.
   */
  write(record: KafkaRecord): Promise<Written> {
    const deadline = performance.now() + OPERATION_MS;
    let state = this.#partitions.get(record.partition);
    state ??= { producerId: -1n, sequence: undefined, last: Promise.resolve() };
    this.#partitions.set(record.partition, state);
    const written = state.last.then(() => this.#write(record, state, deadline));
    state.last = written.catch(() => undefined);
    return written;
  }

  async #write(record: KafkaRecord, numbering: Numbering, deadline: number): Promise<Written> {
    const { partition } = record;
    const action = `write to partition ${partition} of`;
    if (numbering.sequence === undefined && numbering.producerId === this.#producerId)
      await this.#client.retry(action, () => this.#replaceProducerId(numbering.producerId, partition), deadline);
    // All partitions move to the newest id, because a request has only one.
    const sequence = numbering.producerId === this.#producerId ? (numbering.sequence ?? 0) : 0;
    const write: Write = { record, producerId: this.#producerId, sequence, copies: 0, isOver: false };
    numbering.producerId = write.producerId;
    numbering.sequence = undefined;
    try {
      const offset = await this.#client.retry(action, () => this.#enqueue(write), deadline);
      numbering.sequence = (sequence + 1) % 2 ** 31;
      return { offset, isOnlyCopy: write.copies === 1 };
    } catch (cause) {
      write.isOver = true;
      if (write.copies === 0) throw cause;
      throw new ConcordError("CONCORD_OUTCOME_UNKNOWN", (cause as Error).message, { cause });
    }
  }

  async #replaceProducerId(used: bigint, partition: number): Promise<void> {
    const connection = await this.#client.connect(this.#client.leaderOf(partition));
    if (this.#producerId !== used) return;
    const { producerId } = await connection.InitProducerId(null, BROKER_MS, -1n, -1);
    if (this.#producerId === used) this.#producerId = producerId;
  }

  #enqueue(write: Write): Promise<number> {
    const leader = this.#client.leaderOf(write.record.partition);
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
        const producerId = attempts[0]?.write.producerId;
        if (producerId === undefined) continue;
        const sequences = new NumericMap();
        const records = attempts.map(({ write }) => {
          write.copies += 1;
          sequences.set(`${write.record.topic}:${write.record.partition}`, write.sequence);
          return write.record;
        });
        const options = { producerId, sequences };
        const request = connection.Produce(ALL_IN_SYNC_REPLICAS, BROKER_MS, records, options);
        settle(attempts, (await responseOf(request)) as produceV9.ProduceResponse);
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
    const { record, producerId, isOver } = attempt.write;
    if (isOver) continue;
    if (bytes < REQUEST_BYTES && producerId === (taken[0] ?? attempt).write.producerId) {
      taken.push(attempt);
      bytes += record.value.length;
    } else queue.push(attempt);
  }
  return taken;
}

function settle(attempts: readonly Attempt[], { responses }: produceV9.ProduceResponse): void {
  const results = new Map(responses[0]?.partitionResponses.map((result) => [result.index, result]));
  for (const { write, resolve, reject } of attempts) {
    const result = results.get(write.record.partition);
    if (result?.errorCode === 0) resolve(Number(result.baseOffset));
    else {
      const error = new ProtocolError(result?.errorCode ?? "UNKNOWN_SERVER_ERROR", result?.errorMessage);
      if (NOT_WRITTEN.has(kafkaCodeOf(error) ?? "")) write.copies -= 1;
      reject(error);
    }
  }
}
