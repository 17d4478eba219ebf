import { LEASE_SECONDS } from "../../cluster/registration.ts";
import type { LoadedPeople } from "../partition/loaded-people.ts";
import { partitionName } from "../partition/positions.ts";

/** By this time, another hub that is unreachable because it has died is no longer registered. */
const GRACE_PERIOD_MS = 1000 * (LEASE_SECONDS + 2);
/** Partitions have different brokers, so the failure of one broker does not fail all of these. */
const PROBED_PARTITIONS = 3;

/** Gives this hub's partitions to the others while it has its lease, but cannot reach the journal or any other hub. */
export class Isolation {
  readonly #people: LoadedPeople;
  #failingSinceMs: number | undefined;
  #isIsolated = false;

  constructor(people: LoadedPeople) {
    this.#people = people;
  }

  async check(): Promise<void> {
    const { hubs, logger } = this.#people.services;
    const startedMs = performance.now();
    const [journal, others] = await Promise.all([this.#reachesJournal(), hubs.reachesOthers()]);
    this.#failingSinceMs = journal && others ? undefined : (this.#failingSinceMs ?? startedMs);
    const isIsolated = performance.now() - (this.#failingSinceMs ?? Infinity) >= GRACE_PERIOD_MS;
    if (isIsolated === this.#isIsolated) return;
    this.#isIsolated = isIsolated;
    hubs.ownership.setIsolated(isIsolated);
    if (!isIsolated) logger?.info("The hub is no longer isolated", { event: "hub.isolation_ended" });
    else
      logger?.error(`The hub is isolated from ${journal ? "all other hubs" : "its journal"}. Check its network`, {
        event: "hub.isolated",
      });
  }

  async #reachesJournal(): Promise<boolean> {
    const { numbers, partitions, services } = this.#people;
    const isHealthy = numbers.length === partitions.filter(({ isRunning }) => isRunning).length;
    if (isHealthy && this.#failingSinceMs === undefined) return true;
    const length = Math.min(PROBED_PARTITIONS, services.settings.partitions);
    const probes = Array.from({ length }, (_, number) => services.journal.end(partitionName(number)));
    return Promise.any(probes).then(
      () => true,
      () => false,
    );
  }
}
