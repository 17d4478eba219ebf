import type { Command } from "commander";
import { examples, print } from "../../node/cli/output.ts";
import type { StreamingIo } from "../../node/cli/program.ts";
import { clientCommand, type ClientFlags, withHub } from "./client.ts";
import { formatTable } from "./format.ts";

/** Adds the command `cancel`. */
export function registerCancel(hub: Command, io: StreamingIo): void {
  clientCommand(hub, "cancel <person> <id>", "cancel a message that has not been sent, or fail if it is too late")
    .addHelpText("after", examples("hub cancel whatsapp:4915123456789 reminder-1017"))
    .action(async (person: string, id: string, flags: ClientFlags) => {
      const message = await withHub(flags, (at) => at.cancel(person, id));
      const row = { ...message, reason: message.error?.reason };
      print(io, flags.output, message, () => formatTable(["person", "id", "status", "reason"], [row]));
    });
}
