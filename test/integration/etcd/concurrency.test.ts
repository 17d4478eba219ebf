import { beforeEach, describe, expect, test } from "vitest";
import type { EtcdMessage } from "../../support/test-server.ts";
import { RestTester } from "../../support/rest-tester.ts";
import { etcdForEach, serverForEach } from "../../support/server-fixture.ts";
import { closeAfterTest } from "../fixtures.ts";

const server = serverForEach();
const etcd = etcdForEach(server);
const bytes = (text: string): Buffer => Buffer.from(text);
const ANN = 0x1234;
const BOB = 0x5678;

beforeEach(async () => {
  for (const ID of [ANN, BOB]) await etcd.call("Lease", "LeaseGrant", { ID, TTL: 60 });
});

const lock = (name: string, lease: number, options = {}): Promise<EtcdMessage> =>
  etcd.call("Lock", "Lock", { name: bytes(name), lease }, {}, options);
const unlock = (key: Buffer): Promise<EtcdMessage> => etcd.call("Lock", "Unlock", { key });
const election = (method: string, request: Record<string, unknown>, options = {}): Promise<EtcdMessage> =>
  etcd.call("Election", method, request, {}, options);
const campaign = (lease: number, value: string, options = {}): Promise<EtcdMessage> =>
  election("Campaign", { name: bytes("e"), lease, value: bytes(value) }, options);
const below = async (prefix: string): Promise<string[]> => {
  const end = bytes(prefix);
  end[end.length - 1]! += 1;
  const { kvs } = await etcd.call("KV", "Range", { key: bytes(prefix), range_end: end });
  return kvs.map(({ key }) => key.toString());
};
const contender = (prefix: string, key: string): Promise<void> => expect.poll(() => below(prefix)).toContain(key);

describe("etcd's lock service", () => {
  test("a caller leaves the queue when it cancels or its lease ends", async () => {
    expect((await lock("m", ANN)).key.toString()).toBe("m/1234");
    await expect(lock("m", BOB, { deadline: Date.now() + 300 })).rejects.toMatchObject({ code: 4 });
    await expect.poll(() => below("m/")).toEqual(["m/1234"]);
    const waiting = lock("m", BOB);
    await contender("m/", "m/5678");
    const rejected = expect(waiting).rejects.toMatchObject({
      code: 5,
      details: "etcdserver: requested lease not found",
    });
    await etcd.call("Lease", "LeaseRevoke", { ID: BOB });
    await etcd.call("Lease", "LeaseRevoke", { ID: ANN });
    await rejected;
    expect(await below("m/")).toEqual([]);
  });

  test("grants a 60 s lease to a caller that specifies none", async () => {
    const { key } = await lock("m", 0);
    const { kvs } = await etcd.call("KV", "Range", { key });
    const [row] = kvs;
    expect(key.toString()).toBe(`m/${BigInt(row?.lease ?? 0).toString(16)}`);
    expect(await etcd.call("Lease", "LeaseTimeToLive", { ID: row?.lease })).toMatchObject({ grantedTTL: "60" });
  });

  test("is mutually exclusive with locks of the REST API", async () => {
    const rest = closeAfterTest(new RestTester(server.url));
    await rest.post("/api/v1/locks/m", { leaseId: ANN.toString(16).padStart(16, "0") });
    await expect(lock("m", BOB, { deadline: Date.now() + 100 })).rejects.toMatchObject({ code: 4 });
  });

  test("rejects invalid requests", async () => {
    await expect(lock("m", 99)).rejects.toMatchObject({ details: "etcdserver: requested lease not found" });
    await expect(unlock(bytes(""))).rejects.toMatchObject({ details: "etcdserver: key is not provided" });
    expect((await unlock(bytes("none"))).header.revision).toBe("1");
  });
});

