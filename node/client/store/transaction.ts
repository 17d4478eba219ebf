import type { Compare, Operation } from "../../contract/operations.ts";
import { type Names, objectOf, unexpected, unknownName } from "./checks.ts";
import { warnOfOthers } from "./lenient.ts";

/** Conditions and operations that are evaluated and applied atomically. */
export interface Transaction {
  readonly if?: readonly Compare[];
  readonly then?: readonly Operation[];
  readonly else?: readonly Operation[];
}

const TRANSACTION: Names<Transaction> = { if: true, then: true, else: true };
/** The names that etcd and the REST API use for a txn's parts. Ignoring one would skip its conditions or writes. */
const FOREIGN_PARTS = ["compare", "compares", "success", "failure"];

/** @throws ConcordError `CONCORD_INVALID_ARGUMENT` if conditions or operations are misplaced and would be ignored. */
export function partsOf(transaction: Transaction): Transaction {
  const form = "{ if, then, else }";
  const isFilled = (value: unknown): boolean => Array.isArray(value) && value.length > 0;
  if (isFilled(objectOf("The txn", transaction, form))) throw unexpected("The txn", transaction, form);
  for (const name of FOREIGN_PARTS) {
    const part = (transaction as Readonly<Record<string, unknown>>)[name];
    if (isFilled(part)) throw unknownName("The txn", name, part, TRANSACTION);
  }
  warnOfOthers("The txn", transaction, TRANSACTION);
  return transaction;
}
