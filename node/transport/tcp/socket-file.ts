import { unlink } from "node:fs/promises";
import { connect } from "node:net";

/** Removes the file of a socket that nobody listens on any more: a process that was killed leaves it behind. */
export async function removeStaleSocket(path: string): Promise<void> {
  const reason = await new Promise<string | undefined>((resolve) => {
    const socket = connect(path, () => {
      socket.destroy();
      resolve(undefined);
    });
    socket.once("error", ({ code }: NodeJS.ErrnoException) => resolve(code));
  });
  if (reason === "ECONNREFUSED") await unlink(path);
}
