import { setTimeout as sleep } from "node:timers/promises";
import { ListOffsetTimestamps, type RecordsBatch } from "@platformatic/kafka";
import { ConcordError } from "../../common/errors.ts";
import { invariant } from "../../common/assert.ts";
import type { Journal, JournalEntry } from "./journal.ts";
import { type KafkaAccess, KafkaClient, kafkaCodeOf } from "./kafka-client.ts";
import { KafkaProducer } from "./kafka-producer.ts";
import { AT_HEADER } from "./kafka-records.ts";
import { prepareTopic, type TopicOptions } from "./kafka-topic.ts";

/** The header of an entry that is valid at every offset. */
const ANYWHERE = "any";
/** A broker returns a larger record too, if it is the first one. */
const FETCH_BYTES = 512 * 1024;
/** A reader at the end polls, because a fetch that waits would block the connection for all other partitions. */
const POLL_MS = 100;
/** Brokers list new partitions at once, but can take longer than one operation may to create hundreds of logs. */
const CREATION_MS = 60_000;

export type KafkaJournalOptions = KafkaAccess & TopicOptions;

/**
 * A journal in a Kafka topic. An entry's number is its offset. Kafka has no conditional write, so each record has the
 * offset that its writer expected in a header. At any other offset the record is void, and readers skip it (ADR 16).
 */
export class KafkaJournal implements Journal {
  /** Identifies the cluster and the topic. A topic that is deleted and created again gets another id. */
  readonly id: string;
  readonly #client: KafkaClient;
  readonly #producer: KafkaProducer;
  readonly #topicId: string;

  private constructor(client: KafkaClient, clusterId: string, topicId: string) {
    this.id = `kafka:${clusterId}:${topicId}`;
    this.#client = client;
    this.#producer = new KafkaProducer(client);
    this.#topicId = topicId;
  }

  static async open(options: KafkaJournalOptions): Promise<KafkaJournal> {
    const client = new KafkaClient(options);
    try {
      const { clusterId, topicId, isChanged } = await prepareTopic(client, options);
      const journal = new KafkaJournal(client, clusterId, topicId);
      const deadline = performance.now() + CREATION_MS;
      for (let index = 0; isChanged && index < options.partitions; index++)
        await journal.#offset(index, ListOffsetTimestamps.LATEST, deadline);
      return journal;
    } catch (error) {
      await client.close();
      throw error;
    }
  }

  async append(partition: string, entry: Uint8Array, at?: number): Promise<number> {
    const { offset, isOnlyCopy } = await this.#producer.write(indexOf(partition), entry, String(at ?? ANYWHERE));
    if (at === undefined || offset === at) return offset;
    // The other possible cause is a topic that was replaced.
    this.#client.refresh();
    throw new ConcordError(
      isOnlyCopy ? "CONCORD_CONDITION_FAILED" : "CONCORD_OUTCOME_UNKNOWN",
      `Entry ${at} is not the next one in the journal partition ${partition}, because another process writes to it`,
    );
  }

  async *read(partition: string, from: number, signal: AbortSignal): AsyncGenerator<JournalEntry> {
    for (let next = from; !signal.aborted;) {
      const batches = await this.#fetch(indexOf(partition), next);
      for (const { firstOffset, lastOffsetDelta, records } of batches) {
        for (const { offsetDelta, headers, value } of records) {
          const at = Number(firstOffset) + offsetDelta;
          const expected = headers.find(([name]) => name?.toString() === AT_HEADER)?.[1]?.toString();
          if (expected === ANYWHERE || expected === String(at)) yield { at, entry: value ?? Buffer.alloc(0) };
        }
        next = Number(firstOffset) + lastOffsetDelta + 1;
      }
      if (batches.length === 0) await sleep(POLL_MS);
    }
  }

  /** A leader that was replaced without noticing reports an old end. Only an append proves where the end is. */
  end(partition: string): Promise<number> {
    return this.#offset(indexOf(partition), ListOffsetTimestamps.LATEST);
  }

  /** The topic's retention discards old entries. */
  trim(): Promise<void> {
    return Promise.resolve();
  }

  close(): Promise<void> {
    return this.#client.close();
  }

  async #fetch(partition: number, from: number): Promise<RecordsBatch[]> {
    try {
      return await this.#client.retry(`read partition ${partition} of`, async () => {
        const leader = this.#client.leaderOf(partition);
        const position = { fetchOffset: BigInt(from), currentLeaderEpoch: leader.epoch, lastFetchedEpoch: -1 };
        const partitions = [{ partition, ...position, partitionMaxBytes: FETCH_BYTES }];
        const topics = [{ topicId: this.#topicId, partitions }];
        const connection = await this.#client.connect(leader);
        // The request does not wait for records, and uses neither transactions nor a fetch session.
        const { responses } = await connection.Fetch(0, 0, FETCH_BYTES, 0, 0, -1, topics, [], "");
        return responses[0]?.partitions[0]?.records ?? [];
      });
    } catch (error) {
      if (kafkaCodeOf(error) !== "OFFSET_OUT_OF_RANGE") throw error;
      const start = await this.#offset(partition, ListOffsetTimestamps.EARLIEST);
      const problem = from < start ? `retention removed those before ${start}` : "the partition ends before it";
      throw new ConcordError(
        "CONCORD_STORAGE_DAMAGED",
        `The hub needs entry ${from} of partition ${partition} of the Kafka topic ${this.#client.topic}, but ${problem}. ` +
          'See "Retention" in docs/hub/kafka.md',
      );
    }
  }

  #offset(partitionIndex: number, timestamp: bigint, deadline?: number): Promise<number> {
    const attempt = async (): Promise<number> => {
      const leader = this.#client.leaderOf(partitionIndex);
      const partitions = [{ partitionIndex, currentLeaderEpoch: leader.epoch, timestamp }];
      const connection = await this.#client.connect(leader);
      const { topics } = await connection.ListOffsets(-1, 0, [{ name: this.#client.topic, partitions }]);
      return Number(topics[0]?.partitions[0]?.offset);
    };
    return this.#client.retry(`read partition ${partitionIndex} of`, attempt, deadline);
  }
}

function indexOf(partition: string): number {
  const index = /^history-(\d+)$/.exec(partition)?.[1];
  invariant(index !== undefined, `${partition} is not the name of a journal partition`);
  return Number(index);
}
