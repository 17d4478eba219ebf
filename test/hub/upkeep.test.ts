import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, describe, expect, it, onTestFinished, vi } from "vitest";
import type { Checked, Connector, Exchange, Polled, Retry } from "../../hub/connectors/connector.ts";
import { DELIVERIES, type DeliveryEvent } from "../../hub/delivery/telemetry.ts";
import { Concord } from "../../node/index.ts";
import { pager, registriesIn } from "./registries.ts";

afterEach(() => vi.useRealTimers());

const DAY_MS = 86_400_000;
const PAGER = { type: "pager", token: "first-token", id: "1" };
const EVENTS = [{ kind: "message", address: "ann", text: "Hi" }] as const;
type Result = Checked<Record<string, unknown>> | Retry;

/** Each test has its own store, because one that is still open would tick through a whole day of fake time. */
async function openStore() {
  const store = await Concord.open({ memory: true });
  onTestFinished(() => store.close());
  return store;
}

/** A step that makes no request. */
function* returning<Value>(value: () => Value): Exchange<Value> {
  yield* [];
  return value();
}

/** A channel that holds every request until the test responds. Its connector returns the JSON of the response. */
async function heldChannel(step: "poll" | "check") {
  const held: { path: string; response: ServerResponse }[] = [];
  const server = createServer(({ url: path = "" }, response) => held.push({ path, response }));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const apiUrl = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const connector = pager({
    idOf: ({ id }) => String(id),
    *[step]({ settings }: { settings: { token: string } }, after = ""): Exchange<unknown> {
      return (yield { method: "GET", url: `${apiUrl}/${settings.token}/${after}` }).json;
    },
  });
  async function next(path: string) {
    await expect.poll(() => held.length).toBeGreaterThan(0);
    const request = held.shift() ?? expect.unreachable();
    expect(request.path).toBe(path);
    const closed = once(request.response, "close");
    return { closed, respond: (json: Polled | Result) => void request.response.end(JSON.stringify(json)) };
  }
  return { connectors: [connector], next };
}

/** Returns accounts that are not started yet. Their store is closed, because its clock must not be faked too. */
async function inFakeTime(methods: Partial<Connector>, publicUrl?: string) {
  const own = await Concord.open({ memory: true });
  const accounts = await registriesIn(own).accounts([pager(methods)], { publicUrl });
  await accounts.put("bot", PAGER);
  await own.close();
  // The first poll looks for a saved cursor.
  vi.spyOn(own, "read").mockResolvedValue(undefined);
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "Date", "performance"], now: 0 });
  const steps: DeliveryEvent[] = [];
  const record = (event: unknown) => void steps.push(event as DeliveryEvent);
  DELIVERIES.subscribe(record);
  onTestFinished(() => DELIVERIES.unsubscribe(record));
  return { accounts, steps };
}

describe("polling", () => {
  it("confirms updates only when they are durable, and resumes after a restart", async () => {
    const { connectors, next } = await heldChannel("poll");
    const hub = registriesIn(await openStore());
    const ingest = vi.fn().mockRejectedValueOnce(new Error("The disk is full")).mockResolvedValue(undefined);
    const first = await hub.accounts(connectors, { hooks: { ingest } });
    first.start();
    await first.put("bot", PAGER);
    (await next("/first-token/")).respond({ result: "polled", events: EVENTS, after: "7" });
    await expect.poll(() => first.get("bot")).toMatchObject({ problem: "The disk is full" });
    await first.upkeep.close();

    const second = await hub.accounts(connectors, { hooks: { ingest } });
    second.start();
    (await next("/first-token/")).respond({ result: "polled", events: EVENTS, after: "7" });
    const longPoll = await next("/first-token/7");
    await second.upkeep.close();
    await longPoll.closed;
    expect(ingest).toHaveBeenLastCalledWith(second.require("bot"), expect.objectContaining({ events: EVENTS }));

    (await hub.accounts(connectors)).start();
    await next("/first-token/7");
  });

  it("keeps the cursor for a new token, but not for another bot or after a removal", async () => {
    const { connectors, next } = await heldChannel("poll");
    const hub = registriesIn(await openStore());
    const accounts = await hub.accounts(connectors);
    accounts.start();
    await accounts.put("bot", PAGER);
    (await next("/first-token/")).respond({ result: "polled", events: EVENTS, after: "7" });
    const replaced = await next("/first-token/7");
    await accounts.put("bot", { ...PAGER, token: "second" });
    await Promise.all([replaced.closed, next("/second/7")]);
    await accounts.put("bot", { ...PAGER, id: "2" });
    const last = await next("/first-token/");
    await accounts.remove("bot");
    await Promise.all([last.closed, accounts.upkeep.close()]);
    expect((await hub.rows()).filter(({ key }) => key.includes("bot"))).toEqual([]);
  });

  it.each([
    ["does not spin on a server that responds at once", undefined, 4],
    ["is off with a public URL", "https://hub.example", 0],
  ])("%s", async (_, publicUrl, polls) => {
    const poll = vi.fn(() => returning((): Polled => ({ result: "polled", events: [], after: "" })));
    (await inFakeTime({ poll }, publicUrl)).accounts.start();
    await vi.advanceTimersByTimeAsync(999);
    expect(poll).toHaveBeenCalledTimes(polls);
  });

  it("backs off, shows the problem without secrets, and recovers", async () => {
    const times: number[] = [];
    let result: Polled | Retry = { result: "retry", cause: "channel", code: "502", detail: "first-token is down" };
    const { accounts, steps } = await inFakeTime({ poll: () => returning(() => (times.push(Date.now()), result)) });
    accounts.start();
    await vi.advanceTimersByTimeAsync(1);
    expect(await accounts.get("bot")).toMatchObject({ state: "active", problem: "*** is down" });
    await vi.advanceTimersByTimeAsync(183_000);
    expect(times.map((ms) => ms / 1000)).toEqual([0, 1, 3, 7, 15, 31, 63, 123, 183]);
    expect(await accounts.get("bot")).toMatchObject({ state: "paused" });
    expect(steps[0]).toMatchObject({ step: "poll", target: "bot", result: "retry", reason: "channel", code: "502" });

    result = { result: "retry", cause: "attention", afterMs: 100_000, detail: "Stop the other process" };
    await vi.advanceTimersByTimeAsync(60_000);
    result = { result: "polled", events: [], after: "" };
    await vi.advanceTimersByTimeAsync(99_000);
    expect(await accounts.get("bot")).toMatchObject({ state: "attention", problem: "Stop the other process" });
    await vi.advanceTimersByTimeAsync(1000);
    expect(await accounts.get("bot")).not.toHaveProperty("problem");
    expect(steps.at(-1)).toMatchObject({ step: "poll", result: "ok" });
  });
});

