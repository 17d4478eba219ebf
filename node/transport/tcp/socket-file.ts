import { unlink } from "node:fs/promises";
import { connect } from "node:net";

/** Removes a socket file that has no listener, such as one left behind by a killed process. */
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
