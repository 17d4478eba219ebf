import type { SessionReply, SessionRequest } from "./types.ts";
import type { WireReader, WireWriter } from "./fields.ts";
import { type OtherField, readRow, writeRow } from "./operations.ts";

/** Locks and elections: the first in the queue holds the lock or is the leader. */
export const ACQUIRE_KIND = {
  lock: 0x15,
  unlock: 0x16,
  campaign: 0x17,
  proclaim: 0x18,
  resign: 0x19,
  leader: 0x1a,
} as const;

type AcquireType = keyof typeof ACQUIRE_KIND;
export type AcquireRequest = Extract<SessionRequest, { readonly type: AcquireType }>;
export type AcquireReply = Extract<SessionReply, { readonly type: AcquireType }>;

const EMPTY: Uint8Array = new Uint8Array(0);

export function isAcquireRequest(request: SessionRequest): request is AcquireRequest {
  return Object.hasOwn(ACQUIRE_KIND, request.type);
}

export function isAcquireReply(reply: SessionReply): reply is AcquireReply {
  return Object.hasOwn(ACQUIRE_KIND, reply.type);
}

export function writeAcquire(fields: WireWriter, request: AcquireRequest): void {
  fields.text(1, request.name);
  if (request.type === "leader") return;
  fields.id(2, request.lease);
  switch (request.type) {
    case "lock":
    case "campaign":
      fields.number(3, request.ttlSeconds).number(4, request.waitMs).flag(5, request.keepPlace);
      if (request.type === "campaign") fields.bytes(6, request.value);
      else fields.text(6, request.holder ?? "");
      return;
    case "proclaim":
      fields.number(3, request.fencingToken).bytes(4, request.value);
      return;
    case "resign":
      fields.number(3, request.fencingToken);
      return;
    case "unlock":
      return;
  }
}

/** Returns undefined unless the kind is a lock or election request. */
export function readAcquire(fields: WireReader, kind: number, other: OtherField): AcquireRequest | undefined {
  let [name, holder, lease, value] = ["", "", 0n, EMPTY];
  let [third, waitMs, keepPlace] = [0, 0, false];
  const { lock, unlock, campaign, proclaim, resign, leader } = ACQUIRE_KIND;
  const contends = kind === lock || kind === campaign;
  const valueTag = kind === campaign ? 6 : kind === proclaim ? 4 : 0;
  if (!(contends || kind === unlock || kind === proclaim || kind === resign || kind === leader)) return undefined;
  while (fields.next()) {
    const { tag } = fields;
    if (tag === 1) name = fields.text();
    else if (tag === 2 && kind !== leader) lease = fields.id();
    else if (tag === 3 && kind !== leader && kind !== unlock) third = fields.number();
    else if (tag === valueTag) value = fields.bytes();
    else if (tag === 4 && contends) waitMs = fields.number();
    else if (tag === 5 && contends) keepPlace = fields.flag();
    else if (tag === 6 && kind === lock) holder = fields.text();
    else other(fields);
  }
  const contention = { name, lease, ttlSeconds: third, waitMs, keepPlace };
  if (kind === lock) return { type: "lock", ...contention, ...(holder === "" ? {} : { holder }) };
  if (kind === campaign) return { type: "campaign", ...contention, value };
  if (kind === unlock) return { type: "unlock", name, lease };
  if (kind === proclaim) return { type: "proclaim", name, lease, fencingToken: third, value };
  if (kind === resign) return { type: "resign", name, lease, fencingToken: third };
  return { type: "leader", name };
}

export function writeAcquireReply(fields: WireWriter, reply: AcquireReply): void {
  switch (reply.type) {
    case "lock":
    case "campaign":
      fields.bytes(2, reply.key).id(3, reply.lease).number(4, reply.fencingToken);
      return;
    case "unlock":
    case "resign":
      fields.number(2, reply.deleted);
      return;
    case "leader": {
      const { row } = reply;
      if (row !== undefined) fields.nested(2, (inner) => writeRow(inner, row));
      return;
    }
    case "proclaim":
      return;
  }
}

/** Returns undefined unless the kind is a lock or election request. */
export function readAcquireReply(fields: WireReader, kind: number, other: OtherField): AcquireReply | undefined {
  const { lock, unlock, campaign, proclaim, resign, leader } = ACQUIRE_KIND;
  switch (kind) {
    case lock:
    case campaign: {
      let [key, lease, fencingToken] = [EMPTY, 0n, 0];
      while (fields.next())
        if (fields.tag === 2) key = fields.bytes();
        else if (fields.tag === 3) lease = fields.id();
        else if (fields.tag === 4) fencingToken = fields.number();
        else other(fields);
      return { type: kind === lock ? "lock" : "campaign", key, lease, fencingToken };
    }
    case unlock:
    case resign: {
      let deleted = 0;
      while (fields.next())
        if (fields.tag === 2) deleted = fields.number();
        else other(fields);
      return { type: kind === unlock ? "unlock" : "resign", deleted };
    }
    case proclaim:
      while (fields.next()) other(fields);
      return { type: "proclaim" };
    case leader: {
      let row: Extract<AcquireReply, { readonly type: "leader" }>["row"];
      while (fields.next())
        if (fields.tag === 2) row = readRow(fields.nested());
        else other(fields);
      return { type: "leader", row };
    }
    default:
      return undefined;
  }
}
