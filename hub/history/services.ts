import type { Folder } from "../../node/backup/place.ts";
import type { KeyValueStore } from "../../node/client/store/store.ts";
import type { Logger } from "../../node/observability/log.ts";
import type { Journal } from "../journal/journal.ts";
import type { Attachments } from "./attachments.ts";
import type { Broadcast } from "./broadcast.ts";
import type { Cleanup } from "./cleanup.ts";
import type { Keys } from "./keys.ts";
import type { Settings } from "./options.ts";
import type { ParquetFiles } from "./parquet/files.ts";

/** The parts that all people of an open history share. */
export interface Services {
  readonly settings: Settings;
  readonly logger: Logger | undefined;
  readonly store: KeyValueStore;
  /** Every key of the history in the store starts with this. */
  readonly prefix: string;
  readonly journal: Journal;
  readonly folder: Folder;
  /** The variables for reaching buckets. */
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly keys: Keys;
  readonly files: ParquetFiles;
  readonly attachments: Attachments;
  readonly cleanup: Cleanup;
  readonly broadcast: Broadcast;
}
