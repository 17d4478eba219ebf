import type { Command } from "commander";
import type { Lock, LockOptions } from "../../client/store/acquire.ts";
import { holderLabel } from "../../client/store/program-name.ts";
import { addClientOptions, type CommandIo, withSession } from "../context.ts";
import { addHoldOptions, hold, type HoldFlags } from "../hold.ts";

export function registerLock(program: Command, io: CommandIo, setStatus: (status: number) => void): void {
  addHoldOptions(addClientOptions(program.command("lock <name> [command...]"), io), "lock")
    .description("hold a lock while a command runs (after --), or until Ctrl-C; etcdctl lock uses the same locks")
    .option(
      "--holder <label>",
      "label that identifies the holder to others; default: the command's name, the pid and the host",
    )
    .action(async (name: string, command: readonly string[], options: HoldFlags & { readonly holder?: string }) => {
      if (["list", "ls"].includes(name) && command.length === 0)
        io.stderr(`Note: this takes a lock named "${name}". To list locks, press Ctrl-C and run: concord locks\n`);
      // A command line that was quoted as one word by mistake must not reveal its arguments.
      const holder = options.holder ?? holderLabel(command[0]?.replace(/[\s=].*/s, "") ?? "concord lock");
      await withSession(options, async (store) => {
        const win = (wait: LockOptions): Promise<Lock> => store.lock(name, { ...wait, holder });
        setStatus(await hold(name, command, options, io, { win, keyVariable: "CONCORD_LOCK_KEY" }));
      });
    });
}
