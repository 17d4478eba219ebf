import type { Command } from "commander";
import { ConcordError } from "../../contract/errors.ts";
import type { IndexStatus } from "../../contract/wire/query-types.ts";
import { addClientOptions, type ClientOptions, type CommandIo, withStore } from "../context.ts";
import { examples, print, shownText, table } from "../output.ts";
import { isPath } from "../row-flags.ts";

/** `concord index create`, `list`, `delete`. */
export function registerIndexes(program: Command, io: CommandIo): void {
  const index = program.command("index").description("create, list and delete the indexes that make --where fast");

  addClientOptions(index.command("create <name> <prefix> <path>"), io)
    .description("index one place in the JSON of the rows under a prefix; each member builds it in the background")
    .addHelpText(
      "after",
      examples("index create by-env services/ /env", `list services/ --where '{"/env": "prod"}' --explain`),
    )
    .action(async (name: string, prefix: string, path: string, options: ClientOptions) => {
      if (!isPath(path)) throw new ConcordError("CONCORD_USAGE", `<path> is "${path}", expected one such as /${path}`);
      const { revision } = await withStore(options, (store) => store.createIndex(name, { prefix, path }));
      print(io, options.output, { revision }, () => `OK, revision ${revision}\n`);
    });

  addClientOptions(index.command("list"), io)
    .description("list the indexes, with their state at the member that answers")
    .action(async (options: ClientOptions) => {
      const indexes = await withStore(options, (store) => store.indexes());
      print(io, options.output, { indexes }, () => indexTable(indexes));
    });

  addClientOptions(index.command("delete <name>"), io)
    .description("delete an index; queries then scan, and find the same rows")
    .action(async (name: string, options: ClientOptions) => {
      if (!(await withStore(options, (store) => store.deleteIndex(name))))
        throw new ConcordError("CONCORD_KEY_NOT_FOUND", `There is no index "${name}"; see "concord index list"`);
      print(io, options.output, { deleted: 1 }, () => "OK, 1 deleted\n");
    });
}

function indexTable(indexes: readonly IndexStatus[]): string {
  const cells = indexes.map(({ name, prefix, path, entries, bytes, state, reason }) => [
    ...[name, prefix, path].map((text) => (text === "" ? '""' : shownText(text))),
    String(entries ?? "-"),
    String(bytes ?? "-"),
    reason === "" ? state : `${state}: ${shownText(reason)}`,
  ]);
  return table([["NAME", "PREFIX", "PATH", "ENTRIES", "BYTES", "STATE"], ...cells]);
}
