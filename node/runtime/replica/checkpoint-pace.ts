import type { Pace } from "../../storage/checkpoint-store.ts";
import type { Environment } from "../environment.ts";
import type { WriteLoad } from "./write-load.ts";

/** Under a light load, a checkpoint pauses once after this much work, which allows up to 25 MB a second. */
const STEP_BYTES = 256 << 10;
const PAUSE_MS = 10;
/** A small checkpoint ends before the first pause. */
const UNPACED_BYTES = 2 << 20;

/**
 * Spreads the work of a checkpoint, because at full speed it keeps two threads busy and delays requests (adr/0043).
 *
 * @param isAhead - whether the checkpoint may pause after this many bytes of work
 */
export function paced(
  environment: Pick<Environment, "defer" | "timer">,
  load: Pick<WriteLoad, "isHeavy">,
  isAhead: (doneBytes: number) => boolean,
): Pace {
  let doneBytes = 0;
  let pauseAt = UNPACED_BYTES;
  return (bytes, next) => {
    doneBytes += bytes;
    if (doneBytes < pauseAt || !isAhead(doneBytes)) {
      environment.defer(next);
      return;
    }
    pauseAt = doneBytes + STEP_BYTES;
    const resume = (): void => {
      if (load.isHeavy && isAhead(doneBytes)) environment.timer(PAUSE_MS, resume);
      else next();
    };
    environment.timer(PAUSE_MS, resume);
  };
}
