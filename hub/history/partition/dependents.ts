import type { Person } from "./person.ts";

/** A person whom an erasure or the retention has removed. */
export interface Removed {
  readonly name: string;
  /** The id of their history. Undefined if they had none, like someone who has written only in a group chat. */
  readonly personId: string | undefined;
  /** The retention has removed them, so what other histories have about them expires in its own time. */
  readonly isExpired: boolean;
  /** The pseudonyms of the groups and members whose messages named them. */
  readonly mentionedIn?: readonly string[];
}

/** What the delivery keeps about people outside their own histories. A library has none. */
export interface Dependents {
  /** Returns whether events of the person have not reached an endpoint yet. They cannot be read without the key. */
  isWaiting(person: Person): Promise<boolean>;
  /**
   * Removes everything about a person whose key has been deleted. It runs at any hub and may be repeated. The caller
   * holds no person's lock. Returns the number of messages that it has changed in other histories.
   */
  forget(removed: Removed): Promise<number>;
}
