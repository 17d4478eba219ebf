import { ConcordError } from "../../node/client/index.ts";
import type { CompactAction } from "../plan/actions.ts";
import { type ActionContext, openLeader } from "./context.ts";

export async function executeCompact(context: ActionContext, { leader, revision }: CompactAction): Promise<void> {
  const admin = await openLeader(context, leader);
  try {
    await admin.compact(revision, { signal: context.signal });
  } catch (error) {
    // The revision is already compacted, either by another client or by an earlier attempt.
    if (!ConcordError.is(error) || error.code !== "CONCORD_COMPACTED") throw error;
  }
}
