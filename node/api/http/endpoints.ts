import { ACCOUNT } from "./access/account.ts";
import { ACCESS } from "./access/auth.ts";
import { ADMIN } from "./admin.ts";
import { AUDIT } from "./audit.ts";
import { BULK } from "./bulk.ts";
import { CONSOLE } from "./console.ts";
import { ELECTION } from "./election.ts";
import { DOCUMENTS } from "./documents.ts";
import { PROBES } from "./health.ts";
import { HISTORY } from "./history.ts";
import { IDEMPOTENCY } from "./idempotency.ts";
import { INSPECTION } from "./inspection.ts";
import { KV } from "./kv.ts";
import { LEASE } from "./lease.ts";
import { LOCK } from "./lock.ts";
import { INDEXES } from "./query/indexes.ts";
import { SESSION } from "./session.ts";
import { STATUS } from "./status.ts";
import type { EndpointGroup } from "./endpoint.ts";
import { TXN } from "./txn.ts";
import { WATCH } from "./watch.ts";

/** All HTTP endpoints except etcd's JSON gateway, which rpc.proto describes. */
export const ENDPOINT_GROUPS: readonly EndpointGroup[] = [
  KV,
  HISTORY,
  INDEXES,
  BULK,
  TXN,
  IDEMPOTENCY,
  LEASE,
  LOCK,
  ELECTION,
  INSPECTION,
  WATCH,
  SESSION,
  STATUS,
  ACCOUNT,
  ADMIN,
  ACCESS,
  AUDIT,
  PROBES,
  DOCUMENTS,
  CONSOLE,
];
