/**
 * The client of a messaging hub.
 *
 * @packageDocumentation
 */
import { type ConnectOptions, RemoteBackend } from "../history/client/remote.ts";
import { Hub } from "./hub.ts";

export { ConcordError, type ErrorCode } from "../../common/errors.ts";
export type * from "./chat.ts";
export { type CallOptions, Hub, type SendOptions } from "./hub.ts";
export type * from "./receive.ts";
export type { ConnectOptions };

/** Connects to a hub. */
export function connect(options: ConnectOptions): Promise<Hub> {
  return new Promise((resolve) => resolve(new Hub(new RemoteBackend(options))));
}
