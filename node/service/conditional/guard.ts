import type { DeleteOperation, Operation, PutOperation, TxnOperation } from "../../contract/operations.ts";
import { COUNTERS_VERSION } from "../../machine/command-kind.ts";
import { EMPTY } from "../../machine/key-range.ts";

/** Current write limits of the proposing member. */
export interface WriteLimits {
  readonly machineVersion: number;
  readonly valueBytesMax: number;
}

export function canKeepTtl({ machineVersion }: WriteLimits): boolean {
  return machineVersion >= COUNTERS_VERSION;
}

/**
 * Changes a row only in the version that was tested, however long ago that was.
 *
 * @param modRevision - 0 for a missing row
 */
export function ifUnchanged(
  modRevision: number,
  change: PutOperation | DeleteOperation,
  failure: readonly Operation[] = [],
): TxnOperation {
  return {
    type: "txn",
    compares: [{ key: change.key, rangeEnd: EMPTY, target: "mod", result: "equal", operand: modRevision }],
    success: [change],
    failure,
  };
}
