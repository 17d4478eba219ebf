import { ConcordError } from "../../common/errors.ts";
import { promptYesNo } from "../../node/cli/confirm.ts";
import type { StreamingIo } from "../../node/cli/program.ts";
import { oneLine } from "./format.ts";

/** A script that passes the present time means now. */
const PRESENT_MS = 60_000;

export const warningsOfTime = (sendAt = ""): string[] =>
  Date.parse(sendAt) < Date.now() - PRESENT_MS ? [`--at ${sendAt} is in the past, so it means now`] : [];

/** Prints the warnings, and asks whether to go on. A script is never asked. */
export async function confirmSend(
  warnings: readonly string[],
  { yes = false, dryRun = false }: { readonly yes?: boolean; readonly dryRun?: boolean },
  io: StreamingIo,
): Promise<void> {
  for (const warning of warnings) io.stderr(`Warning: ${oneLine(warning)}\n`);
  if (warnings.length === 0 || yes || dryRun || (await io.wasTyped?.()) !== true) return;
  if (!(await promptYesNo(io, "Send anyway?")))
    throw new ConcordError("CONCORD_CANCELLED", "Not confirmed, so nothing was sent. Enter y, or pass --yes");
}
