import { crc32 } from "node:zlib";
import type { Task } from "./backlog.ts";
import type { Queue } from "./queue.ts";
import { TURN_LIMITS } from "../turn-limits.ts";

// Spreads a person's conversations over several lanes, if a bot answers more than one at a time.

export const topicOf = (conversation: string): number => crc32(conversation);

export const isAbout = ({ topic }: Task, conversation: string): boolean =>
  topic === undefined || topic === topicOf(conversation);

/** Returns the names of all lanes that a person's turns can be in. */
export const lanesOf = (personId: string): string[] =>
  Array.from({ length: TURN_LIMITS.parallel }, (_, at) => (at === 0 ? personId : `${personId}.${at}`));

/** A conversation stays in its lane while it has tasks, which keeps its order even when `parallel` changes. */
export function laneFor(queue: Queue, personId: string, topic: number, parallel = 1): string {
  const lanes = lanesOf(personId);
  if (parallel === 1 && lanes.every((lane) => lane === personId || queue.sizeOf(lane) === 0)) return personId;
  const own = lanes.find((lane) => queue.tasksOf(lane).some((task) => (task.topic ?? topic) === topic));
  return (
    own ?? lanes.slice(0, parallel).reduce((best, lane) => (queue.sizeOf(lane) < queue.sizeOf(best) ? lane : best))
  );
}
