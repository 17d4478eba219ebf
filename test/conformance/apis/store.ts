import { connect } from "../../../node/client/connect.ts";
import { ConcordError } from "../../../common/errors.ts";
import type { BackendResponse } from "../../../node/client/store/backend.ts";
import { type Leadership, Lock } from "../../../node/client/store/acquire.ts";
import type { Row } from "../../../node/client/store/row.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import type { KeyValue, Operation } from "../../../node/contract/operations.ts";
import type { Change, RequestSettings, SessionReply, SessionRequest } from "../../../node/contract/wire/types.ts";
import { Concord } from "../../../node/index.ts";
import type { Api } from "./api.ts";
import { openServer } from "./member.ts";

const LACKS: Api["lacks"] = {
  "replay flag": "the methods return only the outcome of the first attempt",
  progress: "the iterator yields only changes",
};

/** The embedded library, through `Concord.open`. */
export async function embeddedApi(): Promise<Api> {
  const store = await Concord.open({ memory: true, autoCompaction: { mode: "off" } });
  return storeApi("embedded", store, () => store.close());
}

/** The remote client, through `connect` of `concord-kv/client`. */
export async function clientApi(name: string, transport: "session" | "rest"): Promise<Api> {
  const server = await openServer();
  const client = await connect({ endpoints: [server.url], transport });
  return storeApi(name, client, async () => {
    await client.close();
    await server.close();
  });
}

/** Maps the suite's requests to the methods that a program calls. */
function storeApi(name: string, store: KeyValueStore, close: () => Promise<void>): Api {
  const held = new Map<string, Lock | Leadership>();
  return {
    name,
    lacks: LACKS,
    execute: (request, settings = {}) => execute(store, request, settings, held),
    observe(name) {
      const stop = new AbortController();
      const leaders = store.observe(name, { signal: stop.signal });
      return { next: async () => (await leaders.next()).value?.value, cancel: () => stop.abort() };
    },
    async watch(request) {
      const selection =
        request.rangeEnd.length === 0 ? { key: request.key } : { from: request.key, to: request.rangeEnd };
      const stop = new AbortController();
      const watch = store.watch(selection, {
        fromRevision: request.startRevision,
        previous: request.previous,
        signal: stop.signal,
        ...(request.filterPut ? { only: "delete" } : request.filterDelete ? { only: "put" } : {}),
      });
      // A watch that cannot start reports its error when it is read.
      await watch.started.catch(() => undefined);
      return {
        async next(): Promise<readonly Change[] | undefined> {
          const { value, done } = await watch.next();
          if (done === true) return undefined;
          const row = value.value ?? { ...EMPTY_ROW, key: value.keyBytes, modRevision: value.revision };
          return [{ type: value.type, row: keyValue(row), previous: value.previous && keyValue(value.previous) }];
        },
        cancel: () => stop.abort(),
      };
    },
    close,
  };
}

const NO_BYTES = new Uint8Array(0);
const EMPTY_ROW = { key: NO_BYTES, value: NO_BYTES, createRevision: 0, modRevision: 0, version: 0, lease: 0n };

