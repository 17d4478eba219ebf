import { tracingChannel, type TracingChannel } from "node:diagnostics_channel";

/** A channel of Node.js that tells of a piece of work as it begins and as it ends. */
export type WorkChannel<Work extends object> = TracingChannel<unknown, Work>;

/** A controller brings one object closer to its spec. */
export interface Reconciling {
  readonly controller: string;
  readonly namespace: string;
  readonly name: string;
  /** Of the object as the caches show it; undefined when it is gone. */
  readonly generation: number | undefined;
}

/** A decision about a cluster is carried out. */
export interface Acting {
  readonly action: string;
  /** What it is about: a member, a pod, an object. */
  readonly [field: string]: string;
}

/** The work of an operator, for traces. Node.js has channels of its own for requests. */
export const CHANNELS = {
  reconcile: tracingChannel("concord:operator:reconcile") as WorkChannel<Reconciling>,
  action: tracingChannel("concord:operator:action") as WorkChannel<Acting>,
} as const;

/** Does the work, and tells of it if anybody listens. */
export function traced<Work extends object, Result>(
  channel: WorkChannel<Work>,
  describe: () => Work,
  work: () => Promise<Result>,
): Promise<Result> {
  return channel.hasSubscribers ? channel.tracePromise(work, describe()) : work();
}
