import type { ChildProcess } from "node:child_process";

/** Resolves with the next message of a forked process, and rejects if the process exits first. */
export async function responseOf<Response>(child: ChildProcess): Promise<Response> {
  return new Promise((resolve, reject) => {
    const onExit = (): void => reject(new Error("A measured process has exited. Its error is above"));
    child.once("exit", onExit).once("message", (response) => {
      child.off("exit", onExit);
      resolve(response as Response);
    });
  });
}
