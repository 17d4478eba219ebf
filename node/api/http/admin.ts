import { pipeline } from "node:stream/promises";
import { Readable } from "node:stream";
import { Type } from "typebox";
import { MachineVersionAnswer } from "../../contract/access.ts";
import {
  AddLearnerRequest,
  AlarmsAnswer,
  GrantRequest,
  HashAnswer,
  MembersAnswer,
  MemberStatus,
  RestoreAnswer,
  TransferAnswer,
  TransferRequest,
  type MemberInfo,
} from "../../contract/admin.ts";
import { invalidArgument } from "../../../common/errors.ts";
import type { Member } from "../../machine/commands.ts";
import { Machine } from "../../machine/machine.ts";
import type { NodeInfo } from "../../runtime/node-api.ts";
import { accessSummary, REVISION_BUMP_MAX } from "../../machine/pages/restoration.ts";
import { certificateRules } from "../../service/access/certificates.ts";
import { manualIssuers } from "../../service/access/issuers.ts";
import type { Exchange } from "./exchange.ts";
import {
  type BodyForm,
  BYTES,
  type ApiContext,
  json,
  jsonBody,
  endpoint,
  type EndpointGroup,
  PROBLEMS_OF_CLUSTER,
  PROBLEMS_OF_READS,
} from "./endpoint.ts";
import { flag, HEX_ID_PATTERN, hexId, isHexId, text, integerHeader, integerParameter } from "./parameters.ts";
import { waitForReader } from "./stalled-responses.ts";

/** A transfer waits for the election of the next leader, a change for its commit. */
const CHANGE_TIMEOUT_MS = 10_000;
const TIMEOUT = { timeoutMs: CHANGE_TIMEOUT_MS };
const MEMBER_PARAMETER = { description: "Raft id of the member", schema: Type.String({ pattern: HEX_ID_PATTERN }) };
const PROBLEMS_OF_CHANGES = [
  ...PROBLEMS_OF_CLUSTER,
  "CONCORD_FOUNDING",
  "CONCORD_OUTCOME_UNKNOWN",
  "CONCORD_MEMBER_NOT_FOUND",
  "CONCORD_CHANGE_IN_PROGRESS",
  "CONCORD_WOULD_LOSE_QUORUM",
] as const;

const status = endpoint({
  id: "getStatus",
  method: "GET",
  path: "/admin/v1/status",
  summary: "Returns this member's local status",
  responses: [json("The status", MemberStatus)],
  problems: ["CONCORD_PERMISSION_DENIED"],
  handle: async (exchange, _input, context) =>
    exchange.send(memberStatus(exchange, await exchange.services.cluster.details(exchange.principal()), context)),
});

const grant = endpoint({
  id: "grant",
  method: "POST",
  path: "/admin/v1/grant",
  summary: "Bootstraps the cluster on this member; works only once",
  body: jsonBody(GrantRequest),
  responses: [json("Bootstrapped; returns the status", MemberStatus)],
  problems: ["CONCORD_PERMISSION_DENIED", "CONCORD_ALREADY_FOUNDED", "CONCORD_STOPPED"],
  async handle(exchange, { body }, context) {
    await exchange.services.cluster.grant(exchange.principal(), await body());
    exchange.send(memberStatus(exchange, exchange.services.info(), context));
  },
});

/** The body is streamed without a size or time limit, since only an administrator may send it. */
const SNAPSHOT_BODY: BodyForm<AsyncIterable<Uint8Array>> = {
  contentType: "application/octet-stream",
  schema: BYTES,
  read: (exchange) => {
    exchange.rejectEncoding();
    exchange.keepBodyOpen();
    return Promise.resolve(exchange.request as AsyncIterable<Uint8Array>);
  },
};

