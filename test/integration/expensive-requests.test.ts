import { randomBytes } from "node:crypto";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { loadEtcdServices } from "../../node/api/etcd/definition.ts";
import { countFields } from "../../node/api/etcd/protobuf.ts";
import { frameInSteps } from "../../node/api/etcd/large-response.ts";
import { txnResponse } from "../../node/api/etcd/responses.ts";
import { encodeMessage, piecesOf } from "../../node/api/gateway/encode.ts";
import type { OperationReply } from "../../node/contract/operations.ts";
import { encodeServerMessages } from "../support/wire.ts";
import { encodeResponseInSteps } from "../../node/contract/wire/large-responses.ts";
import { SILENT_LOGGER } from "../support/silent-logger.ts";
import {
  APIS,
  list,
  nested,
  post,
  sender,
  sendGrpc,
  times,
  txn,
  withCompares,
  withWrite,
} from "../support/expensive-requests.ts";
import { ServerCluster } from "../support/server-cluster.ts";
import { get, put, SessionTester, utf8 } from "../support/session-tester.ts";

const LARGE_BYTES = 1_000_000;
const TXN = loadEtcdServices().KV["Txn"]!;

describe("a member", () => {
  let cluster: ServerCluster;
  let url: string;
  let session: SessionTester;
  const revision = async (): Promise<number> => (await session.response(get("k"))).revision;

  beforeAll(async () => {
    cluster = await ServerCluster.start(SILENT_LOGGER, [], ["a"]);
    url = cluster.urls[0]!;
    session = await SessionTester.connect(url);
    await session.response(put("large", randomBytes(LARGE_BYTES)));
    await session.response(nested([4, 250], (at) => put(`small/${at}`, "v")));
  });

  afterAll(async () => {
    await session.close();
    await cluster.stop();
  });

  describe.each(APIS)("over %s", (api) => {
    const outcomeOf = async (request: Parameters<typeof sender>[2]): Promise<string> =>
      (await sender(api, url, request)()).outcome;

    test("rejects a request with too many parts [C85]", async () => {
      // In JSON, only a list of empty objects has too many fields before it has too many bytes.
      const path = { gateway: "/v3/kv/txn", REST: "/api/v1/txn", gRPC: undefined, session: undefined }[api];
      const { outcome } = await (path === undefined
        ? sender(
            api,
            url,
            nested([30, 30, 30, 5], () => txn([])),
          )()
        : post(url + path, Buffer.from(JSON.stringify({ success: times(270_000, () => ({})) }))));
      expect(outcome).toMatch(/more than (262144 fields|8192 operations)/);
    });

    test("applies thousands of nested puts at one revision", async () => {
      const widths = api === "session" ? [90, 90] : [21, 21, 21];
      const before = await revision();
      expect(await outcomeOf(nested(widths, (at) => put(`many/${at}`, "v")))).toBe("ok");
      expect(await revision()).toBe(before + 1);
    });

    test("applies a write that sorts a prefix many times", async () => {
      const sorts = nested([20, 20], () => list("small/", { sortTarget: "value", limit: 1 }));
      expect(await outcomeOf(withWrite(sorts))).toBe("ok");
    });

    test("rejects reads that repeat a large value too often", async () => {
      expect(await outcomeOf(nested([60, 60], () => get("large")))).toMatch(/would exceed \d+ bytes; read fewer/);
    });

    test("applies a write that compares a prefix thousands of times", async () => {
      const compares = txn(times(50, () => ({ ...withCompares("small/", 60), success: [] })));
      expect(await outcomeOf(withWrite(compares))).toBe("ok");
    });

    test("rejects a write that returns too many keys, and changes nothing", async () => {
      const before = await revision();
      const rereads = txn([put("new", randomBytes(100_000)), nested([40, 40], () => get("new"))]);
      expect(await outcomeOf(withWrite(nested([60, 60], () => get("large"))))).toMatch(/would exceed/);
      expect(await outcomeOf(rereads)).toMatch(/would exceed/);
      expect(await revision()).toBe(before);
    });

    test("serves large responses that do not fit in memory together, one after the other", async () => {
      const { outcome, bytes } = await sender(api, url, withWrite(nested([9], () => get("large"))), 3)();
      expect(outcome).toBe("ok");
      expect(bytes).toBeGreaterThan(27 * LARGE_BYTES);
    });
  });

  test("applies a later write while it sorts for an earlier one", async () => {
    const sorts = withWrite(nested([20, 20], () => list("small/", { sortTarget: "value", limit: 1 })));
    const before = await revision();
    const id = session.id();
    session.send({ type: "request", id, request: sorts, settings: {} });
    let isSorted = false;
    const sorted = session.take(id, "answer").finally(() => (isSorted = true));
    const later = await session.response(put("later", "v"));
    expect([isSorted, later.revision]).toEqual([false, before + 2]);
    expect((await sorted).revision).toBe(before + 1);
  });

  test("applies 51,200 puts at one revision", async () => {
    const puts = nested([32, 40, 40], (at) => put(`most/${at}`, "v"));
    expect((await sender("gRPC", url, puts)()).outcome).toBe("ok");
    const remove = { type: "delete", key: utf8("most/"), rangeEnd: utf8("most0"), previous: false } as const;
    expect((await session.response(remove)).reply).toMatchObject({ deleted: 51_200 });
  });

  test("retries reads that were denied memory until all are complete", async () => {
    const { outcome, bytes } = await sender(
      "gRPC",
      url,
      nested([30], () => get("large")),
      4,
    )();
    expect([outcome, Math.floor(bytes / LARGE_BYTES)]).toEqual(["ok", 120]);
  });

  test("counts the fields of a compressed message, and of a message in a stream", async () => {
    const unknownFields = Buffer.alloc(600_000, Buffer.of(0x78, 0));
    for (const path of ["/etcdserverpb.KV/Range", "/etcdserverpb.Watch/Watch"])
      expect((await sendGrpc(url, path, unknownFields, { gzip: true })).outcome).toMatch(/more than 262144 fields/);
  });

  test("reads a long message of a gateway stream in slices, and keeps the order of its messages", async () => {
    const long = (id: string): string => JSON.stringify({ ID: id, unknown: times(20_000, () => 0) });
    const send = async (body: string): Promise<string> =>
      (await fetch(`${url}/v3/lease/keepalive`, { method: "POST", body })).text();
    expect((await send(`${long("71")}{"ID":"72"}${long("73")}`)).match(/(?<="ID":")\d+/g)).toEqual(["71", "72", "73"]);
    expect(await send(long("x"))).toContain("expected a 64-bit integer");
  });

  test("keeps the order of a session's writes when an earlier one must be estimated first", async () => {
    await session.response(nested([400], (at) => put(`ordered/${at}`, "v")));
    const remove = { type: "delete", key: utf8("ordered/"), rangeEnd: utf8("ordered0"), previous: true } as const;
    const [first, second] = [session.id(), session.id()];
    session.send(
      { type: "request", id: first, request: remove, settings: {} },
      { type: "request", id: second, request: put("ordered/new", "v"), settings: {} },
    );
    const [deleted, written] = [await session.take(first, "answer"), await session.take(second, "answer")];
    expect([deleted.reply, written.revision]).toMatchObject([{ deleted: 400 }, deleted.revision + 1]);
  });

  test("lists the keys of a large lease for many requests at once", async () => {
    await session.response({ type: "leaseGrant", id: 7n, ttlSeconds: 3600 });
    await session.response(nested([4, 250], (at) => put(`leased/${at}`, "", { lease: 7n })));
    const responses = await Promise.all(
      times(20, () => session.response({ type: "leaseTimeToLive", id: 7n, keys: true })),
    );
    expect(responses.map(({ reply }) => reply.type === "leaseTimeToLive" && reply.keys.length)).toEqual(
      times(20, () => 1000),
    );
  });

  test("applies a write whose result has outgrown its estimate, and reports that the response is lost", async () => {
    const { revision: large } = await session.response(put("shrunk", randomBytes(LARGE_BYTES)));
    await session.response(put("shrunk", ""));
    const error = await session.rejection(withWrite(nested([60, 60], () => get("shrunk", { revision: large }))));
    expect([error.code, await revision()]).toEqual(["CONCORD_OUTCOME_UNKNOWN", large + 2]);
  });
});

describe("a response that is encoded in steps equals one that is encoded at once", () => {
  const row = (at: number) => ({
    key: utf8(`key/${at}`),
    value: new Uint8Array(at % 700 === 0 ? 600_000 : at % 5),
    createRevision: 2,
    modRevision: at + 2,
    version: 1,
    lease: BigInt(at % 3),
  });
  const inner: OperationReply[] = [
    { type: "range", rows: times(2100, row), count: 3000, more: true },
    { type: "range", rows: [], count: 0, more: false },
    { type: "put", previous: row(1) },
    { type: "put", previous: undefined },
    { type: "delete", deleted: 2, previous: times(2, row) },
    { type: "txn", succeeded: false, replies: [] },
  ];
  const reply = {
    type: "txn",
    succeeded: true,
    replies: [...inner, { type: "txn", succeeded: true, replies: inner }],
  } as const;
  const response = txnResponse({ revision: 7 }, reply);

  function run(steps: Generator<undefined, Uint8Array[]>): Buffer {
    for (let count = 0; ; count += 1) {
      const step = steps.next();
      if (step.done !== true) continue;
      expect(count).toBeGreaterThan(1);
      return Buffer.concat(step.value);
    }
  }

  test("in protobuf", () => {
    const frame = run(frameInSteps(TXN.responseType, response));
    const normal = (bytes: Buffer): Buffer => TXN.responseSerialize(TXN.responseDeserialize(bytes));
    expect(frame.readUInt32BE(1)).toBe(frame.length - 5);
    expect(normal(frame.subarray(5)).equals(normal(TXN.responseSerialize(response)))).toBe(true);
  });

  test("in JSON", () => {
    const schema = TXN.responseType;
    expect([...piecesOf(schema, response)].join("") === encodeMessage(schema, response).join("")).toBe(true);
  });

  test("in a session", () => {
    const response = { type: "answer", id: 300, revision: 7, reply, replayed: true, freshness: undefined } as const;
    expect(run(encodeResponseInSteps(response)).equals(encodeServerMessages([response]))).toBe(true);
  });
});

test("fields are counted as the decoder reads them, even if a tag has the wrong wire type", () => {
  const operations = Buffer.alloc(2000, Buffer.of(0x10, 0));
  const decoded = (): number => (TXN.requestDeserialize(operations) as { success: unknown[] }).success.length;
  expect(countFields(TXN.requestType, operations, Infinity)).toBeGreaterThanOrEqual(decoded());
});
