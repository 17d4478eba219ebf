import { once } from "node:events";
import { type Command, Option } from "commander";
import type { CommandIo } from "../../node/cli/context.ts";
import { ServiceManager } from "../../node/cli/service-manager.ts";
import { surviveSignals } from "../../node/cli/signals.ts";
import { durationWithDaysMs, listenAddress, readBoolean } from "../../node/config/values.ts";
import { ConcordError, exitStatus } from "../../node/contract/errors.ts";
import { jsonLogger, type LogLevel } from "../../node/observability/log.ts";
import type { HubSettings } from "../server.ts";
import { DATA_DIR_DEFAULT, integer, LISTEN_DEFAULT, option, type Parser, TEXT } from "./options.ts";

/** Every acknowledged change is durable, so a stop can be cut short. Kubernetes kills a pod after 30 seconds. */
const STOP_MAX_MS = 25_000;

const ADDRESS: Parser = {
  expected: `host:port, such as ${LISTEN_DEFAULT} or [::1]:8480`,
  parse(text) {
    if (!/^(\[[\da-f:.]+\]|[\w.-]*):\d{1,5}$/i.test(text)) return undefined;
    const { host, port } = listenAddress(`http://${text}`);
    return port > 65_535 ? undefined : { host: host || "0.0.0.0", port };
  },
};
const DURATION: Parser = {
  expected: "a positive duration, such as 30s, 5m, 12h or 730d",
  parse: (text) => durationWithDaysMs(text) || undefined,
};
const LIST: Parser = { expected: "a list", parse: (text) => text.split(/[\s,]+/).filter((entry) => entry !== "") };
const BOOLEAN: Parser = { expected: "true or false", parse: readBoolean };
const RATE = integer(0, 1_000_000_000);

const choice = (flags: string, description: string, choices: readonly string[], fallback: string): Option =>
  new Option(flags, description).choices(choices).default(fallback);

/** The one definition of the server's flags. The help, the variables and the manual are derived from it. */
export function addServerOptions(command: Command): void {
  const options = [
    option("--listen <host:port>", "address of the API; any other than loopback needs TLS", ADDRESS, LISTEN_DEFAULT),
    option("--listen-grpc <host:port>", "address of the gRPC API, which is off by default", ADDRESS),
    option("--cert-file <path>", "certificate for TLS 1.3 (PEM), reloaded when it changes", TEXT),
    option("--key-file <path>", "private key of the certificate (PEM)", TEXT),
    option("--allow-plain-http [boolean]", "serve other machines without TLS, as behind a proxy", BOOLEAN).preset(
      "true",
    ),
    option("--allow-origins <origin,...>", "web pages that may call the API", LIST),
    option("--data-dir <path>", "directory for the store, history, audit log and key", TEXT, DATA_DIR_DEFAULT),
    option("--history <path>", "another directory for the history, or s3://<bucket>/<prefix>", TEXT),
    option("--flush-after <duration>", "quiet time before a person's changes go to Parquet", DURATION, "5m"),
    option("--keep-history <duration>", "delete messages older than this, such as 730d", DURATION),
    choice("--encryption <mode>", "encrypt stored messages with a key for each person", ["on", "off"], "on"),
    option("--encryption-key-file <path>", "another place for the key that encrypts people's keys", TEXT),
    option(
      "--partitions <number>",
      "partitions of the journal; changes only while it is empty",
      integer(1, 1024),
      "16",
    ),
    option("--prefix <key>", "prefix of the hub's keys and permissions in the store", TEXT, "hub/"),
    option("--store-url <url>", "address of the hub's store; by default, a socket in the data directory", TEXT),
    choice("--auth <mode>", "require a token with every request", ["on", "off"], "on"),
    option("--person-issuer <url>", "OpenID provider whose JWTs open a person's history", TEXT),
    option("--person-audience <name>", "audience that these JWTs must have", TEXT),
    option("--person-rate <number>", "requests a minute with one person's tokens; 0 is unlimited", RATE, "100"),
    option("--user-rate <number>", "requests a minute of one user; unlimited by default", RATE),
    option("--total-rate <number>", "requests a minute of all callers; unlimited by default", RATE),
    choice("--log-level <level>", "least severe level to log", ["debug", "info", "warn", "error"], "info"),
  ];
  for (const each of options) command.addOption(each);
}

export type ServerFlags = HubSettings & { readonly logLevel: LogLevel };

/** Runs a hub until SIGTERM or SIGINT, or until its store fails. Returns the exit status. */
export async function serve(flags: ServerFlags, io: CommandIo): Promise<number> {
  const logger = jsonLogger({ level: flags.logLevel });
  const interrupted = once(io.interrupted(), "abort");
  using manager = new ServiceManager(io.env, logger);
  using _signals = surviveSignals(process.stderr.fd, () => manager.reloading());
  const { startHub } = await import("../server.ts");
  const hub = await startHub(flags, io.env, logger);
  io.stdout(`The hub is ready at ${hub.url}\n`);
  if (hub.grpcAddress !== undefined) io.stdout(`gRPC is at ${hub.grpcAddress}\n`);
  if (flags.auth === "off") io.stdout("Auth is off: anyone who can connect can read and erase every history\n");
  else if (hub.rootTokenFile !== undefined) io.stdout(`Root's token is in ${hub.rootTokenFile}\n`);
  io.stdout(`Users and tokens are managed at the store: ${hub.storeUrl}\n`);
  manager.ready("Serving clients");

  const failure = await Promise.race([hub.failed, interrupted.then(() => undefined)]);
  const code = ConcordError.is(failure) ? failure.code : "CONCORD_INTERNAL";
  const status = failure === undefined ? 0 : exitStatus(code);
  if (failure === undefined) logger.info("Stopping");
  else logger.error("The hub cannot continue, because its store failed", { code, reason: failure.message });
  manager.stopping();
  const exit = (): void => {
    logger.warn("The stop was cut short");
    process.exit(status);
  };
  io.interrupted().addEventListener("abort", exit);
  setTimeout(exit, STOP_MAX_MS).unref();
  await hub.close();
  return status;
}
