import type { DailyLimit } from "../../connectors/connector.ts";
import type { ActiveAccount } from "../accounts/accounts.ts";
import type { SendForecast } from "../campaign-schema.ts";
import type { Context } from "../context.ts";

const TIMEOUT_MS = 5000;
/** The batches of one dry run share a result. */
const FRESH_MS = 20_000;

const asked = new WeakMap<ActiveAccount, { readonly ms: number; readonly limit: Promise<DailyLimit | undefined> }>();

/** Asks the channels of accounts for their daily limits. One that does not tell is left out. */
export async function dailyLimitsOf(
  { accounts, http }: Context,
  names: readonly string[],
): Promise<NonNullable<SendForecast["limits"]>> {
  const ask = async (account: ActiveAccount): Promise<DailyLimit | undefined> => {
    const exchange = account.connector.dailyLimit?.(account);
    return exchange && http.run(exchange, { account, signal: AbortSignal.timeout(TIMEOUT_MS) });
  };
  const limits = names.map(async (name) => {
    const account = accounts.require(name);
    if ((asked.get(account)?.ms ?? -Infinity) < performance.now() - FRESH_MS)
      asked.set(account, { ms: performance.now(), limit: ask(account).catch(() => undefined) });
    const limit = await asked.get(account)?.limit;
    return limit === undefined ? [] : [{ account: name, ...limit }];
  });
  return (await Promise.all(limits)).flat();
}
