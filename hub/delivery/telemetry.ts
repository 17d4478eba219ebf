import { channel, type Channel } from "node:diagnostics_channel";

/** A finished step of a delivery. It never contains an address, content or a secret. */
export interface DeliveryEvent {
  /** `webhook` is a call to an endpoint. The other steps belong to an account. */
  readonly step: "send" | "receive" | "receipt" | "download" | "poll" | "check" | "webhook";
  /** The name of the account or endpoint. */
  readonly target: string;
  readonly result: "ok" | "retry" | "failed";
  /** The reason of a failure, or the cause of a retry. */
  readonly reason?: string | undefined;
  /** The channel's error code, or the HTTP status. */
  readonly code?: string | undefined;
  readonly durationMs: number;
  /** How long the message or event had waited before this step began. */
  readonly waitedMs?: number | undefined;
  /** The trace of the request that sent the message. */
  readonly traceparent?: string | undefined;
}

/** Publishes every finished step of every hub in this process. Subscribers run synchronously. */
export const DELIVERIES = channel("concord:hub:delivery") as Channel<unknown, DeliveryEvent>;
