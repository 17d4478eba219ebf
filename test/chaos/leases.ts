import { runScenario } from "./driver.ts";
import { leasesThroughKills } from "./lease-rounds.ts";

// Renews some leases and abandons others while leaders are killed, and reports when each expired.

/** This covers one leader tick, the commit of the expiry, and its delivery to the client. */
const BEYOND_LEADERLESS_TARGET_MS = 250;

await runScenario({ leases: 1000, kills: 20 }, async (cluster, flags, report) => {
  const { kept, keptEnded, early, left, endless, gaps } = await leasesThroughKills(cluster, flags.leases, flags.kills);
  const renewed = kept.map(({ api, leases, renewals }) => `${leases} over ${api} with ${renewals} renewals`);
  const [late, beyond] = [left.map(({ lateMs }) => lateMs), left.map((lease) => lease.beyondLeaderlessMs)];
  report.none("leases that expired early", early);
  report.none("renewed leases that expired", keptEnded, renewed.join(", "));
  report.none("abandoned leases that never expired", endless, left.length + endless.length);
  report.durations("time without a leader", gaps);
  report.durations("expiry delay of abandoned leases", late);
  report.durations("expiry delay beyond the time without a leader", beyond, BEYOND_LEADERLESS_TARGET_MS, 0.99);
});
