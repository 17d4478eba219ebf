import { draft } from "../../drafts.ts";

export interface NewIndex {
  readonly name: string;
  readonly prefix: string;
  readonly path: string;
}

/** The dialog for a new index is open while this has a value. The query page fills it in with a suggested index. */
export const newIndex = draft<NewIndex>("new index");
