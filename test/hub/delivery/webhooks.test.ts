import { expect, test } from "vitest";
import type { MockRequest } from "../channels/mock.ts";
import { eventIn, type MockEndpoint } from "./endpoint-mock.ts";
import { ALWAYS, TestDelivery, NEVER_MS } from "../../support/hub/delivery.ts";

const append = (rig: TestDelivery, person: string, ...texts: string[]) =>
  rig.engine.append(
    person,
    texts.map((text) => ({ id: text, text })),
  );
const textsAt = (app: MockEndpoint, person: string) => app.events(person).map(({ data }) => data.text);
const idOf = ({ headers }: MockRequest) => headers["webhook-id"];
const poisoned = {
  ...ALWAYS,
  when: (request: MockRequest) => eventIn(request).data.text?.startsWith("poison") === true,
};

test("a person's events wait for a failing one, which keeps its webhook-id", async () => {
  const rig = await TestDelivery.open({ webhookMs: NEVER_MS });
  const app = await rig.addEndpoint();
  const redirect = { respond: { status: 307, headers: { location: `${app.url}/elsewhere` } } };
  for (const fault of ["fail", redirect, { respond: { status: 404 } }, "drop"] as const) app.fault(fault);
  await append(rig, "ann", "a", "b");
  await expect.poll(() => textsAt(app, "ann")).toEqual(["a", "a", "b"]);
  expect(app.requests.map((request) => idOf(request) === idOf(app.requests[0]!))).toEqual([
    true,
    true,
    true,
    true,
    true,
    false,
  ]);
  expect(new Set(app.requests.map(({ path }) => path))).toEqual(new Set(["/events"]));
});

test("an endpoint that does not respond in time gets the event again", async () => {
  const rig = await TestDelivery.open({ webhookMs: 20 });
  const app = await rig.addEndpoint();
  app.fault("hang");
  await append(rig, "ann", "a");
  await expect.poll(() => textsAt(app, "ann")).toContain("a");
});

test("an event that is repeated after a crash has the same id and body", async () => {
  const rig = await TestDelivery.open({ checkpointMs: NEVER_MS });
  const app = await rig.addEndpoint();
  await append(rig, "ann", "a");
  await expect.poll(() => app.requests.length).toBe(1);
  await rig.engine.update("ann", "a", { text: "edited" });
  await expect.poll(() => app.requests.length).toBe(2);
  await rig.crash();
  await expect.poll(() => app.requests.length).toBe(4);
  const calls = app.requests.map((request) => [idOf(request), request.body.toString()]);
  expect(calls.slice(2)).toEqual(calls.slice(0, 2));
  expect(calls[0]![0]).not.toBe(calls[1]![0]);
});

test("a clean restart repeats no event", async () => {
  const rig = await TestDelivery.open({ checkpointMs: NEVER_MS, graceMs: NEVER_MS });
  const app = await rig.addEndpoint();
  const release = app.hold();
  await append(rig, "ann", "a", "b");
  await expect.poll(() => app.requests.length).toBe(1);
  const restarted = rig.restart();
  release();
  await restarted;
  await append(rig, "ann", "c");
  await expect.poll(() => textsAt(app, "ann").at(-1)).toBe("c");
  expect(textsAt(app, "ann")).toEqual(["a", "b", "c"]);
});

test("an event that fails while others get through is set aside, listed, and can be retried", async () => {
  const rig = await TestDelivery.open({ setAsideMs: 1 });
  const app = await rig.addEndpoint();
  const repair = app.fault("fail", poisoned);
  await append(rig, "ann", "poison 1", "after");
  await append(rig, "bob", "poison 2");
  await expect
    .poll(async () => {
      await rig.engine.append("carol", [{ text: "Other events get through" }]);
      return (await rig.delivery.endpoints.get("app")).failed;
    })
    .toBe(2);
  await expect.poll(() => textsAt(app, "ann")).toEqual(["after"]);
  await rig.engine.delete("bob", "poison 2");
  await rig.restart(repair);

  const { items } = await rig.delivery.webhooks.failed("app");
  const [anns, bobs] = items.toSorted((a, b) => a.data.person.localeCompare(b.data.person));
  expect(anns).toMatchObject({ type: "message.stored", data: { text: "poison 1" } });
  expect(anns!.problem).toContain("status 500");
  expect([bobs!.data.status, bobs!.data.text]).toEqual(["deleted", undefined]);
  expect(await rig.delivery.webhooks.retry("app", { ids: [anns!.id, "unknown"] })).toEqual({ retried: 1 });
  await expect.poll(() => app.seen("ann").map(({ request }) => idOf(request))).toContain(anns!.id);
  expect(await rig.delivery.endpoints.get("app")).toMatchObject({ failed: 1 });
  await rig.delivery.endpoints.remove("app");
  await expect.poll(() => rig.delivery.webhooks.countFailed("app")).toBe(0);
});

