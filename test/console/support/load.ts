import { setTimeout as delay } from "node:timers/promises";
import type { Client } from "../../../node/client/connect.ts";

/** Simulates service registration and discovery until the signal aborts. Failed requests are expected. */
export async function keepBusy(client: Client, signal: AbortSignal): Promise<void> {
  for (let round = 0; !signal.aborted; round += 1) {
    const keys = Array.from({ length: 4 + Math.round(3 * Math.sin(round / 40)) }, (_, at) => `health/cart-${at}`);
    await Promise.allSettled(
      keys.flatMap((key) => [client.put(key, `{"round":${round}}`), client.read(key), client.read(key)]),
    );
    await delay(200);
  }
}