const restore = endpoint({
  id: "restore",
  method: "POST",
  path: "/admin/v1/restore",
  summary: "Bootstraps a cluster on this member from a backup; works only once",
  query: {
    memberId: { ...hexId("Raft id that this member reports"), required: true },
    memberName: { ...text("Name of this member"), required: true },
    clusterId: { ...hexId("Id of the new cluster"), required: true },
    clusterUid: text("Unique id of the new cluster in its environment"),
    size: integerParameter("Number of voting members required before the first write; default: 1", {
      minimum: 1,
      maximum: 9,
    }),
    revisionBump: integerParameter(
      "Added to every revision, which also discards history; 0 keeps revisions and history; default: derived from the time, so that no revision is reused",
      {
        maximum: REVISION_BUMP_MAX,
      },
    ),
    newCredentials: flag("Discards all API tokens and passwords in the backup"),
  },
  headers: ["Concord-Backup-End"],
  body: SNAPSHOT_BODY,
  responses: [json("Bootstrapped; returns the status and the number of restored credentials", RestoreAnswer)],
  problems: ["CONCORD_PERMISSION_DENIED", "CONCORD_ALREADY_FOUNDED", "CONCORD_STOPPED"],
  async handle(exchange, { query, body }, context) {
    const { memberId = "", memberName = "", clusterId = "", clusterUid = "", size = 1, revisionBump } = query;
    const { newCredentials = false } = query;
    const backupEnd = integerHeader(exchange, "Concord-Backup-End");
    const request = { memberId, memberName, clusterId, clusterUid, size, revisionBump, newCredentials };
    const { services } = exchange;
    await services.cluster.restore(exchange.principal(), { ...request, backupEnd }, await body());
    const access = accessSummary(services.authorizer.access);
    exchange.send({ ...memberStatus(exchange, services.info(), context), access });
  },
});

const add = endpoint({
  id: "addMember",
  method: "POST",
  path: "/admin/v1/members",
  summary: "Adds a member as a learner; it must be waiting at its peer URLs",
  body: jsonBody(AddLearnerRequest),
  responses: [json("Added; returns all members", MembersAnswer)],
  problems: [
    ...PROBLEMS_OF_CHANGES,
    "CONCORD_MEMBER_URLS_INVALID",
    "CONCORD_MEMBER_EXISTS",
    "CONCORD_PEER_URL_EXISTS",
    "CONCORD_PEER_NOT_EMPTY",
    "CONCORD_PEER_UNREACHABLE",
  ],
  async handle(exchange, { body }) {
    const { cluster } = exchange.services;
    sendMembers(exchange, await cluster.addLearner(exchange.principal(), await body(), TIMEOUT));
  },
});

const promote = endpoint({
  id: "promoteMember",
  method: "POST",
  path: "/admin/v1/members/{id}/promote",
  summary: "Promotes a learner to a voter",
  parameters: { id: MEMBER_PARAMETER },
  responses: [json("Promoted; returns all members", MembersAnswer)],
  problems: [...PROBLEMS_OF_CHANGES, "CONCORD_MEMBER_NOT_LEARNER", "CONCORD_LEARNER_NOT_READY"],
  async handle(exchange, { path }) {
    sendMembers(exchange, await exchange.services.cluster.promote(exchange.principal(), memberId(path.id), TIMEOUT));
  },
});

const remove = endpoint({
  id: "removeMember",
  method: "DELETE",
  path: "/admin/v1/members/{id}",
  summary: "Removes a member",
  parameters: { id: MEMBER_PARAMETER },
  responses: [json("Removed; returns all members", MembersAnswer)],
  problems: PROBLEMS_OF_CHANGES,
  async handle(exchange, { path }) {
    sendMembers(exchange, await exchange.services.cluster.remove(exchange.principal(), memberId(path.id), TIMEOUT));
  },
});

const transfer = endpoint({
  id: "transferLeadership",
  method: "POST",
  path: "/admin/v1/transfer",
  summary: "Transfers leadership to another voter; with an empty id, to the most up-to-date one",
  body: jsonBody(TransferRequest),
  responses: [json("The new leader", TransferAnswer)],
  problems: [
    ...PROBLEMS_OF_CLUSTER,
    "CONCORD_MEMBER_NOT_FOUND",
    "CONCORD_BAD_LEADER_TRANSFEREE",
    "CONCORD_TRANSFER_FAILED",
  ],
  async handle(exchange, { body }) {
    const { to } = await body();
    const leaderId = await exchange.services.cluster.transfer(exchange.principal(), to, TIMEOUT);
    exchange.send({ leaderId } satisfies TransferAnswer);
  },
});

