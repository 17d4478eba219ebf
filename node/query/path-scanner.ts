import { type JsonDocument, ROOT, type Token } from "./json-document.ts";
import type { Encoded } from "./order.ts";
import type { Pointer } from "./pointer.ts";

/** Limit on the members and elements visited for one path. It bounds a row's time and its entries in an index. */
export const VISITS_MAX = 10_000;

/** The values of a row at one field or path. */
export interface Found {
  /** Also true for an object or an empty array, which have no scalars. Undefined: the value was not read. */
  readonly exists: boolean | undefined;
  /** Several if arrays were searched; in no particular order, and not distinct. */
  readonly scalars: readonly Encoded[];
  /** There may be more than `scalars`, so a test that none of them passes is unknown. */
  readonly isIncomplete: boolean;
  /** Number of members and elements visited. */
  readonly visits: number;
}

export const MISSING: Found = { exists: false, scalars: [], isIncomplete: false, visits: 0 };
export const SKIPPED: Found = { exists: undefined, scalars: [], isIncomplete: true, visits: 0 };
const TOO_MANY: Found = { ...SKIPPED, visits: VISITS_MAX };

/**
 * Finds the values at a path. In an array, a numeric step selects that element; any other step, and the end of the
 * path, applies to every element. For duplicate names the last member wins, as in `JSON.parse`.
 */
export function scanPath(document: JsonDocument, { steps }: Pointer): Found {
  const scalars: Encoded[] = [];
  let exists = false;
  let visits = 0;
  const pending = [{ token: ROOT, depth: 0 }];
  for (let field = pending.pop(); field !== undefined; field = pending.pop()) {
    const { token, depth } = field;
    const step = steps.at(depth);
    const kind = document.kindOf(token);
    const end = document.next(token);
    exists ||= step === undefined;
    if (kind === "array") {
      for (let each = document.first(token), index = 0; each < end; each = document.next(each), index += 1) {
        if ((visits += 1) > VISITS_MAX) return TOO_MANY;
        if (step?.index === undefined) pending.push({ token: each, depth });
        else if (step.index === index) {
          pending.push({ token: each, depth: depth + 1 });
          break;
        }
      }
    } else if (kind === "object" && step !== undefined) {
      let value: Token | undefined;
      for (let name = document.first(token); name < end; name = document.next(document.next(name))) {
        if ((visits += 1) > VISITS_MAX) return TOO_MANY;
        if (document.isName(name, step)) value = document.next(name);
      }
      if (value !== undefined) pending.push({ token: value, depth: depth + 1 });
    } else if (kind === "scalar" && step === undefined) {
      scalars.push(document.encoded(token));
    }
  }
  return { exists, scalars, isIncomplete: false, visits };
}
