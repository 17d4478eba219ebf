import { tracingChannel, type TracingChannel } from "node:diagnostics_channel";

/** A Node.js tracing channel that reports the start and end of a unit of work. */
export type WorkChannel<Work extends object> = TracingChannel<unknown, Work>;

/** One reconcile of one object. */
export interface Reconciling {
  readonly controller: string;
  readonly namespace: string;
  readonly name: string;
  /** The generation of the cached object, or undefined if it was deleted. */
  readonly generation: number | undefined;
}

/** The execution of one action. */
export interface Acting {
  readonly action: string;
  /** The subject of the action, such as a member, pod or object. */
  readonly [field: string]: string;
}

/** The operator's tracing channels. Node.js has its own channels for HTTP requests. */
export const CHANNELS = {
  reconcile: tracingChannel("concord:operator:reconcile") as WorkChannel<Reconciling>,
  action: tracingChannel("concord:operator:action") as WorkChannel<Acting>,
} as const;

/** Runs the work, and publishes it if the channel has subscribers. */
export function traced<Work extends object, Result>(
  channel: WorkChannel<Work>,
  describe: () => Work,
  work: () => Promise<Result>,
): Promise<Result> {
  return channel.hasSubscribers ? channel.tracePromise(work, describe()) : work();
}
