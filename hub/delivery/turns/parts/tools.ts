import { isDeepStrictEqual } from "node:util";
import { invalidArgument } from "../../../../common/errors.ts";
import {
  isFinished,
  type MessageChunk,
  messageOf,
  type MessagePart,
  type Person,
  type Row,
  rowAt,
  toolNameOf,
} from "../../../history/internal.ts";
import type { Context } from "../../context.ts";
import type { SendOptions } from "../../send/submission.ts";
import type { ToolCall, ToolRequest, ToolVerdict } from "../../turn-schema.ts";
import { contentOf } from "../documents.ts";
import type { Lease } from "../lease.ts";
import { repliesOf, storeReply, withFormat } from "../replies.ts";
import { commitToAnswer } from "./approvals.ts";
import { storedPieces } from "./pieces.ts";

// Stores a call before its tool runs, and the result before the model goes on, so that a retry repeats neither (ADR 80).

const UNKNOWN =
  "An earlier call of this tool was interrupted, and may have had its effect. It was not run again. Tell the user";
const ANSWERED = "The turn has been answered, so the tool was not run";

const keyOf = ({ toolCallId, toolName, input = null }: Partial<ToolCall>): string =>
  JSON.stringify([toolCallId, toolName, input]);
const keyIn = (part: MessagePart): string => keyOf({ ...part, toolName: toolNameOf(part) });

/** Stores the start or the result of a call, and returns whether the worker must run it. */
export async function storeCall(
  context: Context,
  person: Person,
  lease: Lease,
  request: ToolRequest,
  options: SendOptions,
): Promise<ToolVerdict> {
  const { toolCallId, toolName, input = null, output, errorText, index = 0, show = {} } = request;
  const key = keyOf(request);
  const isEnd = errorText !== undefined || output !== undefined;
  if (isEnd && !lease.calls.has(key))
    throw invalidArgument(`The call "${toolCallId}" has not started in this attempt. Send it without a result first`);
  const earlier = lease.calls.has(key) ? undefined : await earlierOutcome(context, person, lease, request);
  if (earlier !== undefined) return { run: false, ...earlier };

  const result: MessageChunk =
    errorText === undefined
      ? { type: "tool-output-available", toolCallId, output }
      : { type: "tool-output-error", toolCallId, errorText };
  const chunks = [isEnd ? result : { type: "tool-input-available", toolCallId, toolName, input, started: true }];
  const { decided } = lease;
  if (decided?.approved.some((call) => keyOf(call) === key) === true) {
    const row = await rowAt(person, decided.position);
    if (row === undefined || messageOf(row).parts === undefined) return { run: false, errorText: ANSWERED };
    await commitToAnswer(context, person, row, chunks);
  } else {
    const reply = withFormat({ lease: lease.id, index, chunks: [] });
    const { status } = await storeReply(context, person, lease, reply, options, (old) =>
      storedPieces(context, person, old, chunks, show, []),
    );
    if (status !== "open") return { run: false, errorText: ANSWERED };
  }
  lease.calls.add(key);
  return { run: !isEnd };
}

/** Returns what takes the place of a call, because an earlier attempt has made it. */
async function earlierOutcome(
  { engine }: Context,
  person: Person,
  lease: Lease,
  { toolName, input = null, repeat }: ToolRequest,
): Promise<Omit<ToolVerdict, "run"> | undefined> {
  const answer = lease.decided && (await rowAt(person, lease.decided.position));
  const calls = [...(answer ? [answer] : []), ...(await repliesOf(person, lease))]
    .flatMap((row) => messageOf(row).parts?.filter((part) => isStartedIn(lease, row, part)) ?? [])
    .filter((part) => toolNameOf(part) === toolName && !lease.calls.has(keyIn(part)));
  const same = calls.findLast((part) => isFinished(part) && isDeepStrictEqual(part.input, input));
  // The model may word the input differently this time, so an unknown outcome blocks the whole tool.
  if (same === undefined) return repeat === true || calls.every(isFinished) ? undefined : { errorText: UNKNOWN };
  if (same.errorText !== undefined) return { errorText: same.errorText };
  const stored = same.attachment && (await contentOf(engine, person.existingKey.name, same.attachment));
  return { output: stored ? JSON.parse(stored.toString()) : same.output };
}

/** Of a decided answer, only the approved calls belong to the turn. */
const isStartedIn = ({ decided }: Lease, row: Row, { started, decidedAt }: MessagePart): boolean =>
  started === true && (row.position !== decided?.position || decidedAt !== undefined);
