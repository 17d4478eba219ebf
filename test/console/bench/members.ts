import { setTimeout as delay } from "node:timers/promises";
import { type Client, connect } from "../../../node/client/connect.ts";
import { ProcessCluster } from "../../chaos/cluster.ts";

export interface Members extends AsyncDisposable {
  /** The leader's client URL. */
  readonly url: string;
  /** The process IDs, with the leader's first. */
  readonly pids: readonly number[];
  readonly client: Client;
}

/**
 * Starts members as processes of the built program.
 *
 * @param settings - their `CONCORD_*` environment variables
 */
export async function startMembers(size: number, settings: Readonly<Record<string, string>> = {}): Promise<Members> {
  Object.assign(process.env, settings);
  const cluster = await ProcessCluster.start(size);
  for (const name of Object.keys(settings)) Reflect.deleteProperty(process.env, name);
  try {
    await cluster.healthy();
    const leader = await cluster.leader();
    const client = await connect({ endpoints: [leader.clientUrl], timeoutMs: 60_000 });
    const ordered = [leader, ...cluster.members.filter((member) => member !== leader)];
    return {
      url: leader.clientUrl,
      pids: ordered.map((member) => cluster.processOf(member).pid!),
      client,
      async [Symbol.asyncDispose]() {
        await client.close();
        await cluster.stop();
      },
    };
  } catch (error) {
    await cluster.stop();
    throw error;
  }
}

/** Starts `count` operations at a constant rate, without waiting for earlier ones to finish. */
export async function paced(count: number, seconds: number, operate: (n: number) => Promise<unknown>): Promise<void> {
  const began = performance.now();
  const all: Promise<unknown>[] = [];
  while (all.length < count) {
    const due = Math.min(count, Math.ceil(((performance.now() - began) / 1000 / seconds) * count));
    while (all.length < due) all.push(operate(all.length));
    await delay(5);
  }
  await Promise.all(all);
}
