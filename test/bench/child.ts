import type { Serializable } from "node:child_process";
import { Child } from "../support/child.ts";

/** Starts a script that exchanges messages with this process, and shares its output. */
export const startScript = (path: string, ...args: readonly string[]): Child =>
  Child.node([path, ...args], { stdio: ["ignore", "inherit", "inherit", "ipc"] });

/** Sends a message to a script, and resolves with its response. */
export function ask<Response>(child: Child, request: Serializable): Promise<Response> {
  child.process.send(request);
  return child.message();
}

/** Runs a script that prints its result as JSON. It may call `gc`. */
export async function resultOf<Result>(path: string, ...args: readonly string[]): Promise<Result> {
  return JSON.parse(await Child.node(["--expose-gc", path, ...args]).output()) as Result;
}
