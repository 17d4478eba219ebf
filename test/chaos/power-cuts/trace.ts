import type { Image } from "./image.ts";

/** Gives a name in a directory to a file or directory, or removes the name if `node` is undefined. */
export interface Entry {
  readonly directory: number;
  readonly name: string;
  readonly node: number | undefined;
}

/** Files and directories have numbers, like inodes. The root is 0, and the initial image's paths follow in order. */
export type TraceEvent =
  | { readonly type: "mark"; readonly text: string }
  | { readonly type: "create"; readonly node: number; readonly kind: "file" | "directory" }
  /** One atomic directory operation. */
  | { readonly type: "names"; readonly what: string; readonly entries: readonly Entry[] }
  | { readonly type: "write"; readonly node: number; readonly offset: number; readonly bytes: Uint8Array }
  | { readonly type: "resize"; readonly node: number; readonly size: number }
  | Sync;

/** The return of a sync. */
export interface Sync {
  readonly type: "sync";
  readonly node: number;
  readonly path: string;
  readonly kind: "file" | "directory";
  /** The number of events when the call began. Later events are not covered. */
  readonly began: number;
  /** A write with `O_DSYNC` covers only its own bytes. */
  readonly range?: readonly [start: number, end: number];
  readonly isHidden?: boolean;
}

export interface Trace {
  /** The directory before the first event. All of it is durable. */
  readonly initial: Image;
  readonly events: readonly TraceEvent[];
}

/** Returns the trace of a program that skips some syncs. The root directory's path is "". */
export function hideSyncs(trace: Trace, hide: (path: string, kind: "file" | "directory") => boolean): Trace {
  const events = trace.events.map((event) =>
    event.type === "sync" && hide(event.path, event.kind) ? { ...event, isHidden: true } : event,
  );
  return { ...trace, events };
}

/** Returns the trace of a process that is killed after this many events. */
export function killedAfter(trace: Trace, events: number): Trace {
  return { ...trace, events: trace.events.slice(0, events) };
}
