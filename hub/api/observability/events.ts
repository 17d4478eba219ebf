import type { OperationEvent, Tally } from "../../history/model/telemetry.ts";

// The types in which the API reports its requests.

/** A route of the API. Nothing in it comes from the request. */
export interface ObservedRoute {
  /** The name of the operation, such as `append`. */
  readonly id: string;
  /** The template, such as `/v1/people/{person}/messages`. */
  readonly path: string;
  /** Whether the route is a subscription, whose duration stays out of the latency histogram. */
  readonly isStream?: boolean | undefined;
  /** Probes and scrapes are logged at the level `debug` unless they fail. */
  readonly isProbe?: boolean | undefined;
}

/** One request or subscription. Set `route` once it is known, and add to `rows` and `bytes`. */
export interface Observation extends Tally {
  /** The caller's `X-Request-Id`, or a new one. */
  readonly requestId: string;
  /** The W3C trace context of the request's span, if it is traced. */
  readonly traceparent: string | undefined;
  route: ObservedRoute;
  /** Explains a rejection in the log. It must not contain personal data. */
  detail?: string;
  /** Reports the outcome of the request. Only the first call counts. */
  end(status: number, error?: unknown): void;
}

/** The event that describes a finished request to logs, metrics and traces. */
export interface FinishedRequest extends OperationEvent {
  readonly method: string;
  readonly route: string;
  readonly status: number;
}
