import { runScenario } from "./driver.ts";
import { blackouts, type FaultRound, keyedWrites, killLeaders, terminateLeaders } from "./rounds.ts";
import { etcdctlClient } from "./steady-writers.ts";

// Kills and stops the members of a real cluster while clients write, and reports what the clients saw.

const GAP_TARGET_MS = 500;
const EXIT_TARGET_MS = 5_000;
/** `keyed` is the number of leaders to kill while clients retry every write. */
const FLAGS = { kills: 20, terms: 20, blackouts: 5, keyed: 5, clients: 16, etcdctl: "etcdctl" };

await runScenario(FLAGS, async (cluster, flags, report) => {
  const reportKills = (what: string, { result, gaps, errors }: FaultRound, gapTargetMs?: number): void => {
    report.none(`${what}, acknowledged writes lost`, result.lost, result.acknowledged);
    report.none(`${what}, failed writes that were applied`, result.resurrected, result.failed);
    report.durations(`${what}, write gap`, gaps, gapTargetMs);
    report.note(`unknown writes: ${result.unknown}, of which ${result.unknownPresent} were applied`);
    for (const [text, times] of errors) report.note(`${times} x ${text}`);
  };
  if (flags.kills > 0)
    reportKills("kill -9 of the leader", await killLeaders(cluster, flags.kills, flags.clients), GAP_TARGET_MS);
  if (flags.keyed > 0) {
    const { writes, retries, wrong, differing } = await keyedWrites(cluster, flags.keyed, flags.clients);
    report.none("kill -9 of the leader, keyed and numbered writes not applied exactly once", wrong, writes);
    report.none("kill -9 of the leader, keyed and numbered writes with differing responses", differing);
    report.note(`retries: ${retries}`);
  }
  if (flags.terms > 0) {
    const client = etcdctlClient(flags.etcdctl, cluster.endpoints);
    const { ends, failures, requests, slowestMs } = await terminateLeaders(cluster, flags.terms, client);
    const exitsMs = ends.map(({ afterMs }) => afterMs);
    const unclean = ends.filter(({ status }) => status !== 0).map(({ status, signal }) => String(status ?? signal));
    report.none("SIGTERM of the leader, failed requests", failures, requests);
    report.durations("SIGTERM of the leader, time to exit", exitsMs, EXIT_TARGET_MS - 1);
    report.none("SIGTERM of the leader, exit statuses other than 0", unclean);
    report.note(`slowest request: ${Math.round(slowestMs)} ms`);
  }
  if (flags.blackouts > 0)
    reportKills("kill -9 of all members", await blackouts(cluster, flags.blackouts, flags.clients));
});
