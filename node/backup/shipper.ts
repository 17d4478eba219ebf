import { setTimeout as sleep } from "node:timers/promises";
import type { AdminClient } from "../client/admin-client.ts";
import { ConcordError } from "../contract/errors.ts";
import { LogStreamDecoder } from "../codec/log-stream.ts";
import { backoffMs } from "../contract/timing.ts";
import type { Logger } from "../observability/log.ts";
import type { Index } from "../raft/types.ts";
import { type Archive, archivesIn, named, type Stored } from "./archive.ts";
import { LogTail } from "./log-tail.ts";
import { keyIdAt } from "./packing.ts";
import type { Folder, BackupLocation } from "./location.ts";
import { leftovers, outdated } from "./retention.ts";
import { saveSnapshot } from "./save.ts";
import type { KeyFile } from "./encryption-keys.ts";
import { UNENCRYPTED } from "./encryption.ts";
import type { SnapshotState } from "./snapshot-file.ts";

/** What has come is written so often. With the second in which a member looks, that is well below the 5 s that are promised. */
const SAVE_MS = 1_500;
const LOOK_MS = 500;
/** Entries that wait for a folder that does not answer. More are left with the member, which keeps them for a while. */
const WAITING_BYTES_MAX = 32 << 20;
/** A member says every half second that it is there. After this the next one is asked. */
const SILENCE_MS = 2_000;
/** From the loss of a member to the next one. */
const AGAIN_MS = 100;
const RETRY_MS = 500;
const RETRY_MAX_MS = 10_000;

export interface ShipperOptions {
  readonly folder: Folder;
  /** That which the folder seals with. It is read again and again, so that a new key needs no restart. */
  readonly keyFile?: KeyFile | undefined;
  /** Client URLs of the members, those first that are to be asked first. */
  readonly endpoints: () => Promise<readonly string[]>;
  readonly open: (url: string) => AdminClient;
  /** Age of the last whole backup at which the next one is taken. */
  readonly fullEveryMs: number;
  /** Age of the oldest state that must be restorable. Infinity: nothing is removed. */
  readonly keepMs: number;
  readonly logger: Logger;
}

/** How far the backup is. */
export interface Shipped {
  /** Of the last state that can be restored. */
  readonly revision: number;
  /** What the cluster did in this time would be lost with it. */
  readonly secondsBehind: number;
  /** Age of the last whole backup. */
  readonly wholeBackupSeconds: number;
}

/** What can be restored, and what keeps it from being more. */
export interface ShipperState {
  /** 16 hex digits; undefined until a member has answered. */
  readonly clusterId: string | undefined;
  /** Every state from here on can be restored. */
  readonly from: State | undefined;
  /** Up to this one. */
  readonly to: State | undefined;
  /** What failed and has not worked since, in the same words for as long; empty: nothing. */
  readonly fault: string;
}

export interface State {
  readonly revision: number;
  /** Unix ms. */
  readonly timeMs: number;
}

/**
 * Backs up a cluster continuously: periodic full backups, and the log after each. All its state is in the folder, so it
 * resumes from there if killed and restarted, and two shippers merely duplicate the work.
 */
export class Shipper {
  readonly #options: ShipperOptions;
  #tail: LogTail | undefined;
  /** The log in the folder has no gap behind this entry. */
  #gapless: Index = 0;
  #whole: Stored | undefined;
  #fullAt = 0;
  /** Ids of the keys that the newest state in the folder needs. */
  #neededKeys: readonly string[] = [];
  /** No member has what comes next. */
  #isTruncated = false;
  /** The states that can be restored, as the folder was when it was looked at. */
  #from: State | undefined;
  #to: State | undefined;
  /** By what could not be done. */
  readonly #faults = new Map<string, string>();

  constructor(options: ShipperOptions) {
    this.#options = options;
  }

