import type { Logger } from "../../common/observability/log.ts";
import { loadConfiguration } from "../../node/config/load.ts";
import { ConfigurationSource } from "../../node/config/source.ts";
import { NodeServer } from "../../node/server.ts";
import { freeUrl } from "./free-port.ts";
import { SILENT_LOGGER } from "./silent-logger.ts";

export interface StartedMember {
  readonly server: NodeServer;
  readonly client: string;
  readonly peer: string;
}

/** Creates a member in this process, as `concord node` does with these flags. */
export function createMember(flags: readonly string[], logger: Logger = SILENT_LOGGER): NodeServer {
  return new NodeServer(new ConfigurationSource(() => loadConfiguration(flags, {})), logger);
}

/** Starts a member on free ports. It may not be ready yet, and the caller must stop it. */
export async function startMember(dataDir: string, ...flags: string[]): Promise<StartedMember> {
  const [client, peer] = [await freeUrl(), await freeUrl()];
  const server = createMember([
    `--data-dir=${dataDir}`,
    `--listen-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
    ...flags,
  ]);
  await server.start();
  return { server, client, peer };
}
