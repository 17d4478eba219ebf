import { diag, DiagLogLevel, type Tracer, trace } from "@opentelemetry/api";
import { getStringFromEnv, setGlobalErrorHandler } from "@opentelemetry/core";
import { OTLPTraceExporter as GrpcExporter } from "@opentelemetry/exporter-trace-otlp-grpc";
import { OTLPTraceExporter as JsonExporter } from "@opentelemetry/exporter-trace-otlp-http";
import { OTLPTraceExporter as ProtobufExporter } from "@opentelemetry/exporter-trace-otlp-proto";
import {
  resourceAttributesEnvDetector,
  resourceFromAttributes,
  serviceNameEnvDetector,
} from "@opentelemetry/resources";
import { NodeSDK, type NodeSDKConfiguration } from "@opentelemetry/sdk-node";
import {
  AlwaysOffSampler,
  ParentBasedSampler,
  type Sampler,
  type SamplingResult,
  type SpanExporter,
  TraceIdRatioBasedSampler,
} from "@opentelemetry/sdk-trace";
import type { Logger } from "./log.ts";
import { type TraceVariables, traceVariables, withoutPassword } from "./trace-variables.ts";

export interface SpanSenderOptions {
  /** The OTLP endpoint without a path, such as `http://localhost:4318`. If empty, OpenTelemetry's variables apply. */
  readonly endpoint: string;
  readonly serviceName: string;
  readonly instanceId: string;
  readonly version: string;
  /** Sampling rate of root spans. Spans with a sampled parent are always sampled. */
  readonly samplesPerMillion: () => number;
  readonly logger: Pick<Logger, "info" | "warn">;
}

/** Default service names, which environment variables may override. */
const SERVICE_NAMES: readonly string[] = ["concord", "concord-hub", "concord-operator"];
/** Time allowed for flushing spans on shutdown. */
const CLOSE_MS = 1_000;

/**
 * Samples a process's spans and exports them with the OpenTelemetry SDK, for members and the operator. The SDK reads
 * its standard variables itself: `OTEL_SDK_DISABLED`, `OTEL_RESOURCE_ATTRIBUTES`, `OTEL_TRACES_SAMPLER`, `OTEL_BSP_*`,
 * `OTEL_EXPORTER_OTLP_HEADERS` and others.
 */
export class SpanSender {
  readonly tracer: Tracer;
  readonly #sdk: NodeSDK | undefined;

  constructor(options: SpanSenderOptions) {
    const warn = (reason: string): void =>
      options.logger.warn("Tracing configuration warning", { event: "tracing.configuration_warning", reason });
    const variables = traceVariables(options.endpoint, process.env);
    for (const reason of variables.warnings) warn(reason);
    // The SDK has one global provider. If members share a process, each gets its tracer before the next starts.
    trace.disable();
    try {
      using _variables = overrideEnvironment(variables.overrides);
      using _warnings = forwardWarnings(warn);
      if (variables.exporters.length > 0) this.#sdk = startSdk(options, variables);
    } catch (error) {
      warn(`Tracing is disabled (${String(error)}); correct the OTEL_* environment variables`);
    }
    this.tracer = trace.getTracer("concord", options.version);
  }

