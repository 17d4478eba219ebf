import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { checkedRemote } from "../../../hub/history/client/remote-checks.ts";
import type { ConnectOptions } from "../../../hub/history/client/remote-connection.ts";
import { ConcordError } from "../../../common/errors.ts";
import { startTestHub, type TestHub } from "../../support/hub/hub.ts";
import { PATH_REWRITES, rewritingProxy } from "../../support/network/rewriting-proxy.ts";
import { losingResponse, proxyOf, serverWith } from "../../support/hub/servers.ts";
import { skipTime } from "../../support/hub/clock.ts";

let hub: TestHub;
beforeAll(async () => void (hub = await startTestHub()));
afterAll(() => hub[Symbol.asyncDispose]());

function connect(options: Partial<ConnectOptions> = {}) {
  const remote = checkedRemote({ url: hub.url, token: hub.token, ...options });
  onTestFinished(() => remote.close());
  return remote;
}

const texts = async (person: string) => (await hub.engine.list(person)).items.map((message) => message.text);

test("after a lost response, appends, deltas and deletions take effect once", async () => {
  const proxy = await proxyOf(hub);
  const remote = connect({ url: proxy.url });
  const { messages, added } = await losingResponse(proxy, () => remote.append("lost", [{ text: "a", status: "open" }]));
  const { id } = messages[0]!;
  await losingResponse(proxy, () => remote.update("lost", id, { delta: "b", offset: 1 }));
  await losingResponse(proxy, () => remote.update("lost", id, { status: "complete" }));
  expect([added, (await losingResponse(proxy, () => remote.list("lost"))).changed, await texts("lost")]).toEqual([
    1,
    3,
    ["ab"],
  ]);
  await losingResponse(proxy, () => remote.delete("lost", id));
  expect(await texts("lost")).toEqual([]);
});

test("after a lost response, other writes have an unknown outcome", async () => {
  const proxy = await proxyOf(hub);
  const remote = connect({ url: proxy.url });
  await remote.append("unknown", [{ id: "m", text: "a", status: "open" }]);
  const unknown = { code: "CONCORD_OUTCOME_UNKNOWN" };
  await expect(losingResponse(proxy, () => remote.update("unknown", "m", { delta: "b" }))).rejects.toMatchObject(
    unknown,
  );
  expect(await texts("unknown")).toEqual(["ab"]);
  await expect(losingResponse(proxy, () => remote.erase("unknown"))).rejects.toMatchObject(unknown);
});

test("a request to a busy hub is retried until the time limit, and an upload keeps its content meanwhile", async () => {
  const busy = new ConcordError("CONCORD_TOO_MANY_REQUESTS", "Busy", { details: { retryAfterSeconds: 0 } });
  const admit = vi.spyOn(hub.access, "admit").mockRejectedValueOnce(busy).mockRejectedValueOnce(busy);
  onTestFinished(() => admit.mockRestore());
  const file = await connect().upload("busy", Readable.from([Buffer.from("abc")]), { name: "a" });
  expect([file.bytes, admit.mock.calls.length]).toEqual([3, 3]);
  admit.mockRejectedValue(new ConcordError("CONCORD_UNHEALTHY", "Busy", { details: { retryAfterSeconds: 120 } }));
  await expect(connect().erase("busy")).rejects.toMatchObject({ code: "CONCORD_UNHEALTHY" });
});

test("follow and append go on across restarts without a gap or a repeat", async () => {
  const remote = connect();
  await remote.append("restart", [{ text: "0" }]);
  const following = remote.follow("restart");
  expect(await following.started).toBe(1);
  await hub.restartApi(() => hub.engine.append("restart", [{ text: "1" }]));
  const seen = [];
  for await (const { data } of following) {
    if (seen.push(data.text) === 4) break;
    let appended: Promise<unknown> | undefined;
    await hub.restartApi(() => void (appended = remote.append("restart", [{ text: String(seen.length + 1) }])));
    await appended;
  }
  expect(seen).toEqual(["1", "2", "3", "4"]);
  await expect.poll(() => hub.engine.status().followers).toBe(0);
});

test("follow takes a new token from its file when the old one expires, and fails without one", async () => {
  const tokenOf = (ttlSeconds: number) => hub.personToken("renewed", { ttlSeconds });
  const [short, long] = [await tokenOf(600), await tokenOf(7200)];
  const tokenFile = join(hub.dataDir, "token");
  writeFileSync(tokenFile, short);
  const followings = [connect({ token: undefined, tokenFile }), connect({ token: short })].map((each) =>
    each.follow("renewed"),
  );
  await Promise.all(followings.map(({ started }) => started));
  writeFileSync(tokenFile, long);
  skipTime(700_000);
  await hub.engine.append("renewed", [{ text: "a" }]);
  expect(await Promise.allSettled(followings.map((each) => each[Symbol.asyncIterator]().next()))).toMatchObject([
    { value: { value: { data: { text: "a" } } } },
    { reason: { code: "CONCORD_TOKEN_INVALID" } },
  ]);
});

test("names survive a proxy that rewrites paths and adds a prefix", async () => {
  await using proxy = await rewritingProxy(
    hub.port,
    (path, query) => PATH_REWRITES.lossy(path.slice("/hub".length)) + query,
  );
  const remote = connect({ url: `${proxy.url}/hub/` });
  for (const name of ["..", "a/../b", "%2F", "a;b\\c", "-"]) {
    await remote.append(name, [{ id: name, text: "a" }, { text: "b", conversation: name }, { text: "kept" }]);
    await remote.delete(name, name);
    await remote.deleteConversation(name, name);
    expect(await texts(name)).toEqual(["kept"]);
  }
});

test("a wrong address fails immediately, and is never mistaken for an empty history", async () => {
  await expect(connect({ url: `${hub.url}/v1` }).get("ann", "m")).rejects.toThrow("There is no route");
  const page = await serverWith((_, response) => response.end("<html>"));
  await expect(connect({ url: page }).erase("ann")).rejects.toThrow("not as a hub");
  const api = await hub.serve({});
  await api.close();
  const unreachable = connect({ url: api.url, timeoutMs: 3_600_000 });
  await expect(unreachable.append("ann", [{ text: "a" }])).rejects.toMatchObject({ code: "CONCORD_UNREACHABLE" });
});

test("a silent hub makes a read time out, and leaves a write unknown", async () => {
  const remote = connect({ url: await serverWith(() => undefined), timeoutMs: 100 });
  await expect(remote.list("ann")).rejects.toMatchObject({ code: "CONCORD_TIMEOUT" });
  let received = 0;
  const closing = connect({ url: await serverWith(() => (received += 1)) });
  const append = closing.append("ann", [{ text: "a" }]);
  await expect.poll(() => received).toBe(1);
  await closing.close();
  await expect(append).rejects.toMatchObject({ code: "CONCORD_OUTCOME_UNKNOWN" });
});

test.each([
  { url: "localhost:8480" },
  { url: "http://ann:secret@localhost" },
  { tokenFile: "token" },
  { tls: { serverName: "hub" } },
  { timeoutMs: 0 },
  { tokn: "a" },
])("rejects the options %j", (options) => {
  expect(() => connect(options)).toThrow(expect.objectContaining({ code: "CONCORD_INVALID_ARGUMENT" }));
});
