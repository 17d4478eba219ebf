import { freePort } from "../../support/free-port.ts";
import type { Release } from "./release.ts";
import { commandLine, type CommandLine } from "./sessions.ts";

// The data of a replica that has founded its cluster with `--join`, and the commands that show it.

/** Each start has another peer address, as a replica may. */
export async function joinFlags(release: Release, mayFound: boolean): Promise<readonly string[]> {
  const address = `127.0.0.1:${await freePort()}`;
  const files = [
    `--config-file=${release.path("joining.yaml")}`,
    `--cluster-secret-file=${release.path("cluster-secret.txt")}`,
  ];
  return [...files, `--join=${address}`, `--listen-peer-urls=https://${address}`, `--found=${mayFound}`];
}

/** A program that leaves a failed, a delayed and a waiting job in a work queue. */
export const producerOf = (url: string): string => `
  import { connect } from "concord-kv/client";
  await using client = await connect({ endpoints: ["${url}"] });
  const emails = client.queue("emails/");
  await emails.add({ to: "nobody" }, { id: "failed" });
  const stop = new AbortController();
  const options = { maxAttempts: 1, signal: stop.signal, onError: () => stop.abort() };
  await emails.work(() => Promise.reject(new Error("No such mailbox")), options);
  await emails.add({ to: "ann" }, { id: "delayed", delayMs: 864_000_000 });
  await emails.add({ to: "bob" }, { id: "waiting" });`;

export const JOINED_COMMANDS: readonly CommandLine[] = [
  "queue list",
  "queue jobs emails/ failed",
  "queue retry emails/ --all",
  "queue promote emails/ delayed",
  "queue delete emails/ waiting",
  "queue retry emails/ unknown",
  "queue jobs emails/ waiting --limit 5",
].map((line) => commandLine(`${line} -o json`));

/** What identifies a replica and its cluster in its status. */
export interface Identity {
  readonly clusterId: string;
  readonly id: string;
  readonly name: string;
}
