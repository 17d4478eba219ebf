import type { KeyValueStore } from "../../node/client/store/store.ts";
import { ConcordError } from "../../common/errors.ts";
import { pause } from "../../common/timers.ts";
import { FEATURE_LEVELS, OLDEST_PEER, type Release } from "./features.ts";
import { type HubRow, LEASE_SECONDS, registeredHubs } from "./registration.ts";

/** The registration of a killed hub expires within this time. */
const EXPIRY_MS = 1000 * (LEASE_SECONDS + 2);
const POLL_MS = 250;

export const isOlder = ({ features = 0 }: HubRow, than: Release): boolean => features < FEATURE_LEVELS[than];

/** Names a hub in a message. */
export const nameOfHub = ({ url = "one that is starting", version }: HubRow): string => `${url} (${version})`;

/** Throws if a hub that is too old to work with this one stays registered (ADR 61). It only reads from the store. */
export async function refuseOlderHubs(store: KeyValueStore, prefix: string, signal?: AbortSignal): Promise<void> {
  const deadlineMs = performance.now() + EXPIRY_MS;
  for (;;) {
    const older = (await registeredHubs(store, prefix)).filter((hub) => isOlder(hub, OLDEST_PEER));
    if (older.length === 0) return;
    if (performance.now() < deadlineMs && (await pause(POLL_MS, signal))) continue;
    throw new ConcordError(
      "CONCORD_MEMBERS_TOO_OLD",
      `This hub cannot run beside hubs that are older than ${OLDEST_PEER}: ${older.map(nameOfHub).join(", ")}. ` +
        `Upgrade them to ${OLDEST_PEER} first, or stop them all before you start this version`,
    );
  }
}