const raiseVersion = endpoint({
  id: "raiseMachineVersion",
  method: "POST",
  path: "/admin/v1/raise-version",
  summary: "Raises the machine version to the newest one; older releases cannot run the cluster afterwards",
  responses: [json("The machine version", MachineVersionAnswer)],
  problems: [...PROBLEMS_OF_CLUSTER, "CONCORD_FOUNDING", "CONCORD_OUTCOME_UNKNOWN", "CONCORD_MEMBERS_TOO_OLD"],
  async handle(exchange) {
    const machineVersion = await exchange.services.cluster.raiseVersion(exchange.principal(), TIMEOUT);
    exchange.send({ machineVersion } satisfies MachineVersionAnswer);
  },
});

const alarms = endpoint({
  id: "listAlarms",
  method: "GET",
  path: "/admin/v1/alarms",
  summary: "Lists the active alarms; writes are rejected while any is active",
  responses: [json("The alarms", AlarmsAnswer)],
  problems: ["CONCORD_PERMISSION_DENIED"],
  handle: async (exchange) => sendAlarms(exchange, await exchange.services.cluster.details(exchange.principal())),
});

const disarm = endpoint({
  id: "disarmAlarms",
  method: "DELETE",
  path: "/admin/v1/alarms",
  summary: "Clears alarms, for members that no longer respond",
  description: "A member clears its own alarm once it has space. A member that is still full raises it again.",
  query: { memberId: hexId("Raft id of the member whose alarm to clear; default: all members") },
  responses: [json("Cleared; returns the remaining alarms", AlarmsAnswer)],
  problems: [...PROBLEMS_OF_CLUSTER, "CONCORD_OUTCOME_UNKNOWN"],
  async handle(exchange, { query: { memberId: member = "" } }) {
    await exchange.services.maintenance.setAlarm(exchange.principal(), "clear", member, TIMEOUT);
    sendAlarms(exchange, exchange.services.info());
  },
});

const hash = endpoint({
  id: "getHash",
  method: "GET",
  path: "/admin/v1/hash",
  summary: "Returns a hash of this member's store; all members have the same hash at the same revision",
  query: { revision: integerParameter("Revision to hash; 0: the newest") },
  responses: [json("The hash", HashAnswer)],
  problems: PROBLEMS_OF_READS,
  async handle(exchange, { query: { revision = 0 } }) {
    exchange.send(await exchange.services.maintenance.hash(exchange.principal(), revision, TIMEOUT));
  },
});

const memberHash = endpoint({
  id: "getMemberHash",
  method: "GET",
  path: "/admin/v1/members/{id}/hash",
  summary: "Returns a hash of any member's store, which this member requests from it",
  parameters: { id: MEMBER_PARAMETER },
  query: { revision: integerParameter("Revision to hash; 0: that member's newest") },
  responses: [json("The hash", HashAnswer)],
  problems: [...PROBLEMS_OF_READS, "CONCORD_MEMBER_NOT_FOUND", "CONCORD_UNIMPLEMENTED"],
  async handle(exchange, { path, query: { revision = 0 } }, { monitor }) {
    await exchange.services.cluster.details(exchange.principal());
    exchange.send(await monitor.hash(memberId(path.id), revision));
  },
});

const snapshot = endpoint({
  id: "getSnapshot",
  method: "GET",
  path: "/admin/v1/snapshot",
  summary: "Downloads a snapshot of the entire store at one revision",
  description: "It includes every write that was acknowledged before the request, so it fails without a quorum.",
  query: {
    stale: flag("Reads this member without a quorum, and marks the snapshot as stale. Intended for disaster recovery"),
    diverged: flag("Like `stale`, and also reads a member that has stopped serving in a conflict"),
  },
  responses: [{ description: "The pages of the snapshot", content: { "application/octet-stream": BYTES } }],
  problems: PROBLEMS_OF_CLUSTER,
  handle(exchange, { query: { stale = false, diverged = false } }) {
    const mode = stale ? "stale" : "current";
    const { maintenance } = exchange.services;
    return sendStream(exchange, maintenance.snapshot(exchange.principal(), diverged ? "diverged" : mode));
  },
});

