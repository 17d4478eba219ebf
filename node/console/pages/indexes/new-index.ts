import { draft } from "../../drafts.ts";

export interface NewIndex {
  readonly name: string;
  readonly prefix: string;
  readonly path: string;
}

/** The dialog that creates an index is open while this has a value. A query fills it in with the index that it lacks. */
export const newIndex = draft<NewIndex>("new index");
