/**
 * What a name is looked up for. `whole` is an erasure or an export, which must not overlook another history of the same
 * person.
 */
export type NameUse = "history" | "upload" | "token" | "whole";

export interface PeopleFound {
  /** The people whom the name stands for. If it is empty, the name stands for itself. */
  readonly fits: readonly string[];
  /** Other histories that have a form of the same address. */
  readonly related: readonly string[];
}

/** The part of the delivery with which the API resolves the names in requests. */
export interface PeopleByName {
  find(given: string, use: NameUse): Promise<PeopleFound>;
}