  /** Undefined until something can be restored up to now. */
  shipped(): Shipped | undefined {
    const saved = this.#tail?.saved;
    if (saved === undefined || this.#lacksFull) return undefined;
    const secondsSince = (timeMs: number): number => Math.max(0, Date.now() - timeMs) / 1000;
    return {
      revision: saved.revision,
      secondsBehind: secondsSince(saved.timeMs),
      wholeBackupSeconds: secondsSince(this.#fullAt),
    };
  }

  get state(): ShipperState {
    const { clusterId, saved } = this.#tail ?? {};
    const to = this.#lacksFull ? this.#to : (saved ?? this.#to);
    const point = (of: State | undefined) => of && { revision: of.revision, timeMs: of.timeMs };
    return { clusterId, from: point(this.#from), to: point(to), fault: [...this.#faults.values()][0] ?? "" };
  }

  /** Until it is aborted. What fails is tried again for ever. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([
      this.#repeat(UNREADABLE, AGAIN_MS, signal, () => this.#follow(signal)),
      this.#repeat("Cannot save the log", SAVE_MS, signal, async () => this.#tail?.save()),
      this.#repeat("Cannot take a full backup", LOOK_MS, signal, () => this.#maybeTakeFull(signal)),
      this.#repeat("Cannot reload the encryption keys; keeping the current ones", SAVE_MS, signal, async () =>
        this.#options.keyFile?.reload(),
      ),
    ]);
    await this.#tail?.save();
  }

  get #lacksFull(): boolean {
    return this.#whole === undefined || this.#whole.index < this.#gapless;
  }

  async #repeat(problem: string, pauseMs: number, signal: AbortSignal, work: () => Promise<void>): Promise<void> {
    for (let failures = 0; !signal.aborted;) {
      let waitMs = pauseMs;
      try {
        await work();
        failures = 0;
        this.#faults.delete(problem);
      } catch (error) {
        if (isAborted(signal)) return;
        if (!ConcordError.is(error)) throw error;
        waitMs = backoffMs(failures, RETRY_MS, RETRY_MAX_MS);
        failures += 1;
        this.#faults.set(problem, error.message.replaceAll(STORED_NAME, ""));
        this.#options.logger.warn(problem, { code: error.code, reason: error.message, retryMs: waitMs });
      }
      await sleep(waitMs, undefined, { signal }).catch(() => undefined);
    }
  }

  /** Asks one member after the other, until one does it. */
  async #atAnyMember(signal: AbortSignal, use: (admin: AdminClient) => Promise<void>): Promise<void> {
    let failure: unknown;
    for (const url of await this.#options.endpoints()) {
      const admin = this.#options.open(url);
      const close = (): void => void admin.close();
      signal.addEventListener("abort", close, { once: true });
      try {
        await use(admin);
        return;
      } catch (error) {
        // Another member does not help where the folder fails.
        if (signal.aborted || !ConcordError.is(error) || error.code === "CONCORD_FILE_FAILED") throw error;
        failure = error;
      } finally {
        signal.removeEventListener("abort", close);
        await admin.close();
      }
    }
    throw failure;
  }

  /** Reads the log from a member that has it, until that is gone. */
  async #follow(signal: AbortSignal): Promise<void> {
    let isTruncated = false;
    try {
      await this.#atAnyMember(signal, async (admin) => {
        try {
          await this.#read(admin, signal);
        } catch (error) {
          isTruncated ||= ConcordError.is(error) && error.code === "CONCORD_COMPACTED";
          throw error;
        }
      });
    } catch (error) {
      this.#isTruncated = isTruncated;
      throw error;
    }
  }