describe("etcd's election service", () => {
  test("a candidate leads, proclaims and resigns", async () => {
    const { leader } = await campaign(ANN, "v1");
    expect(leader).toEqual({ name: bytes("e"), key: bytes("e/1234"), rev: "2", lease: String(ANN) });
    // Campaigning again proclaims the new value.
    expect((await campaign(ANN, "v2")).leader).toEqual(leader);
    expect((await election("Leader", { name: bytes("e") })).kv).toMatchObject({ value: bytes("v2"), version: "2" });
    await election("Proclaim", { leader, value: bytes("v3") });
    expect((await election("Leader", { name: bytes("e") })).kv).toMatchObject({ value: bytes("v3") });
    const next = campaign(BOB, "w");
    await contender("e/", "e/5678");
    await election("Resign", { leader });
    expect((await next).leader.key.toString()).toBe("e/5678");
    await expect(election("Proclaim", { leader, value: bytes("v4") })).rejects.toMatchObject({
      code: 2,
      details: "election: not leader",
    });
    expect(await election("Resign", { leader })).toMatchObject({ header: {} });
    expect((await election("Leader", { name: bytes("e") })).kv).toMatchObject({ value: bytes("w") });
  });

  test("an observer sees every leader and every value, in order", async () => {
    const observer = etcd.serverStream("Election", "Observe", { name: bytes("e") });
    const { leader } = await campaign(ANN, "v1");
    const seen = async (): Promise<unknown> => {
      const { kv } = await observer.next();
      return [kv.key.toString(), kv.value.toString()];
    };
    expect(await seen()).toEqual(["e/1234", "v1"]);
    await election("Proclaim", { leader, value: bytes("v2") });
    await election("Proclaim", { leader, value: bytes("v3") });
    expect([await seen(), await seen()]).toEqual([
      ["e/1234", "v2"],
      ["e/1234", "v3"],
    ]);
    const next = campaign(BOB, "w");
    await contender("e/", "e/5678");
    await etcd.call("Lease", "LeaseRevoke", { ID: ANN });
    await next;
    expect(await seen()).toEqual(["e/5678", "w"]);
    observer.cancel();
    expect(await observer.ended).toMatchObject({ code: 1 });
  });

  test("a candidate that cancels leaves the queue", async () => {
    await campaign(ANN, "v");
    await expect(campaign(BOB, "w", { deadline: Date.now() + 300 })).rejects.toMatchObject({ code: 4 });
    await expect.poll(() => below("e/")).toEqual(["e/1234"]);
  });

  test.each<[string, string, Record<string, unknown>, string]>([
    ["there is no leader", "Leader", { name: bytes("e") }, "election: no leader"],
    ["the leader key is missing", "Proclaim", { value: bytes("v") }, '"leader" field must be provided'],
    ["the leader key is missing", "Resign", {}, '"leader" field must be provided'],
    ["the leader key is empty", "Proclaim", { leader: {} }, "etcdserver: key is not provided"],
    ["the lease does not exist", "Campaign", { name: bytes("e"), lease: 9 }, "etcdserver: requested lease not found"],
  ])("rejects the request when %s: %s", async (_name, method, request, details) => {
    await expect(election(method, request)).rejects.toMatchObject({ details });
  });
});

describe("locks and elections over the JSON gateway", () => {
  const base64 = (text: string): string => bytes(text).toString("base64");
  const post = async (path: string, body: object): Promise<unknown> => {
    const response = await fetch(server.url + path, { method: "POST", body: JSON.stringify(body) });
    return response.json();
  };

  test("use etcd's paths", async () => {
    expect(await post("/v3/lock/lock", { name: base64("m"), lease: ANN })).toMatchObject({ key: base64("m/1234") });
    expect(await post("/v3/lock/unlock", { key: base64("m/1234") })).toMatchObject({ header: { revision: "3" } });
    const won = await post("/v3/election/campaign", { name: base64("e"), lease: ANN, value: base64("v") });
    expect(won).toMatchObject({ leader: { name: base64("e"), key: base64("e/1234"), rev: "4", lease: String(ANN) } });
    const { leader } = won as { leader: object };
    await post("/v3/election/proclaim", { leader, value: base64("w") });
    expect(await post("/v3/election/leader", { name: base64("e") })).toMatchObject({ kv: { value: base64("w") } });
    const observed = await fetch(`${server.url}/v3/election/observe`, {
      method: "POST",
      body: JSON.stringify({ name: base64("e") }),
    });
    const reader = observed.body!.getReader();
    const { value } = await reader.read();
    expect(JSON.parse(Buffer.from(value).toString())).toMatchObject({ result: { kv: { value: base64("w") } } });
    await reader.cancel();
    expect(await post("/v3/election/resign", { leader })).toMatchObject({ header: { revision: "6" } });
    expect(await post("/v3/election/leader", { name: base64("e") })).toMatchObject({ message: "election: no leader" });
  });

  test("a client that disconnects leaves the queue", async () => {
    await lock("m", ANN);
    const gone = new AbortController();
    const body = JSON.stringify({ name: base64("m"), lease: BOB });
    const waiting = fetch(`${server.url}/v3/lock/lock`, { method: "POST", body, signal: gone.signal });
    await contender("m/", "m/5678");
    gone.abort();
    await expect(waiting).rejects.toThrow();
    await expect.poll(() => below("m/")).toEqual(["m/1234"]);
  });
});