async function execute(
  store: KeyValueStore,
  request: SessionRequest,
  settings: RequestSettings,
  held: Map<string, Lock | Leadership>,
): Promise<BackendResponse> {
  const { level, ...options } = settings;
  switch (request.type) {
    case "range": {
      if (level !== undefined && request.rangeEnd.length === 0) {
        const page = await store.page(
          { key: request.key },
          { ...options, consistency: level, revision: request.revision },
        );
        const { rows, count, more, revision, consistency, term, stalenessMs } = page;
        const reply = { type: "range", rows: rows.map(keyValue), count, more } as const;
        return { revision, reply, freshness: { level: consistency, term, stalenessMs } };
      }
      return one(store, request, settings);
    }
    case "put": {
      if (request.previous || request.ignoreValue || request.ignoreLease) return one(store, request, settings);
      const { revision } = await store.put(request.key, request.value, {
        ...options,
        lease: request.lease,
        ...(request.ttlMs === undefined ? {} : { ttlMs: request.ttlMs }),
        ...(request.contentType === undefined ? {} : { contentType: request.contentType }),
      });
      return { revision, reply: { type: "put", previous: undefined } };
    }
    case "delete": {
      if (request.previous) return one(store, request, settings);
      const selection =
        request.rangeEnd.length === 0 ? { key: request.key } : { from: request.key, to: request.rangeEnd };
      const { revision, deleted } = await store.delete(selection, options);
      return { revision, reply: { type: "delete", deleted, previous: [] } };
    }
    case "touch":
      return at({ type: "touch", touched: await store.touch(request.key, request.ttlMs, options) });
    case "txn": {
      const { compares, success, failure } = request;
      const { revision, succeeded, replies } = await store.txn({ if: compares, then: success, else: failure }, options);
      return { revision, reply: { type: "txn", succeeded, replies } };
    }
    case "history": {
      const { key, fromRevision, toRevision, limit } = request;
      const { changes, more, revision } = await store.history(key, { fromRevision, toRevision, limit });
      const rows = changes.map(({ type, value, keyBytes, revision: modRevision }) =>
        keyValue(type === "put" ? value! : { ...EMPTY_ROW, key: keyBytes, modRevision }),
      );
      return { revision, reply: { type: "history", rows, more } };
    }
    case "compact":
      await store.compact(request.revision, options);
      return at({ type: "compact" });
    case "leaseGrant": {
      const { id, ttlSeconds } = await store.lease(request.ttlSeconds, { ...options, id: request.id });
      return at({ type: "leaseGrant", id, ttlSeconds });
    }
    case "leaseRevoke":
      return at({ type: "leaseRevoke", deleted: await store.leaseOf(request.id, 1).revoke(options) });
    case "leaseKeepAlive":
      try {
        await store.leaseOf(request.id, 1).renew(options);
      } catch (error) {
        if (!ConcordError.is(error) || error.code !== "CONCORD_LEASE_NOT_FOUND") throw error;
        return at({ type: "leaseKeepAlive", ttlSeconds: 0 });
      }
      return at({ type: "leaseKeepAlive", ttlSeconds: 1 });
    case "leaseTimeToLive": {
      const left = await store.leaseOf(request.id, 1).timeToLive({ ...options, keys: request.keys });
      return at({ type: "leaseTimeToLive", ttlSeconds: undefined, grantedSeconds: 0, keys: [], ...left });
    }
    case "leases":
      return at({ type: "leases", ids: await store.leases(options) });
    case "writeRevision":
      return at({ type: "writeRevision", writtenAt: await store.writeRevision(request.key, options) });
    case "lock":
    case "campaign": {
      const { name, waitMs, lease: id } = request;
      const contention = { lease: store.leaseOf(id, 60), waitMs };
      const won =
        request.type === "lock"
          ? await store.lock(name, contention)
          : await store.campaign(name, request.value, contention);
      held.set(`${name} ${id}`, won);
      return at({ type: request.type, key: won.key, lease: won.lease.id, fencingToken: won.fencingToken });
    }
    case "unlock":
    case "proclaim":
    case "resign": {
      const won = held.get(`${request.name} ${request.lease}`);
      if (won instanceof Lock) await won.release();
      else if (request.type === "proclaim") await won?.proclaim(request.value, options);
      else await won?.resign();
      return at(request.type === "proclaim" ? { type: "proclaim" } : { type: request.type, deleted: 1 });
    }
    case "leader": {
      const leader = await store.leader(request.name);
      return at({ type: "leader", row: leader && keyValue(leader) });
    }
    default:
      throw new Error(`The suite does not support ${request.type}`);
  }
}

/** Runs one operation in a txn of its own. */
async function one(
  store: KeyValueStore,
  operation: Operation,
  { idempotencyKey, compress }: RequestSettings,
): Promise<BackendResponse> {
  const { revision, replies } = await store.txn({ then: [operation] }, { idempotencyKey, compress });
  return { revision, reply: replies[0]! };
}

/** Wraps a reply for which the method returns no revision. */
function at(reply: SessionReply): BackendResponse {
  return { revision: 0, reply };
}

function keyValue(row: Row | KeyValue): KeyValue {
  const { value, createRevision, modRevision, version, ttlMs, contentType } = row;
  return {
    key: typeof row.key === "string" ? (row as Row).keyBytes : row.key,
    value,
    createRevision,
    modRevision,
    version,
    lease: row.lease ?? 0n,
    ...(ttlMs === undefined ? {} : { ttlMs }),
    ...(contentType === undefined ? {} : { contentType }),
  };
}
