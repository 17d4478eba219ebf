import type { ChatMessage } from "../client/chat.ts";
import type { MessageFile } from "../history/model/schema.ts";
import type { Step } from "./steps.ts";

// Translates messages into the AI SDK's UI messages, and their growth into its chunks. The types are our own, so that
// the package does not depend on one version of the SDK.

type TextPart = { type: "text" | "reasoning"; text: string; state: "streaming" | "done" };
type FilePart = { type: "file"; mediaType: string; filename?: string; url: string };
type ToolPart = { type: `tool-${string}`; toolCallId: string; input: unknown; providerExecuted: true } & (
  | { state: "input-available" }
  | { state: "output-available"; output: unknown }
  | { state: "output-error"; errorText: string }
);
export type Part = (TextPart & { type: "text" }) | (TextPart & { type: "reasoning" }) | FilePart | ToolPart;

export interface HubMessageMetadata extends Pick<ChatMessage, "status" | "time" | "sender" | "stopped"> {
  /** The ids of all versions of the message, including this one, if it has others. */
  readonly versions?: readonly string[];
  /** Why the message is `unsent`. */
  readonly problem?: string;
}

export interface HubUIMessage {
  id: string;
  role: "user" | "assistant";
  metadata: HubMessageMetadata;
  parts: Part[];
}

export type Chunk =
  | { type: "start"; messageId: string }
  | { type: "start-step" | "reset-step" | "finish" }
  | { type: "message-metadata"; messageMetadata: HubMessageMetadata }
  | { type: "text-start" | "text-end" | "reasoning-start" | "reasoning-end"; id: string }
  | { type: "text-delta" | "reasoning-delta"; id: string; delta: string }
  | { type: "tool-input-available"; toolCallId: string; toolName: string; input: unknown; providerExecuted: true }
  | { type: "tool-output-available"; toolCallId: string; output: unknown; providerExecuted: true }
  | { type: "tool-output-error"; toolCallId: string; errorText: string; providerExecuted: true }
  | FilePart
  | { type: "error"; errorText: string };

/** The messages of tools and of the system are for the model. */
export const isShown = ({ role = "assistant" }: ChatMessage): boolean => role === "user" || role === "assistant";

export function toUIMessage(
  message: ChatMessage,
  versions: readonly string[] | undefined,
  urlOf: (file: MessageFile) => string,
): HubUIMessage {
  const { id, role, status, time, sender, stopped, problem, files = [] } = message;
  const facts = { ...(sender !== undefined && { sender }), ...(stopped && { stopped }), ...(versions && { versions }) };
  const attached = files.map((file): Part => {
    const { name: filename, type: mediaType = "application/octet-stream" } = file;
    return { type: "file", mediaType, ...(filename !== undefined && { filename }), url: urlOf(file) };
  });
  return {
    id,
    role: role === "user" ? role : "assistant",
    metadata: { status, time, ...facts, ...(problem && { problem: problem.message }) },
    parts: [...attached, ...writtenParts(message)],
  };
}

function writtenParts({ text = "", content, status, role }: ChatMessage): Part[] {
  const { concordSteps: steps } = Object(content) as { concordSteps?: unknown };
  const parts: Part[] = [];
  let from = 0;
  const addText = (to: number): void => {
    const words = from === 0 ? text.slice(0, to) : text.slice(from, to).trimStart();
    if (words !== "") parts.push({ type: "text", text: words, state: "done" });
    from = Math.max(from, to);
  };
  for (const step of role !== "user" && Array.isArray(steps) ? (steps as (Partial<Step> | null)[]) : []) {
    const { at = 0 } = step ?? {};
    // The text before a step can arrive after it.
    if (at > text.length && status === "open") break;
    addText(at);
    if (step?.type === "reasoning") parts.push({ type: "reasoning", text: String(step.text), state: "done" });
    if (step?.type !== "tool") continue;
    const call = {
      type: `tool-${step.name}`,
      toolCallId: String(step.id),
      input: step.input,
      providerExecuted: true,
    } as const;
    const errorText = step.error ?? (status === "open" ? undefined : "The answer has ended before the tool did");
    if ("output" in step) parts.push({ ...call, state: "output-available", output: step.output });
    else
      parts.push(
        errorText === undefined ? { ...call, state: "input-available" } : { ...call, state: "output-error", errorText },
      );
  }
  addText(text.length);
  const last = parts.at(-1);
  if (status === "open" && last !== undefined && "text" in last) last.state = "streaming";
  return parts;
}

/** Returns the chunks that turn one list of parts into another. After a bot's restart, they start again. */
export function chunksBetween(old: readonly Part[], parts: readonly Part[]): Chunk[] {
  const isContinued = old.every((part, at) => continues(part, parts[at]));
  const chunks = parts.flatMap((part, at) => chunksOf(isContinued ? old[at] : undefined, part, String(at)));
  return isContinued ? chunks : [{ type: "reset-step" }, ...chunks];
}

function continues(old: Part, part: Part | undefined): boolean {
  if (part?.type !== old.type) return false;
  if ("text" in old && "text" in part)
    return old.state === "done" ? part.text === old.text && part.state === "done" : part.text.startsWith(old.text);
  if ("toolCallId" in old && "toolCallId" in part)
    return old.toolCallId === part.toolCallId && (old.state === "input-available" || old.state === part.state);
  return true;
}

function chunksOf(old: Part | undefined, part: Part, id: string): Chunk[] {
  if (part.type === "file") return old === undefined ? [part] : [];
  const chunks: Chunk[] = [];
  const isChanged = old === undefined || !("state" in old) || old.state !== part.state;
  if ("text" in part) {
    const delta = part.text.slice(old !== undefined && "text" in old ? old.text.length : 0);
    if (old === undefined) chunks.push({ type: `${part.type}-start`, id });
    if (delta !== "") chunks.push({ type: `${part.type}-delta`, id, delta });
    if (isChanged && part.state === "done") chunks.push({ type: `${part.type}-end`, id });
    return chunks;
  }
  const call = { toolCallId: part.toolCallId, providerExecuted: true } as const;
  if (old === undefined)
    chunks.push({
      type: "tool-input-available",
      ...call,
      toolName: part.type.slice("tool-".length),
      input: part.input,
    });
  if (isChanged && part.state === "output-available")
    chunks.push({ type: "tool-output-available", ...call, output: part.output });
  if (isChanged && part.state === "output-error")
    chunks.push({ type: "tool-output-error", ...call, errorText: part.errorText });
  return chunks;
}
