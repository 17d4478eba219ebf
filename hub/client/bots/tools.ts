import { invalidArgument } from "../../../common/errors.ts";
import type { ToolRequest, ToolVerdict } from "../../delivery/turn-schema.ts";
import { jsonOf, messageOf } from "./ui-chunks.ts";

// Wraps a bot's tools, so that the hub knows of each call before it runs (ADR 80).

export interface ToolOptions<Tools> {
  /** The tools that may run again if a crash has left the outcome of a call unknown, such as those that only read. */
  readonly repeat?: readonly (keyof Tools & string)[] | undefined;
}

type Execute = (input: unknown, options?: { toolCallId?: unknown }, ...rest: unknown[]) => unknown;
type Store = (call: Omit<ToolRequest, "lease">) => Promise<ToolVerdict>;

/** @param names - gets the names of the tools that are wrapped */
export function wrapped<Tools extends object>(
  tools: Tools,
  { repeat = [] }: ToolOptions<Tools>,
  names: Set<string>,
  store: Store,
): Tools {
  if (Array.isArray(tools)) throw invalidArgument("turn.tools got a list. Pass an object with a tool for each name");
  const unknown = repeat.find((name) => !Object.hasOwn(tools, name));
  if (unknown !== undefined) throw invalidArgument(`repeat names "${unknown}", which is not among the tools`);
  const entries = Object.entries(tools).map(([toolName, tool]: [string, Execute | { execute?: Execute }]) => {
    const execute = typeof tool === "function" ? tool : tool.execute?.bind(tool);
    names.add(toolName);
    // A tool without a function runs in the page.
    if (execute === undefined) return [toolName, tool];
    const stored = once(execute, { toolName, repeat: (repeat as readonly string[]).includes(toolName) }, store);
    return [toolName, typeof tool === "function" ? stored : { ...tool, execute: stored }];
  });
  return Object.fromEntries(entries) as Tools;
}

function once(execute: Execute, tool: { toolName: string; repeat: boolean }, store: Store): Execute {
  return async (input, options, ...rest) => {
    const toolCallId = typeof options?.toolCallId === "string" ? options.toolCallId : crypto.randomUUID();
    const call = { ...tool, toolCallId, input: jsonOf(input ?? null) };
    const { run, output: earlier, errorText } = await store(call);
    if (errorText !== undefined) throw new Error(errorText);
    if (!run) return earlier;
    let output: unknown;
    try {
      output = await execute(input, options, ...rest);
      // The last value of a generator is its result.
      if (Symbol.asyncIterator in Object(output)) for await (output of output as AsyncIterable<unknown>);
    } catch (error) {
      await store({ ...call, errorText: messageOf(error).toWellFormed() });
      throw error;
    }
    await store({ ...call, output: jsonOf(output ?? null) });
    return output;
  };
}
