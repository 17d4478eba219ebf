/**
 * A database for chats and AI conversations, in which each person has a history of their own.
 *
 * @packageDocumentation
 */
export { ConcordError, type ErrorCode } from "../../common/errors.ts";
export type { Journal, JournalEntry } from "../journal/journal.ts";
export type {
  AppendOptions,
  Download,
  ErasureReport,
  Following,
  FollowOptions,
  SqlOptions,
  UploadOptions,
} from "./model/backend.ts";
export type { SqlAllOptions } from "./client/methods.ts";
export { History } from "./history.ts";
export { LIMITS } from "./model/limits.ts";
export type { OpenOptions } from "./model/options.ts";
export type { ConnectOptions } from "./client/remote-connection.ts";
export type {
  BackupOptions,
  BackupReport,
  Branch,
  Conversation,
  ConversationInfo,
  ConversationOptions,
  ConversationPatch,
  ConversionReport,
  EraseOptions,
  FileInfo,
  FileReference,
  ForwardRequest,
  HistoryEvent,
  HistorySearch,
  ListOptions,
  MatchPage,
  MemberList,
  Message,
  MessagePage,
  MessagePatch,
  MissingPerson,
  NewMessage,
  Page,
  PageOptions,
  PeopleOptions,
  PersonInfo,
  PersonPatch,
  SqlResult,
} from "./model/schema.ts";
export type { HistorySession, SessionOptions } from "./client/session.ts";
export type { TranscriptEntry, TranscriptOptions } from "./client/transcript.ts";
export { type OperationEvent, OPERATIONS } from "./model/telemetry.ts";
export type { ImportOptions, ImportReport } from "./transfer/import.ts";
export type { ImportProgress } from "./transfer/report.ts";
