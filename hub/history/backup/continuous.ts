import { existsSync } from "node:fs";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ignore } from "../../../common/concurrency.ts";
import { ConcordError, invalidConfiguration } from "../../../common/errors.ts";
import { writeBytes } from "../../../common/objects/folder-bytes.ts";
import { type Folder, isDenied, isMissing } from "../../../common/objects/location.ts";
import type { Logger } from "../../../common/observability/log.ts";
import { pause, within } from "../../../common/timers.ts";
import { contentsOf } from "../../../node/backup/file-names.ts";
import { Shipper } from "../../../node/backup/shipper.ts";
import { SHIPPER_LIMITS } from "../../../node/backup/shipper-options.ts";
import { AdminClient } from "../../../node/client/admin-client.ts";
import type { Concord } from "../../../node/index.ts";
import { ACTIVE } from "../erasure/records.ts";
import { CAMPAIGNS } from "../erasure/withdrawals.ts";
import { readNote, SAVED_FROM } from "../keys/folder-notes.ts";
import { folderIdOf, ID_FILE, readIdentity } from "../keys/identity.ts";
import { unexportedKey } from "../keys/key-export.ts";
import { openFolder } from "../moving/copy.ts";
import { WITHDRAWN } from "../parquet/layout.ts";
import { isAttachment } from "./check.ts";
import { CONTINUOUS, mirrorOf, SHIPPED } from "./layout.ts";
import { Mirror } from "./mirror.ts";
import { deleteReplaced } from "./replaced.ts";

export interface ContinuousOptions {
  /** A directory, or `s3://<bucket>/<prefix>`. */
  readonly target: string;
  readonly store: Concord;
  readonly prefix: string;
  readonly dataDir: string;
  readonly history: string;
  readonly keyFile: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly logger: Logger;
}

/** This bounds the log that a restore replays, and the time for which an erased key stays in the backup. */
const FULL_EVERY_MS = 3_600_000;
/** Each of these operations waits this long for the target, and then continues without it. */
export const WAIT_MS = { start: 5000, shutdown: 5000, erasure: 20_000, upload: 50_000 };
/**
 * The copy of a replaced hub is deleted once it has been quiet for longer than a running hub's copy ever is. With the
 * pause between the checks, that is within the two hours for which an erased key may stay in the backup.
 */
export const REPLACED_MS = { quiet: 1.5 * FULL_EVERY_MS, check: FULL_EVERY_MS / 6 };
/** A backup that lags by more has an outage or a backlog, so uploads do not wait for it. */
const BEHIND_SECONDS_MAX = 5;
/** A backup that lags by more is down, and not merely slow, so erasures do not wait for it either. */
const DOWN_SECONDS = 60;
const POLL_MS = 100;

/**
 * The continuous backup of a single hub: the store's shipper, and a mirror of the history's files. Each file of the
 * shipper waits for the mirror, so the files in the backup are never older than its store.
 */
export class ContinuousBackup {
  readonly #options: ContinuousOptions;
  readonly #root: Folder;
  readonly #source: Folder;
  readonly #copy: Folder;
  readonly #mirror: Mirror;
  readonly #stopping = new AbortController();
  readonly #closed = new AbortController();
  readonly #openedAt = performance.now();
  #shipper: Shipper | undefined;
  #running: Promise<void> | undefined;
  /** The mirror starts only once the shipper has found that the store continues the backup, and is no older copy. */
  #isCompared = false;

  private constructor(options: ContinuousOptions, root: Folder, source: Folder, copy: Folder) {
    this.#options = options;
    this.#root = root;
    this.#source = source;
    this.#copy = copy;
    this.#mirror = new Mirror(source, copy, this.#closed.signal);
  }

  static async open(options: ContinuousOptions): Promise<ContinuousBackup> {
    const { target, store, dataDir, history, env } = options;
    const root = await openFolder(target, env);
    const source = await openFolder(history, env);
    for (const { name } of [source, await openFolder(dataDir, env)])
      if (root.name.startsWith(name) || name.startsWith(root.name))
        throw invalidConfiguration(`--backup-to overlaps "${name}". Choose a bucket, or a directory on another disk`);
    const copy = await openFolder(root.name + mirrorOf(store.status().clusterId), env);
    return new ContinuousBackup(options, root, source, copy);
  }

