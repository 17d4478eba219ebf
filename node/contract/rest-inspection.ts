/** REST schemas for who changed a key, who waits for a lock, and who renews a lease. */
import { type Static, Type } from "typebox";
import { BulkGet, KeyName, LeaseId, Revision, Row } from "./rest.ts";
import { BULK_ITEMS_MAX } from "./rest-limits.ts";

const Count = Type.Integer({ minimum: 0 });
const Cursor = Type.Optional(Type.String({ description: "Cursor for the next page; absent on the last page" }));
const Time = Type.Optional(
  Type.Integer({ description: "Unix time in ms by the leader's clock, rounded down to a second" }),
);

/** When and by whom a revision was written. Fields that the member does not know are absent. */
export const Origin = Type.Object({
  timeMs: Time,
  user: Type.Optional(Type.String()),
  administrator: Type.Optional(
    Type.Boolean({ description: "Set instead of `user` for an administrator's certificate or the embedding program" }),
  ),
  cause: Type.Optional(
    Type.Enum(["leaseExpired", "leaseRevoked", "ttlExpired"], {
      description: "The reason for a delete that was not requested explicitly",
    }),
  ),
});
export type Origin = Static<typeof Origin>;

const CLOSED = { additionalProperties: false } as const;
const Change = Type.Object({ ...BulkGet.properties.keys.items.properties, revision: Revision }, CLOSED);
export const ChangeLookup = Type.Object(
  { changes: Type.Array(Change, { minItems: 1, maxItems: BULK_ITEMS_MAX }) },
  CLOSED,
);
export type ChangeLookup = Static<typeof ChangeLookup>;

export const ChangeOrigins = Type.Object({
  items: Type.Array(Origin, { description: "In the order of the request; empty where nothing is known" }),
  oldest: Type.Optional(
    Type.Object(
      { revision: Revision, timeMs: Time },
      { description: "The oldest revision whose origin this member knows" },
    ),
  ),
  revision: Revision,
});
export type ChangeOrigins = Static<typeof ChangeOrigins>;

export const RevisionsAtTime = Type.Object({
  earliest: Type.Integer({ minimum: 1, description: "The store had at least this revision at that time" }),
  latest: Type.Integer({ minimum: 1, description: "The store had at most this revision at that time" }),
  oldest: ChangeOrigins.properties.oldest,
  clockMs: Type.Integer({ description: "The member's clock in Unix milliseconds, to compare with yours" }),
  revision: Revision,
});
export type RevisionsAtTime = Static<typeof RevisionsAtTime>;

export const LeaseState = Type.Object({
  id: LeaseId,
  grantedTtlSeconds: Type.Integer(),
  ttlSeconds: Type.Number({ minimum: 0, description: "Remaining TTL; it is paused while there is no leader" }),
  renewedMs: Type.Integer({
    description:
      "Unix time in ms of the last renewal or the grant, shifted forward by any time without a leader since then",
  }),
  renewer: Type.Optional(
    Type.Object(
      {
        user: Type.Optional(Type.String()),
        address: Type.Optional(Type.String({ description: "While auth is on, requires the `monitor` capability" })),
        member: Type.String({ description: "Name of the member that received the request" }),
        timeMs: Type.Integer({ description: "Unix time of the request in ms" }),
      },
      { description: "The client that last granted or renewed the lease, as known to the responding members" },
    ),
  ),
});
export type LeaseState = Static<typeof LeaseState>;

export const Contender = Type.Object({
  ...KeyName.properties,
  fencingToken: Revision,
  value: Type.String({ contentEncoding: "base64", description: "At most the first 256 bytes; empty with `keysOnly`" }),
  valueText: Row.properties.valueText,
  valueBytes: Type.Integer({ minimum: 0, description: "Full length of the value" }),
  holder: Type.Optional(
    Type.String({ description: "The label given with a lock request; also returned with `keysOnly`" }),
  ),
  joined: Origin,
  lease: LeaseState,
});
export type Contender = Static<typeof Contender>;

export const QueuePage = Type.Object({
  items: Type.Array(
    Type.Object({
      name: Type.String({ contentEncoding: "base64" }),
      nameText: Row.properties.keyText,
      waiting: Type.Integer({ minimum: 0, description: "Number of clients waiting after the holder" }),
      contenders: Type.Array(Contender, { description: "The holder, then the waiters; at most 20" }),
    }),
  ),
  revision: Revision,
  cursor: Cursor,
});
export type QueuePage = Static<typeof QueuePage>;

export const LeasePage = Type.Object({
  items: Type.Array(
    Type.Object({
      ...LeaseState.properties,
      keyCount: Count,
      keys: Type.Array(KeyName, { description: "At most 5 of its keys; 100 if the lease was requested by `id`" }),
    }),
  ),
  count: Type.Integer({ minimum: 0, description: "Number of leases on all pages" }),
  revision: Revision,
  cursor: Cursor,
});
export type LeasePage = Static<typeof LeasePage>;