  async #read(admin: AdminClient, signal: AbortSignal): Promise<void> {
    const { logger } = this.#options;
    const { clusterId, appliedIndex } = await admin.status();
    if (clusterId === "") throw new ConcordError("CONCORD_WAITING");
    const tail = await this.#tailOf(clusterId, appliedIndex, signal);
    const stream = await admin.log(tail.index);
    const silence = setTimeout(() => stream.destroy(new Error("the member stopped sending")), SILENCE_MS);
    const decoder = new LogStreamDecoder();
    try {
      for await (const chunk of stream as AsyncIterable<Buffer>) {
        silence.refresh();
        this.#faults.delete(UNREADABLE);
        for (const record of decoder.push(chunk)) tail.add(record);
        for (; tail.bytes > WAITING_BYTES_MAX && !signal.aborted; silence.refresh()) await sleep(LOOK_MS);
      }
    } catch (error) {
      if (signal.aborted) return;
      // The member is chosen again: another one may be the best source by now.
      logger.info("The log stream was interrupted", { member: admin.url, reason: String(error) });
    } finally {
      clearTimeout(silence);
    }
  }

  /** Where to resume the log. @param now - index of the last entry that the member has */
  async #tailOf(clusterId: string, now: Index, signal: AbortSignal): Promise<LogTail> {
    const { folder, keyFile, logger } = this.#options;
    const former = this.#tail;
    if (former?.clusterId === clusterId && !this.#isTruncated) return former;
    // What has come already belongs to the backup, whatever follows.
    while (former?.isSaved === false && !signal.aborted) await sleep(LOOK_MS);
    const archive = (await archivesIn(folder)).find((each) => each.clusterId === clusterId);
    const [run, whole] = [archive?.runs.at(-1), archive?.snapshots.at(-1)];
    const newest = [whole, archive?.segments.findLast(({ index }) => index > (whole?.index ?? 0))];
    const stored = newest.filter((each) => each !== undefined);
    const keyIds = await Promise.all(stored.map(({ name }) => keyIdAt(folder.place(name))));
    if (keyFile === undefined && keyIds.includes(undefined))
      logger.warn("Cannot read the backup to check whether it is encrypted; shipping continues without encryption", {
        folder: folder.name,
      });
    const neededKeys = keyIds.map((id) => id ?? UNENCRYPTED);
    if (keyFile === undefined && neededKeys.some((id) => id !== UNENCRYPTED)) throw keyMissing(folder);
    this.#neededKeys = neededKeys;
    // No member has what is behind this entry.
    const cutAt = this.#isTruncated ? (former?.index ?? 0) : -1;
    let [after, gapless] = [now, now];
    if (run !== undefined && run.end.index > cutAt) [after, gapless] = [run.end.index, run.after];
    else if (whole !== undefined && whole.index > cutAt) [after, gapless] = [whole.index, whole.index];
    if (this.#isTruncated)
      logger.warn("The log has a gap: no member still has the missing entries", { from: cutAt, to: after });
    this.#isTruncated = false;
    this.#setRange(archive);
    this.#gapless = gapless;
    this.#whole = whole;
    this.#fullAt = this.#whole?.timeMs ?? 0;
    this.#tail = new LogTail(folder, clusterId, after);
    logger.info("Shipping the log", { folder: folder.name, clusterId, after });
    return this.#tail;
  }

  /** Another key begins with a whole backup behind all that was shipped, so that it alone restores what follows. */
  #followKey(tail: LogTail): void {
    const { keyFile, logger } = this.#options;
    const sealKeyId = keyFile?.keys[0].id ?? UNENCRYPTED;
    if (this.#neededKeys.some((id) => id !== sealKeyId)) {
      [this.#whole, this.#gapless] = [undefined, tail.index];
      logger.info("Encrypting with a new key", { sealKeyId });
    }
    this.#neededKeys = [sealKeyId];
  }

  async #maybeTakeFull(signal: AbortSignal): Promise<void> {
    if (this.#tail !== undefined) this.#followKey(this.#tail);
    const clusterId = this.#tail?.clusterId;
    if (clusterId === undefined || (!this.#lacksFull && Date.now() - this.#fullAt < this.#options.fullEveryMs)) return;
    await this.#atAnyMember(signal, (admin) => this.#takeFull(admin, clusterId));
    await this.#tidy(clusterId);
  }

  async #takeFull(admin: AdminClient, requested: string): Promise<void> {
    const { folder, logger } = this.#options;
    const now = Date.now();
    let stored: Stored | undefined;
    const locationFor = ({ clusterId, index, revision, wallTimeMs }: SnapshotState): BackupLocation => {
      if (clusterId !== requested || index < this.#gapless)
        throw new ConcordError("CONCORD_UNHEALTHY", `${admin.url} is behind the log that was shipped`);
      const timeMs = Math.max(now, wallTimeMs);
      stored = named({ type: "snapshot", clusterId, after: index, index, revision, timeMs });
      return folder.place(stored.name);
    };
    // The name contains the cluster's id, so no other cluster's backup can have it.
    const { bytes } = await saveSnapshot(admin, locationFor, { overwrite: true });
    [this.#whole, this.#fullAt] = [stored, now];
    logger.info("Full backup taken", { name: stored?.name, revision: stored?.revision, bytes });
  }

  #setRange(archive: Archive | undefined): void {
    const range = archive?.ranges().at(-1);
    [this.#from, this.#to] = [range?.from, range?.to];
  }

  async #tidy(clusterId: string): Promise<void> {
    const { folder, keepMs, logger } = this.#options;
    const now = Date.now();
    const archive = (await archivesIn(folder)).find((each) => each.clusterId === clusterId);
    const old = archive === undefined ? [] : outdated(archive, now - keepMs).map(({ name }) => name);
    this.#setRange(archive?.without(old));
    const names = [...old, ...leftovers(await folder.list(), now)];
    for (const name of names) await folder.place(name).remove();
    if (names.length > 0) logger.info("Removed expired backup files", { count: names.length });
  }
}

/** A flag that was forgotten must not put all data in the clear where it was meant to be sealed. */
function keyMissing({ name }: Folder): ConcordError {
  const message = `The backup in "${name}" is encrypted, so nothing can be added to it without a key. Pass one with --seal-key-file (on Kubernetes: sealKeySecretRef), or ship to another location`;
  return new ConcordError("CONCORD_FILE_FAILED", message);
}

/** Another one for every attempt. */
const STORED_NAME = /(log|snapshot)-\d[\w.-]*/g;
const UNREADABLE = "Cannot read the log";

/** A function of its own: the compiler would take what it saw before an `await` for what is there behind it. */
const isAborted = (signal: AbortSignal): boolean => signal.aborted;