  /** The seconds of changes that would be lost with the hub's disk. It is at most the time since the start. */
  get secondsBehind(): number {
    const runningSeconds = Math.round(performance.now() - this.#openedAt) / 1000;
    return Math.min(this.#shipper?.shipped()?.secondsBehind ?? Infinity, runningSeconds);
  }

  /** Wraps the history's folder, so that the mirror learns of every change. */
  readonly watch = (folder: Folder): Folder => ({
    ...folder,
    location: (name) => {
      const location = folder.location(name);
      return {
        ...location,
        write: async (bytes, guard) => {
          let isCopied = false;
          try {
            await location.write(bytes, guard);
            isCopied = await this.#copyAhead(name);
          } finally {
            if (!isCopied) this.#mirror.note(name, false);
          }
          const isRemoval = [ACTIVE, WITHDRAWN, CAMPAIGNS].some((below) => name.startsWith(below));
          if (isRemoval && this.#isCompared) await this.#copyErasure();
        },
        remove: (guard) => location.remove(guard).finally(() => this.#mirror.note(name, true)),
      };
    },
  });

  /** Starts shipping. It rejects only if the target can never work, because an outage must not keep the hub down. */
  async start(): Promise<void> {
    const { store, prefix, dataDir, keyFile, env, logger } = this.#options;
    const problem = await unexportedKey(keyFile, (await readIdentity(store, prefix))?.keyId ?? "", dataDir);
    if (problem !== undefined) throw invalidConfiguration(problem);
    const tokenFile = [join(dataDir, "backup-token"), join(dataDir, "store", "root-token")].find(existsSync);
    if (tokenFile === undefined)
      throw invalidConfiguration(
        `--backup-to needs a token of the hub's store. Write one with the capabilities backup and monitor to "${join(dataDir, "backup-token")}"`,
      );
    await within(WAIT_MS.start, this.#claim()).catch((error: unknown) => {
      const isOutage = ConcordError.is(error) && error.code === "CONCORD_FILE_FAILED";
      if (!isOutage || isDenied(error) || isMissing(error)) throw error;
    });
    const shipped = await openFolder(this.#root.name + SHIPPED, env);
    this.#shipper = new Shipper({
      folder: this.#afterMirror(shipped),
      endpoints: () => Promise.resolve(store.clientUrls),
      open: (url) => new AdminClient(url, { credentials: { tokenFile } }),
      fullEveryMs: FULL_EVERY_MS,
      keepMs: FULL_EVERY_MS / 2,
      logger,
      limits: SHIPPER_LIMITS,
    });
    this.#running = this.#shipper.run(this.#stopping.signal).catch((error: unknown) => {
      logger.error("The continuous backup has stopped", { event: "backup.stopped", detail: String(error) });
    });
    void this.#deleteReplaced(shipped);
  }

  /** Ships the last changes, and stops. The store must still be open. */
  async close(): Promise<void> {
    const { store, logger } = this.#options;
    const shipper = this.#shipper;
    if (shipper === undefined) return;
    const { revision } = store.status();
    const isShipped = (): boolean => (shipper.shipped()?.revision ?? 0) >= revision;
    const endAt = performance.now() + WAIT_MS.shutdown;
    while (!isShipped() && performance.now() < endAt) await sleep(POLL_MS);
    if (!isShipped()) logger.warn("The backup lacks the last changes", { event: "backup.incomplete" });
    this.#stopping.abort();
    await within(WAIT_MS.shutdown, this.#running ?? Promise.resolve());
    this.#closed.abort();
  }

  async #deleteReplaced(shipped: Folder): Promise<void> {
    const { store, logger } = this.#options;
    while (await pause(REPLACED_MS.check, this.#stopping.signal, { background: true })) {
      // An old copy stays until this hub's own can be restored.
      if ((this.#shipper?.shipped()?.secondsBehind ?? Infinity) > DOWN_SECONDS) continue;
      try {
        for (const clusterId of await deleteReplaced(this.#root, shipped, store.status().clusterId, REPLACED_MS.quiet))
          logger.info("The backup of the replaced hub was deleted", { event: "backup.replaced_deleted", clusterId });
      } catch (error) {
        const detail = (error as Error).message;
        logger.warn("The backup of a replaced hub cannot be deleted yet", { event: "backup.replaced_kept", detail });
      }
    }
  }

  /** An erasure or a withdrawal that has been confirmed must not be among the last seconds that a restore loses. */
  async #copyErasure(): Promise<void> {
    const copied = this.#mirror.update().then(() => true, ignore);
    if (this.secondsBehind <= DOWN_SECONDS && (await within(WAIT_MS.erasure, copied)) === true) return;
    this.#options.logger.warn("An erasure, deletion, cancellation or opt-out has not reached the backup yet", {
      event: "backup.erasure_pending",
    });
  }

  /** Makes a large upload wait for its own copy, which would otherwise delay the log. Returns whether it was copied. */
  async #copyAhead(name: string): Promise<boolean> {
    if (!isAttachment(basename(name)) || !this.#isCompared || this.secondsBehind > BEHIND_SECONDS_MAX) return false;
    return (await within(WAIT_MS.upload, this.#mirror.copyIfLarge(name).catch(ignore))) === true;
  }

  /** Marks the target as the backup of this history. */
  async #claim(): Promise<void> {
    const id = (await folderIdOf(this.#source)) ?? "";
    if (((await readNote(this.#root, CONTINUOUS)) ?? id) !== id)
      throw invalidConfiguration(`"${this.#root.name}" has the backup of another hub. Choose another --backup-to`);
    await writeBytes(this.#root, CONTINUOUS, Buffer.from(id));
    await writeBytes(this.#copy, SAVED_FROM, Buffer.from(this.#source.name));
    await writeBytes(this.#copy, ID_FILE, Buffer.from(id));
  }

  /** Wraps the shipper's folder. The content of a file is fixed before it is written, so the mirror then covers it. */
  #afterMirror(folder: Folder): Folder {
    const updateMirror = async (isFull: boolean): Promise<void> => {
      // Each full backup compares the files again, which replaces any that were deleted from the target.
      if (isFull || !this.#isCompared) {
        await this.#claim();
        await this.#mirror.compare();
        this.#isCompared = true;
      }
      await this.#mirror.update();
    };
    return {
      ...folder,
      location: (name) => {
        const location = folder.location(name);
        const type = contentsOf(name)?.type;
        if (type === undefined) return location;
        return {
          ...location,
          write: (bytes, guard) => updateMirror(type === "snapshot").then(() => location.write(bytes, guard)),
        };
      },
    };
  }
}
