import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadConfiguration } from "../../../node/config/load.ts";
import { ConfigurationSource } from "../../../node/config/source.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { NodeServer } from "../../../node/server.ts";
import { freePort } from "../../support/free-port.ts";

/** A single member of the current version in this process, as `concord node` runs it. */
export class TodaysMember implements AsyncDisposable {
  readonly url: string;
  readonly #server: NodeServer;
  readonly #directory: string;

  private constructor(url: string, directory: string, server: NodeServer) {
    this.url = url;
    this.#directory = directory;
    this.#server = server;
  }

  /** @param fill - populates the data directory before the start */
  static async start(fill: (dataDirectory: string) => unknown = () => undefined): Promise<TodaysMember> {
    const directory = mkdtempSync(join(tmpdir(), "concord-released-"));
    await fill(join(directory, "data"));
    const [url, peerUrl] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`];
    const flags = ["--name=n1", `--data-dir=${join(directory, "data")}`, "--auto-compaction-retention=0"];
    const addresses = [`--listen-client-urls=${url}`, `--listen-peer-urls=${peerUrl}`];
    const load = () => loadConfiguration([...flags, ...addresses], {});
    const member = new TodaysMember(url, directory, new NodeServer(new ConfigurationSource(load), SILENT_LOGGER));
    await member.#server.start();
    await member.#server.ready();
    return member;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.stop();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
