import { invalidArgument } from "../../../../common/errors.ts";
import {
  buttonId,
  decisionOf,
  findRow,
  isApproved,
  isDecision,
  isLive,
  isWaiting,
  type Message,
  type MessageChunk,
  messageOf,
  type MessagePart,
  newestRows,
  type Person,
  type Piece,
  pressedAt,
  type Row,
  rowAt,
  toolNameOf,
  withChunk,
} from "../../../history/internal.ts";
import type { Context } from "../../context.ts";
import { commitStep } from "../../progress.ts";
import type { ToolCall } from "../../turn-schema.ts";
import { startsTurn } from "../grouping.ts";
import type { Lease } from "../lease.ts";
import { phrasesIn } from "../phrases.ts";
import { ownSpanIn } from "../reply-ids.ts";
import { storedPieces } from "./pieces.ts";

// Asks a person about the calls at the end of an answer, and applies their decision to it (ADR 80).

/** The answer that a turn's message has decided. */
export interface Decided {
  readonly position: number;
  /** The calls that the turn must run. */
  readonly approved: readonly ToolCall[];
}

/** Returns what a call at the end of an answer needs from its person. Only a page that sees a call can run it. */
function needOf(part: MessagePart, at: number, { parts = [], account }: Partial<Message>): MessagePart["waitsFor"] {
  const { state, hidden, started, providerExecuted } = part;
  if (state === "approval-requested") return "approval";
  if (state !== "input-available" || (account ?? hidden ?? started) !== undefined || providerExecuted === true)
    return undefined;
  return parts.slice(at).some(({ type }) => type === "text") ? undefined : "result";
}

export const needsPerson = (message: Pick<Message, "parts" | "account">): boolean =>
  message.parts?.some((part, at) => needOf(part, at, message) !== undefined) === true;

/** Marks the calls that wait. Approvals also get a question with two buttons, for channels and the widget. */
export async function commitQuestion(person: Person, position: number): Promise<Row> {
  const row = (await rowAt(person, position)) as Row;
  const old = messageOf(row);
  const parts = (old.parts ?? []).map((part, at) => {
    const waitsFor = needOf(part, at, old);
    return waitsFor === undefined ? part : { ...part, waitsFor };
  });
  const asked = parts.filter(({ waitsFor }) => waitsFor === "approval");
  if (asked.some(({ providerExecuted }) => providerExecuted === true))
    throw invalidArgument("A tool that the model's provider runs needs approval. Run it in the bot instead");
  const { question, approve, deny } = phrasesIn(person.activity.language?.tag);
  // No line of indented JSON can begin with a backtick, so the input cannot leave its block.
  const fence = old.format === "markdown" ? ["```"] : [];
  const lines = asked.map((part) => [...fence, `${toolNameOf(part)} ${JSON.stringify(part.input, null, 1)}`, ...fence]);
  const text = [old.text?.trimEnd(), question, ...lines.map((each) => each.join("\n"))].filter(Boolean).join("\n\n");
  const choices = [
    { id: buttonId("approve", position), text: approve },
    { id: buttonId("deny", position), text: deny },
  ];
  commitStep(person, row, { type: "updated", message: { ...old, parts, ...(asked.length > 0 && { text, choices }) } });
  return (await rowAt(person, position)) as Row;
}

/** Applies the decision of a turn's message, and returns undefined if it comes too late or a second time. */
export async function decide(
  context: Context,
  person: Person,
  endpoint: string,
  decision: Message,
): Promise<Decided | undefined> {
  const position = pressedAt(decision);
  const row = await (position === undefined ? findRow(person, decision.replyTo ?? "") : rowAt(person, position));
  const span = row?.conversation === decision.conversation && ownSpanIn(person.existingKey, endpoint, row.id);
  if (row === undefined || !span || !isLive(row)) return undefined;
  let { parts = [] } = messageOf(row);
  if (!parts.some(({ decidedAt }) => decidedAt === decision.position)) {
    // Staff can ask for a new answer to any message, and any member can post to a group. Neither decides for the person.
    if (!parts.some(isWaiting) || (decision.asked ?? decision.byMember) !== undefined) return undefined;
    if (await hasWritten(person, decision, span.last)) return undefined;
    const chunks = parts.filter(isWaiting).map((part) => decisionOf(part, decision));
    parts = parts.map((part) => (isWaiting(part) ? { ...part, decidedAt: decision.position } : part));
    parts = await commitToAnswer(context, person, row, chunks, parts);
  }
  return { position: row.position, approved: parts.filter(isApproved).map(callOf) };
}

/** Returns whether the person has written something else between an answered message and a decision. */
async function hasWritten(person: Person, decision: Message, answered: number): Promise<boolean> {
  for await (const row of newestRows(person, person.tail.changed, decision.conversation)) {
    if (row.position <= answered) break;
    const message = messageOf(row);
    if (row.position < decision.position && startsTurn(message, row) && !isDecision(message)) return true;
  }
  return false;
}

/** Applies chunks to the calls of an answer that is complete, and returns its parts. */
export async function commitToAnswer(
  context: Context,
  person: Person,
  row: Row,
  chunks: readonly MessageChunk[],
  old = messageOf(row).parts ?? [],
): Promise<MessagePart[]> {
  const stored = (await storedPieces(context, person, { parts: old }, chunks, {}, [])) as MessageChunk[];
  const parts = stored.reduce(withChunk, old);
  if (stored.length > 0) commitStep(person, row, { type: "updated", message: { ...messageOf(row), parts } });
  return parts;
}

const callOf = (part: MessagePart): ToolCall => ({
  toolCallId: part.toolCallId ?? "",
  toolName: toolNameOf(part),
  input: part.input ?? null,
});

/** Stores the results of approved calls in the answer that has those calls, and returns the other pieces. */
export async function withoutLateResults(
  context: Context,
  person: Person,
  { decided }: Lease,
  own: readonly MessagePart[],
  pieces: readonly Piece[],
): Promise<readonly Piece[]> {
  if (decided === undefined) return pieces;
  const awaited = new Set<string | undefined>(decided.approved.map(({ toolCallId }) => toolCallId));
  // Some providers use the same ids in every response.
  for (const { toolCallId } of own) awaited.delete(toolCallId);
  const late = pieces.filter((piece): piece is MessageChunk => {
    if (typeof piece === "string") return false;
    if (piece.type.startsWith("tool-input-")) awaited.delete(piece.toolCallId);
    return piece.type.startsWith("tool-output-") && awaited.has(piece.toolCallId);
  });
  const row = late.length === 0 ? undefined : await rowAt(person, decided.position);
  if (row !== undefined && isLive(row)) await commitToAnswer(context, person, row, late);
  return pieces.filter((piece) => !late.includes(piece as MessageChunk));
}