  /** Flushes the remaining spans, for at most `CLOSE_MS`. */
  async close(): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<void>((resolve) => (timer = setTimeout(resolve, CLOSE_MS)));
    await Promise.race([this.#sdk?.shutdown().catch(() => undefined), late]);
    clearTimeout(timer);
  }
}

function startSdk(options: SpanSenderOptions, variables: TraceVariables): NodeSDK {
  const { serviceName, instanceId, version, samplesPerMillion, logger } = options;
  const isOtlpOnly = variables.exporters.join() === "otlp";
  const configuration: Partial<NodeSDKConfiguration> = {
    resource: resourceFromAttributes({
      "service.name": serviceName,
      "service.instance.id": instanceId,
      "service.version": version,
    }),
    // The other detectors are opt-in, because their attributes change with each start or contain the command line.
    ...(getStringFromEnv("OTEL_NODE_RESOURCE_DETECTORS") === undefined
      ? { resourceDetectors: [resourceAttributesEnvDetector, serviceNameEnvDetector] }
      : {}),
    ...(SERVICE_NAMES.includes(serviceName) ? {} : { serviceName }),
    ...(getStringFromEnv("OTEL_TRACES_SAMPLER") === undefined
      ? { sampler: new ParentBasedSampler({ root: new RateSampler(samplesPerMillion) }) }
      : {}),
    ...(isOtlpOnly ? { traceExporter: exporterOf(variables, logger) } : {}),
    // Metrics are read from /metrics, logs from standard output.
    metricReaders: [],
    logRecordProcessors: [],
    textMapPropagator: null,
  };
  // Exporters that the SDK creates report only their failures.
  let lastFailure = "";
  setGlobalErrorHandler((error) => {
    const reason = typeof error === "string" ? error : (error.message ?? "");
    if (!isOtlpOnly && reason !== lastFailure)
      logger.warn("Cannot export traces", { event: "tracing.export_failed", reason });
    lastFailure = reason;
  });
  const sdk = new NodeSDK(configuration);
  sdk.start();
  return sdk;
}

/** The SDK reads `process.env` itself, synchronously while it starts. */
function overrideEnvironment(overrides: Readonly<Record<string, string>>): Disposable {
  const before = Object.keys(overrides).map((name) => [name, process.env[name]] as const);
  Object.assign(process.env, overrides);
  return {
    [Symbol.dispose]() {
      for (const [name, value] of before)
        if (value === undefined) Reflect.deleteProperty(process.env, name);
        else process.env[name] = value;
    },
  };
}

/** Reports values that the SDK ignores, such as a non-numeric timeout. With `OTEL_LOG_LEVEL` it prints them itself. */
function forwardWarnings(warn: (reason: string) => void): Disposable | undefined {
  if (getStringFromEnv("OTEL_LOG_LEVEL") !== undefined) return undefined;
  const report = (message: string): void => {
    // This is expected when several members share a process.
    if (!message.includes("duplicate registration")) warn(message);
  };
  diag.setLogger({ error: report, warn: report, info: report, debug: report, verbose: report }, DiagLogLevel.WARN);
  return { [Symbol.dispose]: () => diag.disable() };
}

/** Samples at a rate per million that can change at runtime. */
class RateSampler implements Sampler {
  readonly #samplesPerMillion: () => number;
  #rate = 0;
  #sampler: Sampler = new AlwaysOffSampler();

  constructor(samplesPerMillion: () => number) {
    this.#samplesPerMillion = samplesPerMillion;
  }

  shouldSample(...request: Parameters<Sampler["shouldSample"]>): SamplingResult {
    const rate = this.#samplesPerMillion();
    if (rate !== this.#rate) {
      this.#rate = rate;
      this.#sampler = rate === 0 ? new AlwaysOffSampler() : new TraceIdRatioBasedSampler(rate / 1e6);
    }
    return this.#sampler.shouldSample(...request);
  }

  toString(): string {
    return `RateSampler{${this.#rate}}`;
  }
}

/** Reports when spans cannot be sent, and when they can again; the process continues either way. */
function exporterOf({ protocol, url }: TraceVariables, logger: SpanSenderOptions["logger"]): SpanExporter {
  const Exporter = protocol === "grpc" ? GrpcExporter : protocol === "http/protobuf" ? ProtobufExporter : JsonExporter;
  const inner: SpanExporter = new Exporter();
  const endpoint = withoutPassword(url);
  let failing = false;
  return {
    export: (spans, done) =>
      inner.export(spans, (result) => {
        const fails = result.error !== undefined;
        if (fails && !failing)
          logger.warn("Cannot export traces", {
            event: "tracing.export_failed",
            endpoint,
            reason: String(result.error),
          });
        if (!fails && failing)
          logger.info("Trace export has recovered", { event: "tracing.export_recovered", endpoint });
        failing = fails;
        done(result);
      }),
    forceFlush: () => inner.forceFlush?.() ?? Promise.resolve(),
    shutdown: () => inner.shutdown(),
  };
}
