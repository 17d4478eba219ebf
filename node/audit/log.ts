import type { AuditPage, AuditQuery } from "../contract/audit.ts";
import type { Logger } from "../../common/observability/log.ts";
import { withoutSecrets } from "../security/api-token.ts";
import { asciiJson, type AuditEvent, chained, type Link, newChain } from "./line.ts";
import { Repeats } from "./repeats.ts";
import type { Sink } from "./sink.ts";

const QUEUE_BYTES_MAX = 8 << 20;
/** Reads and writes have a lower limit, so that a flood of them cannot hide a login or a permission change. */
const TRAFFIC_BYTES_MAX = 6 << 20;
/** This many bytes are hashed in one event loop iteration. */
const BATCH_BYTES = 512 << 10;
const GATHER_MS = 20;
const RETRY_MS = 1_000;
const CLOSE_MS = 1_000;

/**
 * The audit log of one member. Recording never blocks or fails: if the queue is full, events are dropped and counted.
 */
export class AuditLog {
  readonly counts = { written: 0, dropped: 0 };
  readonly #member: string;
  readonly #sink: Sink;
  readonly #logger: Logger;
  readonly #repeats = new Repeats((event) => this.record(event));
  /** Lines are added to the chain only when they are written, so drops and failures do not break it. */
  readonly #queue: string[] = [];
  #queuedBytes = 0;
  #unreportedDrops = 0;
  #last: Link | undefined;
  #state: "unused" | "open" | "closed" = "unused";
  #isFailing = false;
  #timer: NodeJS.Timeout | undefined;
  #writing: Promise<void> | undefined;

  constructor(member: string, sink: Sink, logger: Logger) {
    this.#member = asciiJson(member);
    this.#sink = sink;
    this.#logger = logger;
  }

  record(event: AuditEvent): void {
    if (this.#state === "closed") return;
    if (this.#state === "unused") this.#enqueue({ event: "log", operation: "start" });
    this.#state = "open";
    const bytesMax = event.event === "read" || event.event === "write" ? TRAFFIC_BYTES_MAX : QUEUE_BYTES_MAX;
    if (this.#queuedBytes < bytesMax) this.#enqueue(event);
    else this.#drop(event.count ?? 1);
  }

  /** Records a small event that clients can repeat at will, aggregating duplicates. */
  recordFolded(event: AuditEvent): void {
    if (this.#state !== "closed" && !this.#repeats.add(event)) this.#drop(1);
  }

  get isReadable(): boolean {
    return this.#sink.isReadable;
  }

  read(query: AuditQuery): Promise<AuditPage> {
    return this.#sink.read(query);
  }

  /** Flushes the queue, unless the sink fails or takes longer than `gracePeriodMs`. */
  async close(gracePeriodMs = CLOSE_MS): Promise<void> {
    this.#repeats.endWindow();
    const wasUsed = this.#state === "open";
    this.#state = "closed";
    clearTimeout(this.#timer);
    if (!wasUsed) return;
    this.#reportDrops();
    this.#enqueue({ event: "log", operation: "stop" });
    const late = new Promise((resolve) => (this.#timer = setTimeout(resolve, gracePeriodMs)));
    await Promise.race([late, Promise.resolve(this.#writing).then(() => this.#writeWhileOver(0))]);
    clearTimeout(this.#timer);
    const lines = this.#queue.splice(0).length;
    if (lines > 0)
      this.#logger.warn("The last audit log lines were not written before shutdown", {
        event: "audit.lines_lost",
        lines,
      });
  }

  #enqueue(event: AuditEvent): void {
    // A user may have pasted a token instead of a name or a key.
    const own = withoutSecrets(asciiJson(event)).slice(1, -1);
    const fields = `"time":"${new Date().toISOString()}","member":${this.#member},${own}`;
    this.#queue.push(fields);
    this.#queuedBytes += fields.length;
    this.#schedule();
  }

  #drop(count: number): void {
    this.counts.dropped += count;
    this.#unreportedDrops += count;
    this.#schedule();
  }

  #reportDrops(): void {
    if (this.#unreportedDrops > 0) this.#enqueue({ event: "log", operation: "dropped", count: this.#unreportedDrops });
    this.#unreportedDrops = 0;
  }

  #schedule(): void {
    if (this.#timer !== undefined || this.#state === "closed") return;
    const write = async (): Promise<void> => {
      await this.#writeWhileOver(BATCH_BYTES);
      if (this.#state === "closed") return;
      this.#timer = undefined;
      if (this.#queue.length > 0 || this.#unreportedDrops > 0) this.#schedule();
    };
    this.#timer = setTimeout(() => void (this.#writing = write()), this.#isFailing ? RETRY_MS : GATHER_MS).unref();
  }

  /** Writes one batch, and more while over `bytes` are queued. After a failure, the lines stay in the queue. */
  async #writeWhileOver(bytes: number): Promise<void> {
    try {
      this.#last ??= (await this.#sink.open()) ?? newChain();
      do {
        if (this.#queue.length > 0) this.#last = await this.#writeBatch(this.#last);
        this.#reportDrops();
      } while (this.#queue.length > 0 && this.#queuedBytes > bytes);
      if (this.#isFailing)
        this.#logger.info("Writing to the audit log has resumed", { event: "audit.write_recovered" });
      this.#isFailing = false;
    } catch (error) {
      if (!this.#isFailing) this.#logger.error("Cannot write the audit log", { event: "audit.write_failed", error });
      this.#isFailing = true;
    }
  }

  async #writeBatch(previous: Link): Promise<Link> {
    const texts: string[] = [];
    let last = previous;
    let bytes = 0;
    for (const fields of this.#queue) {
      const line = chained(last, fields);
      texts.push(line.text);
      last = line;
      bytes += fields.length;
      if (bytes >= BATCH_BYTES) break;
    }
    await this.#sink.write(Buffer.from(`${texts.join("\n")}\n`, "latin1"));
    this.#queue.splice(0, texts.length);
    this.#queuedBytes -= bytes;
    this.counts.written += texts.length;
    return last;
  }
}