const log = endpoint({
  id: "getLog",
  method: "GET",
  path: "/admin/v1/log",
  isStream: true,
  summary: "Streams the log entries after an index, then follows new entries indefinitely",
  query: {
    after: integerParameter("Start after the entry with this index; default: 0"),
    uncommitted: flag(
      "Includes entries not known to be committed, and stops at the end of the log. Intended for disaster recovery: " +
        "a member that has a leader rejects it",
    ),
  },
  headers: ["Concord-Clock-Readings"],
  responses: [{ description: "Log entries and progress markers", content: { "application/octet-stream": BYTES } }],
  problems: [...PROBLEMS_OF_CLUSTER, "CONCORD_COMPACTED"],
  async handle(exchange, { query: { after = 0, uncommitted = false } }, { streams }) {
    const readings = integerHeader(exchange, "Concord-Clock-Readings") === 1;
    const entries = exchange.services.maintenance.log(exchange.principal(), after, { uncommitted, readings });
    const stream = { end: () => void exchange.response.destroy(), isEndless: !uncommitted };
    streams.add(stream);
    try {
      await sendStream(exchange, entries);
    } finally {
      streams.delete(stream);
    }
  },
});

/** Endpoints for cluster operators. */
export const ADMIN: EndpointGroup = {
  name: "admin",
  description:
    "Cluster administration. Requires the `monitor`, `backup` or `operate` capability. Unless auth is on, requires " +
    "a certificate with the admin role or, without TLS, a local connection",
  endpoints: [
    status,
    grant,
    restore,
    add,
    promote,
    remove,
    transfer,
    raiseVersion,
    alarms,
    disarm,
    hash,
    memberHash,
    snapshot,
    log,
  ],
};

function memberId(segment: Buffer): string {
  const id = segment.toString("latin1");
  if (isHexId(id)) return id;
  throw invalidArgument("The member id must be 16 hex digits");
}

function sendAlarms(exchange: Exchange, { members, alarms: set }: NodeInfo): void {
  const nameOf = (id: string): string => members.find((member) => member.id === id)?.name ?? "";
  const response = set
    .map(({ member, alarm }) => ({ memberId: member, memberName: nameOf(member), alarm }))
    .sort((a, b) => (a.memberName < b.memberName ? -1 : 1));
  exchange.send({ alarms: response } satisfies AlarmsAnswer);
}

function sendMembers(exchange: Exchange, members: readonly Member[]): void {
  exchange.send({ members: members.map(memberInfo) } satisfies MembersAnswer);
}

function memberStatus({ services }: Exchange, info: NodeInfo, options: ApiContext): MemberStatus {
  const { access, credentials } = services.authorizer;
  return {
    state: info.state,
    id: info.memberId,
    name: info.memberName,
    clusterId: info.clusterId,
    clusterUid: info.clusterUid,
    version: options.version,
    role: info.role,
    leaderId: info.leaderId,
    term: info.term,
    commitIndex: info.commitIndex,
    lastLogIndex: info.lastLogIndex,
    lastLogTerm: info.lastLogTerm,
    appliedIndex: info.appliedIndex,
    revision: info.revision,
    compactRevision: info.compactRevision,
    members: info.members.map((member) => ({
      ...memberInfo(member),
      matchIndex: member.matchIndex,
      active: member.active,
      caughtUp: member.caughtUp,
    })),
    departedIds: info.departures.map(({ id }) => id),
    machineVersion: info.machineVersion,
    machineVersionMax: Machine.versionMax,
    auth: { mode: access.mode, certificates: certificateRules(access), unknownNames: credentials.unknownNames(access) },
    manualIssuers: manualIssuers(access),
    databaseBytes: info.databaseBytes,
    alarms: info.alarms.map(({ member, alarm }) => `${alarm} at ${member}`),
    quotaBytes: info.quotaBytes,
    ...options.processStatus(),
    health: options.monitor.health(info),
  };
}

function memberInfo(member: Member): MemberInfo {
  const { id, name, peerUrls, clientUrls, learner } = member;
  return { id, name, peerUrls: [...peerUrls], clientUrls: [...clientUrls], learner };
}

/** A failure after the first byte aborts the connection, so a truncated body never looks complete. */
async function sendStream(exchange: Exchange, pieces: AsyncIterable<Uint8Array>): Promise<void> {
  const { response } = exchange;
  const iterator = pieces[Symbol.asyncIterator]();
  const first = await iterator.next();
  // A backup stops reading while it retries its destination.
  waitForReader(response);
  response.writeHead(200, { "content-type": "application/octet-stream", "cache-control": "no-store" });
  async function* all(): AsyncGenerator<Uint8Array> {
    if (first.done !== true) yield first.value;
    yield* { [Symbol.asyncIterator]: () => iterator };
  }
  await pipeline(Readable.from(all(), { objectMode: false }), response);
}
