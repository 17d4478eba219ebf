import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../support/wait.ts";
import { FILLER } from "./data.ts";
import { sendHttp, type HttpRequest } from "./apis.ts";
import { get, type Headers, post } from "./http-requests.ts";
import { type ReleasedProgram, SLOW } from "./program.ts";
import type { Release } from "./release.ts";
import { type Exchange, Names } from "./replay.ts";

/** Writes the files of a release's folder. */
export class Recorder {
  readonly release: Release;

  constructor(release: Release) {
    this.release = release;
  }

  writeLines(name: string, lines: readonly unknown[]): void {
    // The day on which a token was last used changes when the tests use it.
    const lineOf = (line: unknown): string =>
      JSON.stringify(line, (field, value: unknown) => (field === "lastUsedOn" ? undefined : value));
    writeFileSync(this.release.path(name), lines.map((line) => `${lineOf(line)}\n`).join(""));
  }

  /** Records requests to the member at `url`, with placeholders for its names. */
  async record<Request, Reply>(
    name: string,
    url: string,
    requests: readonly Request[],
    query: (request: Request) => Promise<Reply>,
    headers: Headers = {},
  ): Promise<void> {
    const names = await Names.at(url, headers);
    await this.recordWith(name, requests, async (request) => names.hidden(await query(await names.filled(request))));
  }

  /** Sends the requests in order, and saves each with its response. */
  async recordWith<Request, Reply>(
    name: string,
    requests: readonly Request[],
    query: (request: Request) => Promise<Reply>,
  ): Promise<void> {
    const exchanges: Exchange<Request, Reply>[] = [];
    for (const request of requests) exchanges.push({ request, answer: await query(request) });
    this.writeLines(name, exchanges);
  }

  /** Log segments are mostly zeros, so they are archived as sparse files. */
  archive(directory: string, name: string): void {
    const options = ["--sparse", "--hole-detection=raw", "--owner=0", "--group=0", "--numeric-owner"];
    execFileSync("tar", [...options, "-czf", this.release.path(`${name}.tar.gz`), "-C", directory, "."]);
  }
}

/** @returns the response body of each request */
export async function writeAll(url: string, requests: readonly HttpRequest[]): Promise<readonly unknown[]> {
  const bodies: unknown[] = [];
  for (const request of requests) {
    const { status, body } = await sendHttp(url, request);
    if (status >= 300) throw new Error(`${request.method} ${request.path}: ${JSON.stringify(body)}`);
    bodies.push(body);
  }
  return bodies;
}

export async function revisionAt(url: string, headers: Headers = {}): Promise<number> {
  return ((await sendHttp(url, get("/admin/v1/status", headers))).body as { readonly revision: number }).revision;
}

/**
 * Fills the log until the member has deleted the segments with everything written so far. Otherwise a version that
 * cannot read the checkpoint could still pass the tests by replaying the log.
 */
export async function moveIntoCheckpoint(url: string, directory: string, headers: Headers = {}): Promise<void> {
  const marker = randomUUID();
  const log = join(directory, "log");
  const isInLog = (): boolean =>
    readdirSync(log).some((name) => name.endsWith(".wal") && readFileSync(join(log, name)).includes(marker));
  const compare = [{ keyText: marker, target: "exists", exists: true }];
  await writeAll(url, [post("/api/v1/txn", { compare, success: [{ delete: { keyText: marker } }] }, headers)]);
  if (!isInLog()) throw new Error(`The marker is not in ${log}: update this function for the release's log format`);
  await until(async () => {
    await writeAll(url, [{ ...FILLER, headers: { ...FILLER.headers, ...headers } }]);
    return !isInLog();
  }, SLOW);
}

/**
 * Starts a continuous backup.
 *
 * @param keyFlags - the flags for an encrypted backup
 * @returns a function that stops the backup once it has reached a revision
 */
export async function ship(
  program: ReleasedProgram,
  folder: string,
  flags: readonly string[],
  keyFlags: readonly string[] = [],
): Promise<(revision: number) => Promise<void>> {
  const shipper = program.start(["snapshot", "ship", folder, "--metrics-address=127.0.0.1:0", ...flags, ...keyFlags]);
  const verify = () => program.concord(["snapshot", "verify", folder, "-o", "json", ...keyFlags]);
  await until(async () => (await verify()).status === 0, SLOW);
  return async (revision) => {
    await until(
      async () => (JSON.parse((await verify()).out) as { readonly revision: number }).revision === revision,
      SLOW,
    );
    await shipper.stop("SIGTERM");
  };
}
