import { ConcordError } from "../../common/errors.ts";
import type { LeasedTurn } from "../delivery/turn-schema.ts";
import type { Hub } from "./hub.ts";

export type TurnHandler = (turn: LeasedTurn) => unknown;

export interface ReceiveOptions {
  readonly signal?: AbortSignal | undefined;
}

export function receive(_hub: Hub, _name: string, _handler: TurnHandler, _options?: ReceiveOptions): Promise<void> {
  return Promise.reject(new ConcordError("CONCORD_UNIMPLEMENTED"));
}

/** Returns the lease of the turn that this process is running for a person. */
export function currentLease(_person: string): string | undefined {
  return undefined;
}
