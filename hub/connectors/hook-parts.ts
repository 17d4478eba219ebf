import type { ChannelEvent, Received } from "./connector.ts";

const PART_EVENTS = 1024;

/** Translates a hook part by part, so that one with very many events does not block the hub. */
export function inParts(rest: Iterator<ChannelEvent, void>): Received {
  const events: ChannelEvent[] = [];
  for (let next = rest.next(); next.done !== true; next = rest.next())
    if (events.push(next.value) === PART_EVENTS) return { events, more: () => inParts(rest) };
  return { events };
}
