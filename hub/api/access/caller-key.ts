import type { Caller } from "./caller.ts";

/** Names the holder of a share. All tokens of one person or user have the same one. */
export const callerKey = ({ person, user = "" }: Caller): string =>
  person === undefined ? `user ${user}` : `person ${person}`;

export const isPerson = (key: string): boolean => key.startsWith("person ");
