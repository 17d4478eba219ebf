import type { Context } from "../context.ts";
import { RULE_DEFAULTS } from "../turn-limits.ts";
import type { TurnRules } from "../turn-schema.ts";

// Adds the defaults to the rules that a worker has given (ADR 57). An endpoint saves only the given ones.

export interface Rules extends TurnRules {
  /** The rules are for a turn. An endpoint with `types` leases single events instead, which get no defaults. */
  readonly isTurn?: boolean;
}

export function withDefaults<Given extends TurnRules>(given: Given): Given & Rules {
  const { groups = RULE_DEFAULTS.groups, silenceMs = RULE_DEFAULTS.silenceMs } = given;
  return { ...given, groups, silenceMs, isTurn: true };
}

/** Returns how long a turn may fail or wait in an outage before it is set aside. */
export const outageMsOf = ({ outageMs, fallbackText, handOver, isTurn }: Rules): number =>
  outageMs ?? (isTurn === true || fallbackText !== undefined || handOver === true ? RULE_DEFAULTS.outageMs : Infinity);

/** Returns the `loopLimit` for a conversation, or 0. By default, a long exchange in a web chat or a sandbox is no loop. */
export function loopLimitOf({ accounts }: Context, { loopLimit }: TurnRules, account?: string): number {
  const isOnChannel = account !== undefined && accounts.find(account)?.connector.isSimulated !== true;
  return loopLimit ?? (isOnChannel ? RULE_DEFAULTS.loopLimit : 0);
}
