import { EventSourceParserStream } from "eventsource-parser/stream";
import { ConcordError, isErrorCode } from "../../../common/errors.ts";
import type { BackendResponse } from "../../../node/client/store/backend.ts";
import type { Compare, KeyValue, Operation, OperationReply } from "../../../node/contract/operations.ts";
import type {
  Change,
  Freshness,
  ReadLevel,
  RequestSettings,
  SessionReply,
  SessionRequest,
} from "../../../node/contract/wire/types.ts";
import type { Row, TxnResult } from "../../../node/contract/rest.ts";
import { type Api, errorOfText } from "./api.ts";
import { openServer } from "./member.ts";

const LACKS: Api["lacks"] = {
  progress: "SSE has its own events for it",
  observers: "a client reads the leader and watches its key instead",
};

/** The REST API, with JSON bodies. */
export async function restApi(): Promise<Api> {
  const server = await openServer();
  const { url } = server;
  return {
    name: "REST",
    lacks: LACKS,
    execute: (request, settings = {}) => execute(url, request, settings),
    watch: (request) => openWatch(url, request),
    close: () => server.close(),
  };
}

interface Reply {
  readonly body: Record<string, unknown> & { readonly revision?: number };
  readonly headers: Headers;
}

async function send(
  url: string,
  method: string,
  path: string,
  options: {
    readonly body?: unknown;
    readonly bytes?: Uint8Array;
    readonly settings?: RequestSettings;
    readonly type?: string;
  } = {},
): Promise<Reply> {
  const { settings = {}, bytes, body, type } = options;
  const { level, minRevision, maxStalenessMs, idempotencyKey, compress } = settings;
  const query = new URLSearchParams();
  if (level !== undefined) query.set("consistency", level);
  if (minRevision !== undefined) query.set("minRevision", String(minRevision));
  if (maxStalenessMs !== undefined) query.set("maxStalenessMs", String(maxStalenessMs));
  if (compress !== undefined) query.set("compress", String(compress));
  const separator = path.includes("?") ? "&" : "?";
  const response = await fetch(`${url}${path}${query.size === 0 ? "" : `${separator}${query.toString()}`}`, {
    method,
    headers: {
      ...(body === undefined ? {} : { "content-type": "application/json" }),
      ...(type === undefined ? {} : { "content-type": type }),
      ...(idempotencyKey === undefined ? {} : { "idempotency-key": Buffer.from(idempotencyKey).toString("latin1") }),
    },
    ...(bytes === undefined ? {} : { body: Buffer.from(bytes) }),
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const parsed = (await response.json()) as Reply["body"];
  if (response.ok) return { body: parsed, headers: response.headers };
  const { code, detail, message, compactRevision } = parsed;
  // The JSON gateway uses etcd's error format.
  if (typeof message === "string") throw errorOfText(message);
  if (!isErrorCode(code)) throw new Error(`${method} ${path} returned ${response.status} without a code`);
  throw new ConcordError(code, String(detail), { details: { compactRevision } });
}

async function execute(url: string, request: SessionRequest, settings: RequestSettings): Promise<BackendResponse> {
  const { body, headers } = await ((): Promise<Reply> => {
    switch (request.type) {
      case "put": {
        if (request.previous || request.ignoreValue || request.ignoreLease)
          return txn(url, [], [request], [], settings);
        const lease = request.lease === 0n ? "" : `&lease=${idText(request.lease)}`;
        const ttl = request.ttlMs === undefined ? "" : `&ttlSeconds=${request.ttlMs / 1000}`;
        const path = `/api/v1/kv/${percent(request.key)}?${`${lease}${ttl}`.slice(1)}`;
        const type = request.contentType === undefined ? {} : { type: request.contentType };
        return send(url, "PUT", path, { bytes: request.value, settings, ...type });
      }
      case "txn":
        return txn(url, request.compares, request.success, request.failure, settings);
      case "range":
      case "delete":
      case "touch":
        return txn(url, [], [request], [], settings);
      case "history": {
        const { fromRevision, toRevision, limit } = request;
        const bounds = [
          ["from", fromRevision],
          ["to", toRevision],
          ["limit", limit],
        ] as const;
        const query = bounds.filter(([, value]) => value > 0).map(([name, value]) => `${name}=${value}`);
        return send(url, "GET", `/api/v1/history/${percent(request.key)}?${query.join("&")}`);
      }
      case "compact":
        return send(url, "POST", "/api/v1/compact", { body: { revision: request.revision } });
      case "leaseGrant": {
        const id = request.id === 0n ? {} : { id: idText(request.id) };
        return send(url, "POST", "/api/v1/leases", { body: { ttlSeconds: request.ttlSeconds, ...id }, settings });
      }
      case "leaseRevoke":
        return send(url, "DELETE", `/api/v1/leases/${idText(request.id)}`);
      case "leaseKeepAlive":
        return send(url, "POST", `/api/v1/leases/${idText(request.id)}/keepalive`);
      case "leaseTimeToLive":
        return send(url, "GET", `/api/v1/leases/${idText(request.id)}?keys=${request.keys}`);
      case "leases":
        return send(url, "GET", "/api/v1/leases");
      case "writeRevision":
        return send(url, "GET", `/api/v1/idempotency/${percent(request.key)}`);
      case "lock":
      case "campaign": {
        const { name, lease, waitMs } = request;
        const body = { leaseId: idText(lease), waitMs };
        const path = encodeURIComponent(name);
        if (request.type === "lock") return send(url, "POST", `/api/v1/locks/${path}`, { body });
        return send(url, "POST", `/api/v1/elections/${path}`, { body: { ...body, value: base64(request.value) } });
      }
      case "unlock":
        return send(url, "DELETE", `/api/v1/locks/${encodeURIComponent(request.name)}/${idText(request.lease)}`);
      case "proclaim":
      case "resign": {
        const { name, lease, fencingToken } = request;
        const path = `/api/v1/elections/${encodeURIComponent(name)}/${idText(lease)}`;
        if (request.type === "resign") return send(url, "DELETE", `${path}?fencingToken=${fencingToken}`);
        return send(url, "PUT", path, { body: { fencingToken, value: base64(request.value) }, settings });
      }
      case "leader":
        return send(url, "GET", `/api/v1/elections/${encodeURIComponent(request.name)}`);
      default:
        throw new Error(`The suite does not support ${request.type}`);
    }
  })().catch((error: unknown): Reply => {
    // REST reports these cases as errors, while the other APIs return an empty result.
    const gone = ConcordError.is(error) && /^CONCORD_(LEASE_NOT_FOUND|NOT_FOUND|ELECTION_NO_LEADER)$/.test(error.code);
    if (!gone || !["leaseKeepAlive", "leaseTimeToLive", "writeRevision", "leader"].includes(request.type)) throw error;
    return { body: {}, headers: new Headers() };
  });
  const replayed = headers.get("concord-replayed") === "true";
  const level = headers.get("concord-consistency");
  const staleness = headers.get("concord-staleness-ms");
  const freshness: Freshness | undefined =
    level === null
      ? undefined
      : {
          level: level as ReadLevel,
          term: Number(headers.get("concord-term")),
          stalenessMs: staleness === null ? undefined : Number(staleness),
        };
  return { revision: body.revision ?? 0, reply: replyOf(request, body), replayed, freshness };
}

function txn(
  url: string,
  compares: readonly Compare[],
  success: readonly Operation[],
  failure: readonly Operation[],
  settings: RequestSettings,
): Promise<Reply> {
  return send(url, "POST", "/api/v1/txn", { body: txnJson(compares, success, failure), settings });
}

function txnJson(compares: readonly Compare[], success: readonly Operation[], failure: readonly Operation[]): object {
  return {
    compare: compares.map(compareJson),
    success: success.map(operationJson),
    failure: failure.map(operationJson),
  };
}

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");
const idText = (id: bigint): string => BigInt.asUintN(64, id).toString(16).padStart(16, "0");
const rangeJson = ({ key, rangeEnd }: { readonly key: Uint8Array; readonly rangeEnd: Uint8Array }): object => ({
  key: base64(key),
  ...(rangeEnd.length === 0 ? {} : { rangeEnd: base64(rangeEnd) }),
});

function compareJson(compare: Compare): object {
  const names = {
    create: "createRevision",
    mod: "modRevision",
    version: "version",
    value: "value",
    lease: "lease",
    count: "count",
  };
  const target = names[compare.target];
  const operand =
    compare.target === "value"
      ? base64(compare.operand)
      : compare.target === "lease"
        ? idText(compare.operand)
        : compare.operand;
  return { ...rangeJson(compare), target, result: compare.result, [target]: operand };
}

function operationJson(operation: Operation): object {
  switch (operation.type) {
    case "put":
      return {
        put: {
          key: base64(operation.key),
          value: base64(operation.value),
          previous: operation.previous,
          ...(operation.lease === 0n ? {} : { lease: idText(operation.lease) }),
          ...(operation.ttlMs === undefined ? {} : { ttlSeconds: operation.ttlMs / 1000 }),
          ...(operation.contentType === undefined ? {} : { contentType: operation.contentType }),
          keepValue: operation.ignoreValue,
          keepLease: operation.ignoreLease,
        },
      };
    case "range":
      return {
        get: {
          ...rangeJson(operation),
          revision: operation.revision,
          limit: operation.limit,
          keysOnly: operation.keysOnly,
          countOnly: operation.countOnly,
          sortBy: { create: "createRevision", mod: "modRevision", key: "key", version: "version", value: "value" }[
            operation.sortTarget
          ],
          ...(operation.sortOrder === "none" ? {} : { sortOrder: operation.sortOrder }),
          minModRevision: operation.minModRevision,
          maxModRevision: operation.maxModRevision,
          minCreateRevision: operation.minCreateRevision,
          maxCreateRevision: operation.maxCreateRevision,
        },
      };
    case "delete":
      return { delete: { ...rangeJson(operation), previous: operation.previous } };
    case "touch":
      return { touch: { key: base64(operation.key), ttlSeconds: operation.ttlMs / 1000 } };
    case "add":
      throw new Error("The suite does not support add");
    case "txn":
      return { txn: txnJson(operation.compares, operation.success, operation.failure) };
  }
}

const bytes = (text: string | undefined): Uint8Array => Uint8Array.from(Buffer.from(text ?? "", "base64"));

function keyValue(row: Partial<Row> & { readonly contentType?: string }): KeyValue {
  return {
    key: bytes(row.key),
    value: bytes(row.value),
    createRevision: row.createRevision ?? 0,
    modRevision: row.modRevision ?? 0,
    version: row.version ?? 0,
    lease: row.lease === undefined ? 0n : BigInt.asIntN(64, BigInt(`0x${row.lease}`)),
    ...(row.ttlSeconds === undefined ? {} : { ttlMs: 1000 * row.ttlSeconds }),
    ...(row.contentType === undefined ? {} : { contentType: row.contentType }),
  };
}

function operationReply(result: TxnResult): OperationReply {
  const { put, get, delete: remove, touch, txn: inner } = result;
  if (put !== undefined) return { type: "put", previous: put.previous && keyValue(put.previous) };
  if (get !== undefined) return { type: "range", rows: get.items.map(keyValue), count: get.count, more: get.more };
  if (remove !== undefined) return { type: "delete", deleted: remove.deleted, previous: remove.previous.map(keyValue) };
  if (touch !== undefined) return { type: "touch", touched: touch.touched };
  return { type: "txn", succeeded: inner?.succeeded === true, replies: (inner?.results ?? []).map(operationReply) };
}

function replyOf(request: SessionRequest, body: Reply["body"]): SessionReply {
  const results = (body["results"] ?? []) as readonly TxnResult[];
  switch (request.type) {
    case "put":
      return request.previous ? operationReply(results[0]!) : { type: "put", previous: undefined };
    case "txn":
      return { type: "txn", succeeded: body["succeeded"] === true, replies: results.map(operationReply) };
    case "range":
    case "delete":
    case "touch":
      return operationReply(results[0]!);
    case "history": {
      const items = (body["items"] ?? []) as readonly Partial<Row>[];
      return { type: "history", rows: items.map(keyValue), more: body["next"] !== undefined };
    }
    case "leaseGrant":
      return {
        type: "leaseGrant",
        id: BigInt.asIntN(64, BigInt(`0x${String(body["id"])}`)),
        ttlSeconds: Number(body["ttlSeconds"]),
      };
    case "leaseRevoke":
      return { type: "leaseRevoke", deleted: Number(body["deleted"]) };
    case "leaseKeepAlive":
      return { type: "leaseKeepAlive", ttlSeconds: Number(body["ttlSeconds"] ?? 0) };
    case "leaseTimeToLive": {
      const keys = ((body["keys"] ?? []) as readonly { readonly key: string }[]).map(({ key }) => bytes(key));
      const ttlSeconds = body["ttlSeconds"] as number | undefined;
      return { type: "leaseTimeToLive", ttlSeconds, grantedSeconds: Number(body["grantedTtlSeconds"] ?? 0), keys };
    }
    case "leases":
      return {
        type: "leases",
        ids: (body["leases"] as readonly { readonly id: string }[]).map(({ id }) =>
          BigInt.asIntN(64, BigInt(`0x${id}`)),
        ),
      };
    case "writeRevision":
      return { type: "writeRevision", writtenAt: body.revision };
    case "lock":
    case "campaign":
      return {
        type: request.type,
        key: bytes(String(body["key"])),
        lease: BigInt.asIntN(64, BigInt(`0x${String(body["leaseId"])}`)),
        fencingToken: Number(body["fencingToken"]),
      };
    case "unlock":
    case "resign":
      return { type: request.type, deleted: Number(body["deleted"]) };
    case "proclaim":
      return { type: "proclaim" };
    case "leader":
      return { type: "leader", row: body["key"] === undefined ? undefined : keyValue(body as Partial<Row>) };
    default:
      return { type: "compact" };
  }
}

const percent = (key: Uint8Array): string => Buffer.from(key).toString("hex").replaceAll(/../g, "%$&");

/** Opens a watch and reads its Server-Sent Events. */
async function openWatch(url: string, request: Parameters<Api["watch"]>[0]): ReturnType<Api["watch"]> {
  const query = [
    `key=${percent(request.key)}`,
    ...(request.rangeEnd.length === 0 ? [] : [`rangeEnd=${percent(request.rangeEnd)}`]),
    ...(request.startRevision === 0 ? [] : [`revision=${request.startRevision}`]),
    ...(request.previous ? ["previous=true"] : []),
    ...(request.filterPut ? ["filter=noput"] : request.filterDelete ? ["filter=nodelete"] : []),
  ].join("&");
  const stop = new AbortController();
  const { body } = await fetch(`${url}/api/v1/watch?${query}`, { signal: stop.signal });
  const events = body!.pipeThrough(new TextDecoderStream()).pipeThrough(new EventSourceParserStream()).values();
  const message = async (): Promise<{ event: string | undefined; data: Record<string, unknown> } | undefined> => {
    const { value } = await events.next().catch(() => ({ value: undefined }));
    return value && { event: value.event, data: JSON.parse(value.data) as Record<string, unknown> };
  };
  // The first event only reports the starting revision.
  await message();
  return {
    async next(): Promise<readonly Change[] | undefined> {
      for (;;) {
        const next = await message();
        if (next === undefined) return undefined;
        if (next.event === "compacted") {
          const { compactRevision } = next.data;
          throw new ConcordError("CONCORD_COMPACTED", undefined, { details: { compactRevision } });
        }
        if (next.event !== "change") continue;
        const { events, revision } = next.data as { readonly events: readonly WatchEvent[]; readonly revision: number };
        return events.map(({ type, row, key, previous }) => ({
          type,
          row: keyValue(row ?? { ...(key === undefined ? {} : { key }), modRevision: revision }),
          previous: previous && keyValue(previous),
        }));
      }
    },
    cancel: () => stop.abort(),
  };
}

interface WatchEvent {
  readonly type: "put" | "delete";
  readonly row?: Row;
  readonly key?: string;
  readonly previous?: Row;
}
