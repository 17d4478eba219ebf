import type { Folder } from "../../../common/objects/location.ts";
import type { Logger } from "../../../common/observability/log.ts";
import type { Hubs } from "../../cluster/hubs.ts";
import type { Space } from "../../load/space.ts";
import type { Keys, PersonKey } from "../keys/keys.ts";
import type { Attachments } from "../storage/attachments.ts";
import type { Cleanup } from "../storage/cleanup.ts";
import type { FileFormats } from "../keys/file-formats.ts";
import type { Restores } from "../keys/restores.ts";
import type { Settings } from "../model/options.ts";
import type { ParquetFiles } from "../parquet/files.ts";
import type { HistoryListener, JournalListener } from "./listeners.ts";
import type { Mentions } from "./mentions.ts";
import type { Person } from "./person.ts";
import type { JournalStorage } from "./positions.ts";

/** The parts that all people of an open history share. */
export interface Services extends JournalStorage {
  readonly settings: Settings;
  readonly logger: Logger | undefined;
  /** Every key of the history in the store starts with this. */
  readonly prefix: string;
  readonly hubs: Hubs;
  /** The journal is outside this process, so an append of a former owner may still arrive. */
  readonly isFenced: boolean;
  /** The open feeds, by the number of their partition. */
  readonly feeds: Map<number, JournalListener>;
  readonly folder: Folder;
  /** The variables for reaching buckets. */
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly keys: Keys;
  readonly restores: Restores;
  readonly formats: FileFormats;
  readonly files: ParquetFiles;
  readonly attachments: Attachments;
  readonly cleanup: Cleanup;
  readonly erasures: KeyEraser;
  readonly mentions: Mentions;
  readonly broadcast: HistoryListener;
  /** A hub replaces this with one that measures its disks and its store. */
  space: Space;
  /** The delivery sets this while it is open. */
  dependents?: Dependents | undefined;
}

/** The part of erasure that the folders below `erasure/` use. */
export interface KeyEraser {
  /** Deletes a person's key, and records the rest of the erasure as a task. */
  deleteKey(person: Person, key: PersonKey, isExpired: boolean): Promise<unknown>;
  /** Compacts the store. It is undefined unless the history owns the store. */
  readonly purge: { compact(): Promise<void>; compactErased(): Promise<void> } | undefined;
}

/** A person whom an erasure or the retention has removed. */
export interface Removed {
  readonly name: string;
  /** The id of their history. Undefined if they had none, like someone who has written only in a group chat. */
  readonly personId: string | undefined;
  /** The retention has removed them, so what other histories have about them expires in its own time. */
  readonly isExpired: boolean;
  /** The pseudonyms of the groups and members whose messages named them. */
  readonly mentionedIn?: readonly string[];
}

/** The data that the delivery keeps about people outside their own histories. A library has none. */
export interface Dependents {
  /** Returns whether events of the person have not reached an endpoint yet. They cannot be read without the key. */
  isWaiting(person: Person): Promise<boolean>;
  /**
   * Removes everything about a person whose key has been deleted. It runs at any hub and may be repeated. The caller
   * holds no person's lock. Returns the number of messages that it has changed in other histories.
   */
  forget(removed: Removed): Promise<number>;
}
