import { op, when } from "../../../node/client/store/operations.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import { ConcordError } from "../../../common/errors.ts";
import { registeredHubs } from "../../cluster/registration.ts";
import { BLOCKS_FORMAT, type Identity, type IdentityStore, readIdentity } from "./identity.ts";

/** Format 1 encrypts each message by itself. Format 2 compresses a block of messages, and then encrypts it. */
export type FileFormat = 1 | 2;

const fileFormatOf = (identity: Identity | undefined): FileFormat => ((identity?.format ?? 0) < BLOCKS_FORMAT ? 1 : 2);

export interface FileFormatsParts extends IdentityStore {
  /** Takes the start lock, so that no hub joins meanwhile. It is absent if this process has the history to itself. */
  readonly lock?: (() => ReturnType<KeyValueStore["lock"]>) | undefined;
}

/** Decides in which format files are written. A history keeps format 1 until it is switched, and never goes back. */
export class FileFormats {
  readonly #parts: FileFormatsParts;
  #known: FileFormat;

  constructor(identity: Identity, parts: FileFormatsParts) {
    this.#parts = parts;
    this.#known = fileFormatOf(identity);
  }

  /** The format that this process has last seen. */
  get known(): FileFormat {
    return this.#known;
  }

  /** Returns the format of the next file. Another hub may have switched the history. */
  async current(): Promise<FileFormat> {
    const { store, prefix, lock } = this.#parts;
    if (this.#known === 1 && lock !== undefined && fileFormatOf(await readIdentity(store, prefix)) === 2)
      this.#known = 2;
    return this.#known;
  }

  /** Switches the history to format 2. From then on, a version that cannot read it does not open or join the history. */
  async switch(): Promise<void> {
    if ((await this.current()) === 2) return;
    const { store, prefix } = this.#parts;
    await using lock = await this.#parts.lock?.();
    const older = (await registeredHubs(store, prefix)).filter(({ reads }) => reads < BLOCKS_FORMAT);
    if (older.length > 0) {
      const names = older.map(({ url = "one that is starting", version }) => `${url} (${version})`).join(", ");
      throw new ConcordError(
        "CONCORD_MEMBERS_TOO_OLD",
        `These hubs cannot read file format 2: ${names}. Upgrade them, then convert the history`,
      );
    }
    const identity = { ...(await readIdentity(store, prefix)), format: BLOCKS_FORMAT };
    const { succeeded } = await store.txn({
      if: lock === undefined ? this.#parts.conditions : [when.exists(lock.key)],
      then: [op.put(`${prefix}identity`, JSON.stringify(identity))],
    });
    if (!succeeded)
      throw new ConcordError("CONCORD_UNHEALTHY", "The history's lock expired before the switch. Try again");
    this.#known = 2;
  }
}
