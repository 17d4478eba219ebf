import type { Folder } from "../../../common/objects/location.ts";
import type { Logger } from "../../../common/observability/log.ts";
import type { Hubs } from "../../cluster/hubs.ts";
import type { Space } from "../../load/space.ts";
import type { Keys, PersonKey } from "../keys/keys.ts";
import type { OptOutChange } from "../keys/opt-outs.ts";
import type { Attachments } from "../storage/attachments.ts";
import type { Cleanup } from "../storage/cleanup.ts";
import type { Restores } from "../keys/restores.ts";
import type { Settings } from "../model/options.ts";
import type { ParquetFiles } from "../parquet/files.ts";
import type { Switch } from "../model/conversation/switch.ts";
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
  /**
   * Key entries get a `FileIndex`. That pays off only with a bucket, and it needs a journal outside the store, which
   * still has the later changes if the store goes back in time unnoticed.
   */
  readonly indexesFiles: boolean;
  /** The open feeds, by the number of their partition. */
  readonly feeds: Map<number, JournalListener>;
  readonly folder: Folder;
  /** The variables for reaching buckets. */
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly keys: Keys;
  readonly restores: Restores;
  readonly files: ParquetFiles;
  readonly attachments: Attachments;
  readonly cleanup: Cleanup;
  readonly erasures: KeyEraser;
  readonly mentions: Mentions;
  readonly broadcast: HistoryListener & { readonly hasFollowers: boolean };
  /** Returns the problem and its solution if the only copy of the key file would be lost with the data directory. */
  readonly unexportedKey: () => Promise<string | undefined>;
  /** Applies the record of a switch to a person who is being loaded, which needs their files. */
  readonly replaySwitch: (person: Person, record: Switch) => Promise<void>;
  /** Throws if the store would keep an erased key forever. */
  readonly checkErasable: () => void;
  /** Runs `check` and `save` while no other hub saves a tenant. Between them, it raises the format to `TENANT_FORMAT`. */
  readonly saveTenant: (check: () => Promise<void>, save: () => Promise<void>) => Promise<void>;
  /** A hub replaces this with one that measures its disks and its store. */
  space: Space;
  /** The delivery sets this while it is open. */
  dependents?: Dependents | undefined;
  /** The delivery sets this too. */
  answerers?: Answerers | undefined;
}

/** Returns the retention of a person's messages and notes. */
export const keepMsOf = ({ keys, settings }: Services, name = ""): number =>
  keys.tenants.keepMsOf(name) ?? settings.keepHistoryMs;

/** The bots and webhooks that get people's messages. */
export interface Answerers {
  /** Ends the running turns of a conversation up to a change. The caller holds the person's lock. */
  stopAnswers(personId: string, conversation: string, upTo: number): void;
  /** Tells the turn that writes this answer that a caller has interrupted it. */
  noteInterruption(personId: string, id: string): void;
  hasEndpointFor(person: string, conversation: string): boolean;
}

/** A change that a restore must not undo, other than the removal of a whole history. */
export type Withdrawal =
  | { readonly type: "deletion" | "cancellation"; readonly positions: readonly number[] }
  /** The name is encrypted with the person's key. Changes after the number `upTo` stay. */
  | { readonly type: "conversation"; readonly name: string; readonly upTo: number; readonly isByPerson: boolean }
  | { readonly type: "file"; readonly id: string }
  | { readonly type: "note"; readonly digest: string }
  /** This replaces the history's earlier one. It does not apply after an opt-in that is later than `optedInMs`. */
  | ({ readonly type: "opt-out"; readonly optedInMs: number | undefined } & OptOutChange);

/** The part of `Erasures` that lower layers use without importing `erasure/`. */
export interface KeyEraser {
  /** Repeats the removal of a person whose folder has the marker, and records the rest of it as a task. */
  deleteMarked(person: Person, key: PersonKey): Promise<unknown>;
  /** `save` never rejects. It writes the record later if the folder fails. */
  readonly withdrawals: { save(pseudonym: string, key: PersonKey, withdrawal: Withdrawal): Promise<void> };
  /** Compacts the store. It is undefined unless the history owns the store. */
  readonly purge: { compact(): Promise<void>; compactErased(): Promise<void> } | undefined;
}

/** The last change number of each shared history, keyed by a prefix of its id. Later messages are not erased. */
export type Extent = Readonly<Record<string, number>>;

/** The shared histories at the time of an erasure. */
export interface Measured {
  readonly extent: Extent;
  /** `extent` has every history that could name the person, so the others hold nothing to erase. */
  readonly isExtentComplete?: true | undefined;
}

/** A person whom an erasure or the retention has removed. */
export interface Removed {
  /** Undefined if only the record of the removal is left. */
  readonly name: string | undefined;
  /** The pseudonyms of addresses that the delivery may no longer know, and that of their prefix. */
  readonly addresses: readonly string[];
  readonly channel: string | undefined;
  /** See `Removal`. */
  readonly hasIds: boolean | undefined;
  readonly extent: Extent;
  /** The last change number to erase in a history that `extent` lacks. It is 0 when only repaired files are left. */
  readonly otherwise: number;
  /** A history that `extent` lacks is spared if it began after this time. It is 0 if `extent` is complete. */
  readonly measuredMs: number | undefined;
  /** The id of their history. Undefined if they had none, like someone who has written only in a group chat. */
  readonly personId: string | undefined;
  /** The person has expired, so their data in other histories is left to expire by itself. */
  readonly isExpired: boolean;
  /** The pseudonyms of the groups and members whose messages named them. */
  readonly mentionedIn?: readonly string[];
}

/** The result of the search for an erased person in other histories. */
export interface Forgotten {
  /** The number of messages that it has changed. */
  readonly changed: number;
  /** The digests of the messages that it has deleted. */
  readonly events: readonly string[];
  /** The pseudonyms of the histories that it could not read completely, and how far it has searched them. */
  readonly damaged: readonly string[];
  readonly extent: Extent;
}

/** The data that the delivery keeps about people outside their own histories. A library has none. */
export interface Dependents {
  /** Returns whether events of the person have not reached an endpoint yet. They cannot be read without the key. */
  isWaiting(person: Person): Promise<boolean>;
  /**
   * Removes everything about a person whose key has been deleted. It runs at any hub and may be repeated. The caller
   * holds no person's lock.
   */
  forget(removed: Removed): Promise<Forgotten | undefined>;
  /** Measures the histories in which `forget` will search for a name. It works in a full store. */
  extentFor(name: string): Promise<Measured>;
  /** Returns the prefixes with which connectors and accounts name their people, such as `whatsapp:`. */
  channels(): string[];
}
