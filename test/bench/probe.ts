import { monitorEventLoopDelay } from "node:perf_hooks";
import { setTimeout as delay } from "node:timers/promises";
import type { Child } from "../support/child.ts";
import { ask, startScript } from "./child.ts";
import { GrpcConnection } from "./grpc-connection.ts";

/** Pause between two reads. */
const PERIOD_MS = 2;
const RESOLUTION_MS = 10;
/** A serializable Range of a missing key, which a member serves from memory alone. */
const REQUEST = Buffer.concat([Buffer.of(0x0a, 5), Buffer.from("probe"), Buffer.of(0x38, 1)]);

export interface Waits {
  /** The longest wait for a response, including a wait that is still in progress. */
  readonly longestReadMs: number;
  /** The longest stall of this nearly idle process, which shows how much delay the machine adds. */
  readonly idleStallMs: number;
}

/** A client that repeatedly reads one key and records its latency. It has its own process, so nothing delays it. */
export class Probe {
  readonly #child: Child;

  private constructor(host: string) {
    this.#child = startScript(import.meta.filename, host);
  }

  /** @param host - host:port of a member */
  static async start(host: string): Promise<Probe> {
    const probe = new Probe(host);
    await probe.take();
    return probe;
  }

  /** Returns the figures since the previous call. */
  take(): Promise<Waits> {
    return ask(this.#child, "take");
  }

  async stop(): Promise<void> {
    await this.#child.stop();
  }
}

if (import.meta.main) {
  const connection = await GrpcConnection.open(process.argv[2] ?? "", "/etcdserverpb.KV/Range");
  let sentMs = performance.now();
  let longestMs = 0;
  const delays = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
  delays.enable();
  process.on("message", () => {
    const waits: Waits = {
      longestReadMs: Math.max(longestMs, performance.now() - sentMs),
      idleStallMs: Math.max(0, delays.max / 1e6 - RESOLUTION_MS),
    };
    process.send?.(waits);
    longestMs = 0;
    delays.reset();
  });
  process.on("disconnect", () => process.exit());
  for (;;) {
    sentMs = performance.now();
    const { ok } = await new Promise<{ readonly ok: boolean }>((resolve) => {
      connection.call(REQUEST, resolve);
    });
    if (!ok) throw new Error("A read of the probe failed");
    longestMs = Math.max(longestMs, performance.now() - sentMs);
    await delay(PERIOD_MS);
  }
}
