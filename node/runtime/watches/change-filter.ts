import type { KeyValue } from "../../contract/operations.ts";
import type { Match } from "../../contract/wire/query-types.ts";
import type { Budget } from "../../machine/budget.ts";
import type { ChangeEvent } from "../../machine/commands.ts";
import type { Rows } from "../../machine/scan.ts";
import { Subject, type Where } from "../../query/where.ts";

/** Filters the changes of one slice. As in a list, a row that cannot be evaluated does not match, so the two agree. */
export class ChangeFilter {
  /** One element per change; undefined if its row matched neither before nor after. */
  readonly matches: (Match | undefined)[] = [];
  unread = 0;
  readonly #where: Where;
  readonly #rows: Rows;

  constructor(where: Where, rows: Rows) {
    this.#where = where;
    this.#rows = rows;
  }

  inspect({ type, row }: ChangeEvent, before: KeyValue | undefined, budget: Budget): void {
    const fitted = before !== undefined && this.#test(before, budget) === true;
    const fits = type === "put" && this.#test(row, budget);
    if (fits === undefined) this.unread += 1;
    if (fits === true) this.matches.push(fitted ? "change" : "enter");
    else this.matches.push(fitted ? "leave" : undefined);
  }

  #test(row: KeyValue, budget: Budget): boolean | undefined {
    const subject = new Subject(this.#rows.plain(row, budget));
    const decision = this.#where.test(subject);
    budget.spend(subject.units);
    return decision;
  }
}
