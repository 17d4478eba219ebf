import type { Command } from "commander";
import { invariant } from "../../common/assert.ts";
import { examples, print } from "../../node/cli/output.ts";
import type { StreamingIo } from "../../node/cli/program.ts";
import { clientCommand, type ClientFlags, withHub } from "./client.ts";
import { oneLine } from "./format.ts";

export const quoted = (names: readonly string[]): string => names.map((name) => `"${oneLine(name)}"`).join(", ");

/** Adds `link` and `unlink` to the command `person`. */
export function registerLinks(hub: Command, io: StreamingIo): void {
  const parent = hub.commands.find((each) => each.name() === "person");
  invariant(parent !== undefined, "The command person must be registered first");
  clientCommand(parent, "link <person> <other>", "record that two histories belong to one human")
    .addHelpText("after", examples("hub person link whatsapp:4915123456789 web:1017"))
    .action(async (person: string, other: string, flags: ClientFlags) => {
      const info = await withHub(flags, (at) => at.link(person, other));
      print(io, flags.output, info, () => `${quoted([info.name])} is linked to ${quoted(info.linked ?? [])}\n`);
    });
  clientCommand(parent, "unlink <person> <other>", "remove the link between two histories").action(
    async (person: string, other: string, flags: ClientFlags) => {
      await withHub(flags, (at) => at.unlink(person, other));
      print(
        io,
        flags.output,
        { person, other },
        () => `There is no link between ${quoted([person])} and ${quoted([other])} now\n`,
      );
    },
  );
}
