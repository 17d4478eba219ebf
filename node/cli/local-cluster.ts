import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, existsSync, mkdirSync, openSync, readdirSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { DEV_CLUSTER_TOKEN } from "../config/cluster-name.ts";
import { ConcordError } from "../../common/errors.ts";
import { packagePath } from "../../common/package.ts";

export interface LocalMember {
  readonly name: string;
  readonly dataDir: string;
  readonly logFile: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
}

/** The default distance between the client ports of two members: 2379, 12379, 22379. */
export const PORT_STEP = 10_000;
const MEMBERS_MAX = 6;

/** Returns the addresses and paths of the members of a local cluster. */
export function localMembers(options: {
  readonly directory: string;
  readonly members: number;
  readonly port: number;
  readonly portStep?: number;
}): LocalMember[] {
  const { directory, members, port, portStep = PORT_STEP } = options;
  if (!Number.isInteger(members) || members < 1 || members > MEMBERS_MAX)
    throw new ConcordError("CONCORD_USAGE", `--members is ${members}, expected an integer from 1 to ${MEMBERS_MAX}`);
  if (!Number.isInteger(port) || port < 1 || port + 1 + (members - 1) * portStep > 65_535)
    throw new ConcordError(
      "CONCORD_USAGE",
      `--port is ${port}, but all ports of the members must be from 1 to 65535. Change it, or lower --port-step`,
    );
  return Array.from({ length: members }, (_, position) => {
    const name = `n${position + 1}`;
    const client = port + position * portStep;
    return {
      name,
      dataDir: join(directory, name),
      logFile: join(directory, `${name}.log`),
      clientUrl: `http://127.0.0.1:${client}`,
      peerUrl: `http://127.0.0.1:${client + 1}`,
    };
  });
}

export function memberArguments(member: LocalMember, all: readonly LocalMember[]): string[] {
  return [
    "node",
    `--name=${member.name}`,
    `--data-dir=${member.dataDir}`,
    `--listen-client-urls=${member.clientUrl}`,
    `--advertise-client-urls=${member.clientUrl}`,
    `--listen-peer-urls=${member.peerUrl}`,
    `--initial-advertise-peer-urls=${member.peerUrl}`,
    `--initial-cluster=${all.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",")}`,
    `--initial-cluster-token=${DEV_CLUSTER_TOKEN}`,
  ];
}

/**
 * Starts a member as a child process that writes its output to its log file.
 *
 * @param defaults - variables that apply unless this process has them too
 */
export function startMember(
  member: LocalMember,
  all: readonly LocalMember[],
  defaults: NodeJS.ProcessEnv = {},
): ChildProcess {
  mkdirSync(member.dataDir, { recursive: true, mode: 0o700 });
  const log = openSync(member.logFile, "a");
  const launcher = packagePath("node/cli/concord.js");
  const child = spawn(process.execPath, [launcher, ...memberArguments(member, all)], {
    stdio: ["ignore", log, log, "ipc"],
    env: {
      // glibc would otherwise keep freed memory in eight arenas for each core.
      MALLOC_ARENA_MAX: "2",
      ...defaults,
      ...process.env,
      // The member exits with this process, and only this process reports to a service manager.
      _CONCORD_ENDS_WITH_PARENT: "yes",
      NOTIFY_SOCKET: "",
    },
  });
  closeSync(log);
  return child;
}

/** A cluster keeps the members that it was bootstrapped with. With a different set, it could wait forever. */
export function requireSameMembers(directory: string, members: readonly LocalMember[]): void {
  const found = existsSync(directory) ? readdirSync(directory).filter((name) => /^n\d$/.test(name)) : [];
  if (found.length === 0 || found.length === members.length) return;
  const others = found.length === 1 ? "one member" : `${found.length} members`;
  throw new ConcordError(
    "CONCORD_USAGE",
    `"${directory}" holds a cluster of ${others} (${found.sort().join(", ")}). Start it with --members ${found.length}, or a new one of ${members.length} with another --directory`,
  );
}

/** Rejects if one of the ports is already in use. */
export async function requireFreePorts(members: readonly LocalMember[]): Promise<void> {
  for (const url of members.flatMap(({ clientUrl, peerUrl }) => [clientUrl, peerUrl])) {
    const { hostname, port } = new URL(url);
    await new Promise<void>((resolve, reject) => {
      const server = createServer();
      server.once("error", () =>
        reject(new ConcordError("CONCORD_USAGE", `Port ${port} is already in use. Choose another one with --port`)),
      );
      server.listen(Number(port), hostname, () => server.close(() => resolve()));
    });
  }
}
