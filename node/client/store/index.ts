/** The public API that the embedded store and the remote client share. */
export type { Compare, CompareResult, Operation, OperationReply } from "../../contract/operations.ts";
export type { RequestOptions } from "./backend.ts";
export { type CampaignOptions, type ContestOptions, Leader, Leadership, Lock, type LockOptions } from "./acquire.ts";
export { Lease, type LeaseTime } from "./lease.ts";
export { type LiveChange, LiveMap, type LiveOptions, type LiveStatus, type LiveUpdate } from "./live-map.ts";
export type { Bytes } from "./checks.ts";
export type { ConditionOptions } from "./conditions.ts";
export { op, when, type PutOptions, type RangeOptions, type Selection } from "./operations.ts";
export { Row, type Change, type WatchedChange } from "./row.ts";
export { KeyValueStore, type History, type HistoryOptions } from "./store.ts";
export type { TextRow } from "./text-reads.ts";
export type { Transaction } from "./transaction.ts";
export type { ConsumedBatch, ConsumeOptions } from "./consume.ts";
export type { Diff, Difference, DiffOptions, Reverted, RevertOptions } from "./differences.ts";
export type { Folder, FolderEntry, FolderOptions, SubFolder } from "./folder.ts";
export type { IndexDefinition } from "./indexes.ts";
export type {
  JsonChange,
  JsonEntry,
  JsonListOptions,
  JsonPutOptions,
  JsonReadOptions,
  JsonUpdated,
  JsonView,
  JsonWatching,
  JsonWatchOptions,
  MergePatch,
} from "./json-view.ts";
export type { AddOptions, FailedJob, Queue, RetryOptions } from "./queue.ts";
export {
  findQueues,
  type FoundQueues,
  type JobCounts,
  type JobPage,
  type JobsOptions,
  type JobState,
  type ListedJob,
} from "./queue-inspection.ts";
export type { Job, JobHandler, WorkOptions } from "./queue-worker.ts";
export type { SchemaIssue, SchemaOption, StandardSchema, TypeBoxValidator } from "./schema.ts";
export type {
  CountOptions,
  GetOptions,
  ListOptions,
  Page,
  PageOptions,
  QueryOptions,
  KeyReadOptions,
} from "./reads.ts";
export type { CutOption, ReadMode, WriteOptions } from "./settings.ts";
export type { Updated, UpdateOptions, Updater } from "./update.ts";
export type { Watching, WatchOptions } from "./watching.ts";
export type { Operators, Path, Scalar, Where, PartialOption, WhereOption, WhereTest } from "./where.ts";
export type { Deleted, MergeOptions } from "./writes.ts";
export type { Explanation, FolderSize, IndexState, IndexStatus, Match } from "../../contract/wire/query-types.ts";
export type { ReadLevel } from "../../contract/wire/types.ts";
