import { registerNode } from "./cli/commands/node.ts";
import type { Registration } from "./cli/program.ts";

/** Adds `concord node`. This is the entry of a separate bundle, which shares no modules with its caller: see adr/0070. */
export const registerMember: Registration = registerNode(async (source, logger) => {
  const { NodeServer } = await import("./server.ts");
  return new NodeServer(source, logger);
});
