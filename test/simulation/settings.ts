import type { Prng } from "../support/prng.ts";
import type { NetworkFaults } from "../support/sim-network.ts";

/** What one run is like. Drawn from its seed, so that runs differ in kind and not only in luck. */
export interface Settings {
  /** Members of the founding list. */
  readonly nodes: number;
  /** Machines that wait to be added. */
  readonly spares: number;
  readonly clients: number;
  readonly keys: number;
  /** Pause of a client between two calls, ms. */
  readonly thinkMs: number;
  /** Length of the safety phase, in simulated ms. */
  readonly durationMs: number;
  readonly network: NetworkFaults;
  readonly driftMax: number;
  readonly segmentBytes: number;
  /** Segments that a log may have; Infinity: as on a large volume. */
  readonly segmentsMax: number;
  readonly checkpointEntries: number;
  /** A small value makes members replace their checkpoints, as they do with large stores. */
  readonly checkpointLogBytes: number;
  /** Behind a checkpoint; who lags further gets a snapshot. */
  readonly logEntriesKept: number;
  /** Mean time between two faults of each kind, ms; Infinity for never. */
  readonly crashEveryMs: number;
  readonly powerLossEveryMs: number;
  readonly partitionEveryMs: number;
  readonly pauseEveryMs: number;
  readonly compactEveryMs: number;
  readonly transferEveryMs: number;
  /** All processes, or all machines, at once. */
  readonly blackoutEveryMs: number;
  /** Full disks, failing syncs and slow ones. */
  readonly diskFaultEveryMs: number;
  /** A log, a checkpoint or a whole disk is lost. One at a time: a copy of everything is always left. */
  readonly lossEveryMs: number;
  /** Somebody joins, leaves or is replaced. */
  readonly membershipEveryMs: number;
  readonly wallClockEveryMs: number;
  /** A new leader is cut off, and those who may have voted for it crash, this often. */
  readonly strikeProbability: number;
  /** 1: every entry travels alone. */
  readonly appendBytesMax: number;
  /** Membership requests at once. */
  readonly requestsMax: number;
  readonly syncDelayMs: readonly [number, number];
  /** Clients that hold a lease. */
  readonly leaseHolders: number;
  /** Clients that keep a row with a time to live. */
  readonly rowHolders: number;
  /** Of the clients: those that send every put with an idempotency key until it is answered. */
  readonly keyedClients: number;
  /** Of the others: those that number every put, and send it anew before they know of the last attempt. */
  readonly numberingClients: number;
  /** Clients that count, merge and delete with conditions. */
  readonly conditionalClients: number;
  /** Who joins is added before it runs, as by etcd's clients, this often. */
  readonly addedFirstProbability: number;
  /** Clients call, and processes are paused and killed, from the first moment on, while the cluster is being founded. */
  readonly restlessFounding: boolean;
  /** Longer pages are split into parts. By default, no page of a run is that long. */
  readonly pageBytesMax?: number;
}

/** Nothing happens by chance but delays: a scenario has the stage. */
export const CALM: Partial<Settings> = {
  durationMs: 10_000,
  network: { delayMinMs: 0.5, delayMeanMs: 1, lossProbability: 0, replayProbability: 0, corruptProbability: 0 },
  syncDelayMs: [0.05, 0.3],
};

/** Little more than the founding, with everybody at work from the first moment on. */
export const RESTLESS_BOOTSTRAP: Partial<Settings> = {
  nodes: 3,
  clients: 6,
  keys: 2,
  thinkMs: 5,
  durationMs: 500,
  crashEveryMs: 900,
  pauseEveryMs: 900,
  restlessFounding: true,
};

/** Conditional clients contend for three rows, under the faults that the seed draws. */
export const CONDITIONAL_WRITES: Partial<Settings> = { clients: 0, conditionalClients: 6, durationMs: 5_000 };

/** Pages are split as histories grow, and become whole again after compactions. Lagging members get snapshots. */
export const SPLIT_PAGES: Partial<Settings> = {
  pageBytesMax: 1_000,
  compactEveryMs: 1_000,
  checkpointEntries: 10,
  checkpointLogBytes: 32 << 20,
  logEntriesKept: 20,
  durationMs: 5_000,
};

export function drawSettings(random: Prng): Settings {
  const often = (mean: number, probability: number): number =>
    random.chance(probability) ? mean * (0.5 + random.float()) : Infinity;
  const calm = random.chance(0.1);
  const fault = (mean: number, probability: number): number => {
    const drawn = often(mean, probability);
    return calm ? Infinity : drawn;
  };
  const thinkMs = random.pick([5, 20, 50, 200]);
  return {
    nodes: random.pick([1, 3, 3, 3, 3, 3, 5]),
    spares: random.below(2),
    clients: random.between(1, 6),
    keys: random.between(1, 10),
    thinkMs,
    durationMs: random.pick([5_000, 10_000, 20_000]),
    network: {
      delayMinMs: random.pick([0.05, 0.5, 2]),
      delayMeanMs: random.pick([0.2, 1, 5]),
      lossProbability: calm ? 0 : random.pick([0, 0, 0.001, 0.02, 0.1]),
      replayProbability: calm ? 0 : random.pick([0, 0, 0.01]),
      corruptProbability: calm ? 0 : random.pick([0, 0, 0.001, 0.01]),
    },
    driftMax: random.pick([0, 0.001, 0.05]),
    segmentBytes: random.pick([16 << 10, 16 << 10, 64 << 10]),
    segmentsMax: Infinity,
    checkpointEntries: random.pick([10, 50, 300]),
    checkpointLogBytes: 32 << 20,
    logEntriesKept: random.fork("log entries kept").pick([1, 20, 200, 10_000]),
    crashEveryMs: fault(1_500, 0.8),
    powerLossEveryMs: fault(2_500, 0.6),
    partitionEveryMs: fault(1_500, 0.6),
    pauseEveryMs: fault(1_500, 0.4),
    compactEveryMs: often(1_000, 0.5),
    transferEveryMs: often(2_000, 0.4),
    blackoutEveryMs: fault(4_000, 0.4),
    diskFaultEveryMs: fault(3_000, 0.4),
    lossEveryMs: fault(4_000, 0.4),
    membershipEveryMs: often(2_000, 0.5),
    wallClockEveryMs: often(2_000, 0.2),
    strikeProbability: calm ? 0 : random.pick([0, 0.2, 0.6]),
    appendBytesMax: random.pick([1, 1 << 20]),
    requestsMax: random.pick([1, 2]),
    syncDelayMs: random.pick([
      [0.05, 0.3],
      [0.2, 2],
      [1, 20],
    ]),
    leaseHolders: random.pick([0, 0, 1, 3]),
    rowHolders: random.pick([0, 0, 1, 2]),
    keyedClients: random.pick([0, 0, 1, 3]),
    numberingClients: random.pick([0, 0, 0, 1, 2]),
    addedFirstProbability: random.fork("added first").pick([0, 0.5, 1]),
    conditionalClients: 0,
    restlessFounding: false,
  };
}