test("an endpoint that is down pauses and sets nothing aside", async () => {
  const rig = await TestDelivery.open({ setAsideMs: 1 });
  const app = await rig.addEndpoint();
  const repair = app.fault("fail", ALWAYS);
  for (const person of ["ann", "bob"]) await append(rig, person, "a", "b");
  await expect.poll(() => rig.delivery.endpoints.get("app")).toMatchObject({ state: "paused", waiting: 4, failed: 0 });
  await rig.restart(repair);
  await expect.poll(() => rig.delivery.endpoints.get("app")).toMatchObject({ state: "active", waiting: 0, failed: 0 });
  expect(textsAt(app, "bob")).toEqual(["a", "b"]);
});

test.each(["put", "retry"])("a 410 stops the calls across a restart, and %s sends the waiting events", async (way) => {
  const rig = await TestDelivery.open({ setAsideMs: 1 });
  const [app, other] = [await rig.addEndpoint(), await rig.addEndpoint("other")];
  const repair = app.fault({ respond: { status: 410 } }, ALWAYS);
  const stopped = { state: "paused", problem: expect.stringContaining("410") as string, failed: 0 };
  await append(rig, "ann", "a", "b");
  await expect.poll(() => rig.delivery.endpoints.get("app")).toMatchObject({ ...stopped, waiting: 2 });
  await rig.restart(repair);
  await append(rig, "bob", "c");
  await expect.poll(() => textsAt(other, "bob")).toEqual(["c"]);
  expect(await rig.delivery.endpoints.get("app")).toMatchObject({ ...stopped, waiting: 3 });
  expect(app.requests).toHaveLength(1);

  await (way === "put" ? rig.delivery.endpoints.put("app", app.endpoint) : rig.delivery.webhooks.retry("app", {}));
  await expect.poll(() => rig.delivery.endpoints.get("app")).toMatchObject({ state: "active", waiting: 0 });
  expect([textsAt(app, "ann"), textsAt(app, "bob")]).toEqual([["a", "b"], ["c"]]);
});

test("an endpoint gets neither changes from before its time, nor waiting events of an erased person", async () => {
  const rig = await TestDelivery.open({ checkpointMs: NEVER_MS });
  await append(rig, "ann", "before");
  const { time } = (await rig.history("ann"))[0]!;
  await expect.poll(Date.now).toBeGreaterThan(Date.parse(time) + 1);
  const app = await rig.addEndpoint();
  const repair = app.fault("hang", ALWAYS);
  await append(rig, "bob", "erased");
  await expect.poll(() => app.requests.map((request) => eventIn(request).data.text)).toEqual(["erased"]);
  await rig.engine.erase("bob");
  await rig.crash(repair);
  for (const person of ["ann", "bob"]) await append(rig, person, "after");
  await expect.poll(() => rig.delivery.endpoints.get("app")).toMatchObject({ waiting: 0 });
  expect([textsAt(app, "ann"), textsAt(app, "bob")]).toEqual([["after"], ["after"]]);
});

test("an endpoint with too many waiting events is disabled until it is saved again", async () => {
  const rig = await TestDelivery.open({ waitingBytesForEndpoint: 1000 });
  const app = await rig.addEndpoint();
  const repair = app.fault("fail", ALWAYS);
  await rig.engine.append("ann", [{ text: "x".repeat(600) }, { text: "y".repeat(600) }]);
  await expect.poll(() => rig.delivery.endpoints.get("app")).toMatchObject({ state: "disabled", waiting: 0 });
  expect(rig.errors).toEqual([expect.stringContaining("endpoint was disabled")]);
  await expect.poll(() => rig.storage.store.count({ prefix: "hub/data/tasks/" })).toBe(0);
  repair();
  await rig.delivery.endpoints.put("app", app.endpoint);
  await append(rig, "ann", "after");
  await expect.poll(() => textsAt(app, "ann")).toEqual(["after"]);
});
