import type { IncomingMessage } from "node:http";
import { StringDecoder } from "node:string_decoder";
import { apiErrorFrom } from "./api-error.ts";
import type { KubernetesObject } from "./kubernetes-object.ts";

export interface WatchEvent {
  readonly type: "ADDED" | "MODIFIED" | "DELETED" | "BOOKMARK";
  readonly object: KubernetesObject;
}

/** One event holds one object, which the API server limits to about 3 MiB. */
const LINE_CHARACTERS_MAX = 32 * 1024 * 1024;

/** Limits on how long a watch can be silent. They are needed because a half-open connection never closes by itself. */
export interface WatchTimeouts {
  /** The limit in milliseconds before the first bookmark. */
  readonly idleMs: number;
  /** The limit in milliseconds after the first bookmark, since the API server then sends one about every minute. */
  readonly bookmarkMs: number;
}

/**
 * Yields the events of a watch until the server closes it.
 *
 * @throws ApiError for an ERROR event, or Error if the connection breaks, times out or carries invalid JSON
 */
export async function* readWatchEvents(
  response: IncomingMessage,
  timeouts: WatchTimeouts,
): AsyncGenerator<WatchEvent, void, undefined> {
  const decoder = new StringDecoder("utf8");
  let pending = "";
  let silenceMs = timeouts.idleMs;
  const onSilence = () => response.destroy(new Error(`Watch received no data for ${silenceMs} ms`));
  let watchdog = setTimeout(onSilence, silenceMs);
  try {
    for await (const chunk of response as AsyncIterable<Buffer>) {
      watchdog.refresh();
      pending += decoder.write(chunk);
      let newline = pending.indexOf("\n");
      while (newline !== -1) {
        const line = pending.slice(0, newline);
        pending = pending.slice(newline + 1);
        if (line.trim() !== "") {
          const event = parseEvent(line);
          if (event.type === "BOOKMARK" && silenceMs > timeouts.bookmarkMs) {
            silenceMs = timeouts.bookmarkMs;
            clearTimeout(watchdog);
            watchdog = setTimeout(onSilence, silenceMs);
          }
          yield event;
        }
        newline = pending.indexOf("\n");
      }
      if (pending.length > LINE_CHARACTERS_MAX) throw new RangeError("Cannot read a watch event of more than 32 MiB");
    }
  } finally {
    clearTimeout(watchdog);
    response.destroy();
  }
}

function parseEvent(line: string): WatchEvent {
  const event = JSON.parse(line) as { readonly type: string; readonly object: KubernetesObject };
  switch (event.type) {
    case "ADDED":
    case "MODIFIED":
    case "DELETED":
    case "BOOKMARK":
      return event as WatchEvent;
    case "ERROR":
      throw apiErrorFrom(0, event.object);
    default:
      throw new TypeError(`Cannot read a watch event of type "${event.type}"`);
  }
}
