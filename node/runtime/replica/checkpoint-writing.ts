import { ConcordError } from "../../contract/errors.ts";
import type { FrozenState } from "../../machine/machine.ts";
import type { SnapshotMeta } from "../../raft/types.ts";
import type { CheckpointWriter } from "../../storage/checkpoint-store.ts";
import type { CheckpointSlot, CheckpointSlots } from "./checkpoint-slots.ts";
import type { Environment } from "../environment.ts";

/** Bytes of pages encoded in one slice, about 1 ms. */
const SLICE_BYTES = 512 << 10;
/** A paced checkpoint writes up to 25 MB a second. A small one ends before the first pause. */
const SLICE_PAUSE_MS = 20;
const UNPACED_SLICES = 4;

type Scheduler = Pick<Environment, "defer" | "now">;

/** Pauses between slices while it may, because at full speed a checkpoint keeps two threads busy and delays requests. */
export function paced(environment: Scheduler & Pick<Environment, "timer">, mayPause: () => boolean): Scheduler {
  let slices = 0;
  return {
    now: () => environment.now(),
    defer(slice) {
      slices += 1;
      if (slices > UNPACED_SLICES && mayPause()) environment.timer(SLICE_PAUSE_MS, slice);
      else environment.defer(slice);
    },
  };
}

/** Writes a whole state into a checkpoint of its own. What fails leaves none. */
export function writeWholeCheckpoint(
  { slots, environment }: { readonly slots: CheckpointSlots; readonly environment: Scheduler },
  frozen: FrozenState,
  snapshot: SnapshotMeta,
  cancelled: () => boolean,
  done: (error: Error | undefined, slot: CheckpointSlot | undefined, commitMs?: number) => void,
): void {
  slots.openNew((openError, slot) => {
    if (openError !== undefined || slot === undefined) {
      done(openError ?? new Error("No checkpoint store"), undefined);
      return;
    }
    writeFrozen(environment, slot.store.begin(), frozen, snapshot, cancelled, (error, commitMs) => {
      if (error === undefined && !cancelled()) done(undefined, slot, commitMs);
      else slots.discard(slot, () => done(error ?? new ConcordError("CONCORD_STOPPED"), undefined));
    });
  });
}

/** Streams a frozen state into a checkpoint writer, a slice a turn. `commitMs`: how long the last, atomic write took. */
export function writeFrozen(
  environment: Scheduler,
  writer: CheckpointWriter,
  frozen: FrozenState,
  snapshot: SnapshotMeta,
  cancelled: () => boolean,
  done: (error: Error | undefined, commitMs?: number) => void,
): void {
  const fail = (error: Error): void => {
    writer.abort();
    done(error);
  };
  const next = (error: Error | undefined): void => {
    if (error !== undefined) fail(error);
    else environment.defer(slice);
  };
  const slice = (): void => {
    if (cancelled()) {
      writer.abort();
      done(undefined);
      return;
    }
    const pages = frozen.nextPages(SLICE_BYTES);
    if (pages !== undefined) {
      writer.put(pages, next);
      return;
    }
    writer.remove(frozen.removedPages, (error) => {
      if (error !== undefined) {
        fail(error);
        return;
      }
      const began = environment.now();
      writer.commit({ snapshot, machine: frozen.meta }, (commitError) => {
        if (commitError === undefined) done(undefined, environment.now() - began);
        else fail(commitError);
      });
    });
  };
  slice();
}
