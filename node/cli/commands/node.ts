import { writeFileSync } from "node:fs";
import { setFlagsFromString } from "node:v8";
import { ETCD_API_VERSION } from "../../api/etcd/version.ts";
import { adviceFor } from "../../contract/advice.ts";
import { truncateText } from "../../../common/text/truncate.ts";
import { ConcordError, exitStatus } from "../../../common/errors.ts";
import { within } from "../../../common/timers.ts";
import { type Configuration, STOP_MAX_MS } from "../../config/configuration.ts";
import { addConfigurationOptions, configurationFrom } from "../../config/load.ts";
import { availableMemory } from "../../../common/memory-limit.ts";
import { ConfigurationSource } from "../../config/source.ts";
import { jsonLogger, type Logger } from "../../../common/observability/log.ts";
import { currentRequest, traceFields } from "../../observability/channels.ts";
import type { CommandIo } from "../context.ts";
import { allowBufferGrowth, collectUnderPressure } from "../memory-pressure.ts";
import type { Registration } from "../program.ts";
import { ServiceManager } from "../../../common/service-manager.ts";
import { surviveSignals } from "../../../common/signals.ts";

/** A running member: see `node/server.ts`. */
export interface RunningNode {
  readonly failed: Promise<Error>;
  start(): Promise<void>;
  ready(): Promise<void>;
  /** Reloads the configuration file and the certificates. */
  reload(): void;
  /** Moves its clients to other members. */
  drain(): Promise<void>;
  stop(): Promise<void>;
}

export type MakeNode = (source: ConfigurationSource, logger: Logger) => Promise<RunningNode>;

/** A slower shutdown is abandoned just before the caller's own timeout. */
const STOP_TIMEOUT_MS = STOP_MAX_MS - 200;
const EXIT_INTERNAL = 70;
const STDERR = 2;
/**
 * The heap growth allowed between full collections, in percent. By default, V8 lets the heap grow up to fourfold on a
 * large machine, which wastes memory on finished requests.
 */
const HEAP_GROWTH_PERCENT = 100;
/** Kubernetes limits a termination message to 4096 bytes, and JSON escaping can double the length. */
const TERMINATION_MESSAGE_BYTES = 2_000;

/** Runs one member until SIGTERM or SIGINT. Only SIGTERM waits for clients to move to other members. */
export function registerNode(make: MakeNode): Registration {
  return (program, { env }, setStatus) => {
    const command = program.command("node").description("run one member of a cluster; accepts etcd's flags");
    // After `node`, --version belongs to this command, because scripts use it to check etcd's version.
    program.enablePositionalOptions();
    command.version(
      versions(program.version()),
      "--version",
      "print the etcd API version and the Concord version, and exit",
    );
    command.option("--check-config", "check the configuration and exit; print nothing if it is valid");
    addConfigurationOptions(command).action(async (flags: Record<string, unknown>) => {
      const given = configurationFrom(flags, env);
      if (flags["checkConfig"] === true) return;
      const chosenName = await chosenNameOf(given);
      const source = new ConfigurationSource(() => configurationFrom(flags, env, { chosenName }));
      setStatus(await runNode(source, make, env));
    });
  };
}

/** Every line of the log has the member's name, so a replica chooses it before it starts. */
async function chosenNameOf({ joining, given, dataDir }: Configuration): Promise<string | undefined> {
  if (joining === undefined || given.name !== undefined) return undefined;
  const { replicaName } = await import("../../storage/replica-name.ts");
  return replicaName(dataDir);
}

/** Uses the format of `etcd --version`, because scripts parse its first line. */
function versions(own = ""): string {
  return [
    `etcd Version: ${ETCD_API_VERSION}`,
    `Concord Version: ${own}`,
    `Node.js Version: ${process.version}`,
    `Node.js OS/Arch: ${process.platform}/${process.arch}`,
  ].join("\n");
}

