import { ConcordError } from "../../common/errors.ts";
import { promptYesNo } from "../../node/cli/confirm.ts";
import type { StreamingIo } from "../../node/cli/program.ts";
import { oneLine } from "./format.ts";

/** A time up to this far in the past counts as now, since a script may pass the current time. */
const PRESENT_MS = 60_000;

/** Warns of a time in the past, and asks whether to send now. A script is never asked. */
export async function confirmTime(
  sendAt: string | undefined,
  { yes = false, dryRun = false }: { readonly yes?: boolean; readonly dryRun?: boolean },
  io: StreamingIo,
): Promise<void> {
  if (sendAt === undefined || !(Date.parse(sendAt) < Date.now() - PRESENT_MS)) return;
  io.stderr(`Warning: --at ${oneLine(sendAt)} is in the past, so it means now\n`);
  if (yes || dryRun || (await io.wasTyped?.()) !== true) return;
  if (!(await promptYesNo(io, "Send anyway?")))
    throw new ConcordError("CONCORD_CANCELLED", "Not confirmed, so nothing was sent. Enter y, or pass --yes");
}
