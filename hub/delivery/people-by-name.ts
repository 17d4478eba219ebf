/** The purpose of a name lookup. `whole` is an erasure or an export, which must find every history of the person. */
export type NameUse = "history" | "read" | "upload" | "token" | "whole";

export interface PeopleFound {
  /** The people that the name resolves to. If it is empty, the name is used as given. */
  readonly fits: readonly string[];
  /** Other histories that have a form of the same address. */
  readonly related: readonly string[];
}

/** The part of the delivery with which the API resolves the names in requests. */
export interface PeopleByName {
  find(given: string, use: NameUse): Promise<PeopleFound>;
}
