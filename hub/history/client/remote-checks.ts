import { checked, checkedMessages, checkedPatch, checkedUpload } from "../model/input.ts";
import * as schema from "../model/schema.ts";
import type { ConnectOptions } from "./remote-connection.ts";
import { nodeConnection } from "./remote-node.ts";
import { type Check, type InputKind, RemoteBackend } from "./remote.ts";

const CHECKS: Readonly<Record<InputKind, (what: string, given: unknown) => unknown>> = {
  messages: (_, given) => checkedMessages(given),
  patch: (_, given) => checkedPatch(given),
  upload: (_, given) => checkedUpload(given),
  append: (what, given) => checked(what, schema.AppendOptions, given),
  list: (what, given) => checked(what, schema.ListOptions, given),
  conversations: (what, given) => checked(what, schema.ConversationOptions, given),
  people: (what, given) => checked(what, schema.PeopleOptions, given),
  sqlAll: (what, given) => checked(what, schema.SqlAllQuery, given),
  follow: (what, given) => checked(what, schema.FollowStart, given),
  sql: (what, given) => checked(what, schema.SqlQuery, given),
  backup: (what, given) => checked(what, schema.BackupRequest, given),
};

const check: Check = (what, given, kind) => CHECKS[kind](what, given) as typeof given;

/** Returns a backend that checks its input against the schemas before it calls the hub, with the engine's errors. */
export const checkedRemote = (options: ConnectOptions): RemoteBackend =>
  new RemoteBackend(nodeConnection("History.connect", options), check);
