import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Child } from "../../support/child.ts";
import { freePort } from "../../support/free-port.ts";
import type { HubAddress } from "./hub-client.ts";
import { ready, type ReleasedProgram } from "./program.ts";
import type { Release } from "./release.ts";

export interface HubProgram extends HubAddress, AsyncDisposable {
  readonly child: Child;
}

/** Starts a hub in a process of its own, with a release's variables, configuration file and connector. */
export async function startHubProgram(
  program: ReleasedProgram,
  release: Release,
  dataDir: string,
  flags: readonly string[] = [],
): Promise<HubProgram> {
  const [listen, grpcAddress] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const addresses = [`--listen=${listen}`, `--listen-grpc=${grpcAddress}`];
  const child = program.start(["hub", ...addresses, `--data-dir=${dataDir}`, ...flags], {
    ...(release.json("hub/variables.json") as Readonly<Record<string, string>>),
    CONCORD_HUB_CONFIG_FILE: release.path("hub/config.yaml"),
    CONCORD_HUB_CONNECTORS: release.path("hub/connector.js"),
  });
  const url = `http://${listen}`;
  await ready(child, `${url}/readyz`);
  const root = readFileSync(join(dataDir, "store/root-token"), "utf8").trim();
  return { url, grpcAddress, dataDir, root, child, [Symbol.asyncDispose]: () => child[Symbol.asyncDispose]() };
}