describe("checks", () => {
  const RENEWED: Result = { result: "checked", settings: { token: "renewed-token", renewedMs: 5 } };
  const token = (value: string) => ({ settings: { token: value } });

  it("survives a connector that throws, and then checks daily", async () => {
    const check = vi.fn(() => returning((): Result => ({ result: "checked" })));
    check.mockImplementationOnce(() => {
      throw new TypeError("A bug with first-token");
    });
    const { accounts } = await inFakeTime({ check });
    accounts.start();
    await vi.advanceTimersByTimeAsync(1);
    expect(await accounts.get("bot")).toMatchObject({ problem: "A bug with ***" });
    accounts.upkeep.note("bot", "The channel has restricted the account");
    await vi.advanceTimersByTimeAsync(DAY_MS - 1000);
    expect(check).toHaveBeenCalledTimes(2);
    expect(await accounts.get("bot")).toMatchObject({
      state: "attention",
      problem: "The channel has restricted the account",
    });
    await vi.advanceTimersByTimeAsync(3000);
    expect(check).toHaveBeenCalledTimes(3);
    expect(await accounts.get("bot")).not.toHaveProperty("problem");
  });

  it("keeps a renewed token until the configured one changes", async () => {
    const { connectors, next } = await heldChannel("check");
    const hub = registriesIn(await openStore());
    const first = await hub.accounts(connectors);
    await first.applyConfig({ bot: PAGER });
    first.start();
    (await next("/first-token/")).respond(RENEWED);
    await expect.poll(() => first.require("bot")).toMatchObject(token("renewed-token"));
    expect(first.require("bot").redact("first-token renewed-token")).toBe("*** ***");
    await first.upkeep.close();

    const second = await hub.accounts(connectors);
    await second.applyConfig({ bot: { ...PAGER, perSecond: 1 } });
    expect(second.require("bot").settings).toMatchObject({ token: "renewed-token", renewedMs: 5 });
    await second.applyConfig({ bot: { ...PAGER, token: "replaced" } });
    expect(second.require("bot")).toMatchObject(token("replaced"));
    expect(second.require("bot").settings).not.toHaveProperty("renewedMs");
  });

  it.each([
    [{ token: "replaced" }, { settings: { token: "replaced" } }],
    [{ perSecond: 3 }, { settings: { token: "renewed-token" }, limits: { perSecond: 3 } }],
  ])("does not lose a change of %j that is saved during a renewal", async (change, expected) => {
    const check = vi.fn(() => returning((): Result => ({ result: "checked" })));
    const accounts = await registriesIn(await openStore()).accounts([pager({ check })]);
    check.mockImplementationOnce(() => {
      void accounts.put("bot", { ...PAGER, ...change });
      return returning(() => RENEWED);
    });
    await accounts.put("bot", PAGER);
    accounts.start();
    await expect.poll(() => check).toHaveBeenCalledTimes(2);
    expect(accounts.require("bot")).toMatchObject(expected);
  });
});
