import { Argument, type Command } from "commander";
import { examples, print } from "../../node/cli/output.ts";
import type { StreamingIo } from "../../node/cli/program.ts";
import type { PersonInfo } from "../history/model/schema.ts";
import { clientCommand, type ClientFlags, withHub } from "./client.ts";
import { formatTable } from "./format.ts";

/** Adds the command `person`, with `show` and `handle`. */
export function registerPeople(hub: Command, io: StreamingIo): void {
  const parent = hub.command("person").description("people, and whether a bot or a human answers them");
  const show = (info: PersonInfo, { output }: ClientFlags): void =>
    print(io, output, info, () => formatTable(["name", "handledBy", "changed"], [{ handledBy: "bot", ...info }]));
  clientCommand(parent, "show <person>", "show who handles a person").action(
    async (person: string, flags: ClientFlags) => show(await withHub(flags, (at) => at.getPerson(person)), flags),
  );
  clientCommand(parent, "handle <person>", "hand a person over to a human, or back to the bots")
    .addArgument(new Argument("<by>", "who answers from now on").choices(["bot", "human"]))
    .addHelpText("after", examples("hub person handle sandbox:ann human"))
    .action(async (person: string, handledBy: "bot" | "human", flags: ClientFlags) =>
      show(await withHub(flags, (at) => at.updatePerson(person, { handledBy })), flags),
    );
}
