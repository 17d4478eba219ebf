import { join } from "node:path";
import { loadConfiguration } from "../../../node/config/load.ts";
import { ConfigurationSource } from "../../../node/config/source.ts";
import { NodeServer } from "../../../node/server.ts";
import { replicaName } from "../../../node/storage/replica-name.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { freePort } from "../../support/free-port.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { staticFlags } from "./program.ts";

/** A single member of the current version in this process, as `concord node` runs it. */
export interface TodaysMember extends AsyncDisposable {
  readonly url: string;
}

/**
 * @param fill - populates the data directory before the start
 * @param flags - say how the member finds its cluster. The default is `staticFlags`, and to keep all history.
 */
export async function startTodaysMember(
  fill?: (dataDirectory: string) => unknown,
  flags?: readonly string[],
): Promise<TodaysMember> {
  const directory = join(temporaryFolder(), "data");
  await fill?.(directory);
  const url = `http://127.0.0.1:${await freePort()}`;
  const argv = [`--data-dir=${directory}`, `--listen-client-urls=${url}`];
  argv.push(...(flags ?? [...(await staticFlags()), "--auto-compaction-retention=0"]));
  const chosenName = argv.some((flag) => flag.startsWith("--join=")) ? replicaName(directory) : undefined;
  const server = new NodeServer(
    new ConfigurationSource(() => loadConfiguration(argv, {}, { chosenName })),
    SILENT_LOGGER,
  );
  await server.start();
  await server.ready();
  return { url, [Symbol.asyncDispose]: () => server.stop() };
}