async function runNode(source: ConfigurationSource, make: MakeNode, env: CommandIo["env"]): Promise<number> {
  const { configuration } = source;
  const logger = jsonLogger({
    level: configuration.logLevel,
    fields: { member: configuration.name },
    context: () => traceFields(currentRequest.getStore()),
  });
  for (const warning of configuration.warnings)
    logger.warn("Configuration warning", { event: "configuration.warning", reason: warning });
  source.on("changed", () => logger.setLevel(configuration.logLevel));
  using manager = new ServiceManager(env, logger);
  const making = make(source, logger);
  const reload = (node: RunningNode): void => manager.reloading(() => node.reload());
  // A failure of `making` is reported below.
  using _signals = surviveSignals(STDERR, () => void making.then(reload, () => undefined));
  return await runUntilSignal(await making, source.configuration, logger, manager);
}

async function runUntilSignal(
  node: RunningNode,
  configuration: Configuration,
  logger: Logger,
  manager: ServiceManager,
): Promise<number> {
  const interrupted = signalled("SIGINT");
  const signal = Promise.race([interrupted, signalled("SIGTERM")]);
  try {
    await node.start();
  } catch (error) {
    return reportFatal(configuration, logger, error);
  }
  // This is set only after startup, because the data loaded then stays live and collecting would be wasted work.
  setFlagsFromString(`--heap-growing-percent=${HEAP_GROWTH_PERCENT}`);
  // V8 would allocate requests in the old generation once many have survived a collection, and they would die there.
  setFlagsFromString("--no-allocation-site-pretenuring");
  using _buffers = allowBufferGrowth();
  // At low rates, V8 would leave a request's path unoptimized for minutes.
  setFlagsFromString("--invocation-count-for-maglev=50 --minimum-invocations-after-ic-update=50");
  using _collector = collectUnderPressure(availableMemory());
  // Scripts that start etcd wait for this exact message.
  void node.ready().then(() => {
    logger.info("ready to serve client requests", { event: "member.ready", urls: configuration.advertiseClientUrls });
    manager.ready("Serving clients");
  });
  const ended = await Promise.race([signal, node.failed]);
  manager.stopping();
  if (ended instanceof Error) {
    await within(STOP_TIMEOUT_MS, node.stop());
    return reportFatal(configuration, logger, ended);
  }
  logger.info("Stopping", { event: "process.stopping", signal: ended });
  if (ended === "SIGTERM") await Promise.race([node.drain(), interrupted, node.failed]);
  const stopped = node.stop().then(() => true);
  if ((await within(STOP_TIMEOUT_MS, stopped)) === undefined)
    logger.warn("Shutdown timed out; exiting anyway", { event: "process.shutdown_timed_out" });
  return 0;
}

function signalled(name: NodeJS.Signals): Promise<NodeJS.Signals> {
  return new Promise((resolve) => process.on(name, () => resolve(name)));
}

/** Reports a fatal error in the log and, if configured, in the termination message. Returns the exit status. */
function reportFatal(configuration: Configuration, logger: Logger, error: unknown): number {
  const known = ConcordError.is(error) ? error : undefined;
  const message = error instanceof Error ? error.message : String(error);
  const why = known === undefined ? { error } : { code: known.code, reason: message, next: adviceFor(known.code) };
  logger.error("This member cannot continue", { event: "member.failed", ...why });
  if (configuration.terminationMessagePath !== "") {
    const text = JSON.stringify({
      code: known?.code ?? "CONCORD_INTERNAL",
      message: truncateText(message, TERMINATION_MESSAGE_BYTES),
    });
    try {
      writeFileSync(configuration.terminationMessagePath, `${text}\n`);
    } catch (cause) {
      logger.warn("Cannot write the termination message", {
        event: "process.termination_message_failed",
        reason: String(cause),
      });
    }
  }
  return known === undefined ? EXIT_INTERNAL : exitStatus(known.code);
}
