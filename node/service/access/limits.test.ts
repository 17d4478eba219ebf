import { describe, expect, test } from "vitest";
import { tenant } from "../../../test/model/access/fixture.ts";
import { hashPassword } from "../../security/password.ts";
import { newUser } from "./changes.ts";
import { FairQueue } from "../../../common/fair-queue.ts";
import { type Attempt, LOGIN_LIMITS, PasswordChecks } from "./password-checks.ts";
import { RequestRates } from "./usage.ts";

const RIGHT = { name: "ann", password: "caf\u00e9", hash: await hashPassword("cafe\u0301"), address: "::1" };
const PAUSED = "CONCORD_TOO_MANY_LOGINS";

function checker() {
  const clock = { now: 0 };
  const queue = new FairQueue(LOGIN_LIMITS.running);
  const checks = new PasswordChecks(() => clock.now, queue);
  const attempt = async (other: Partial<Attempt> = {}): Promise<boolean | string> =>
    checks.verify({ ...RIGHT, ...other }).catch((error: unknown) => (error as { code: string }).code);
  const guess = async (count: number, other: Partial<Attempt> = {}) =>
    Promise.all(Array.from({ length: count }, async (_, at) => attempt({ ...other, password: `guess ${at}` })));
  return { clock, queue, attempt, guess };
}

describe("passwords", () => {
  test.each([
    ["a user", RIGHT.hash],
    ["an unknown user", ""],
  ])("[C15] only five of 1000 concurrent guesses for %s are checked", async (_, hash) => {
    const responses = await checker().guess(1000, { hash });
    expect(responses).toEqual(responses.map((_, at) => (at < 5 ? false : PAUSED)));
  });

  test("the backoff doubles, and does not reveal whether a guess is a password that others have used", async () => {
    const { clock, attempt, guess } = checker();
    await guess(5);
    expect([await attempt({ address: "127.0.0.1" }), await attempt()]).toEqual([true, PAUSED]);
    clock.now = 1000;
    expect(await guess(2)).toEqual([false, PAUSED]);
    clock.now = 2999;
    expect(await attempt()).toBe(PAUSED);
    clock.now = 3000;
    expect(await attempt()).toBe(true);
  });

  test.each(["::1", "127.0.0.1"])("a full queue gives %s no free guesses at a cached password", async (address) => {
    const { queue, attempt, guess } = checker();
    expect(await attempt()).toBe(true);
    while (queue.waiting < LOGIN_LIMITS.waitingOfAddress)
      void queue.run(async () => new Promise(() => undefined), address);
    await guess(20, { address });
    expect(await attempt({ address })).toBe(PAUSED);
  });

  test("unauthenticated clients at the same address do not lock out a client that has signed in", async () => {
    const { attempt, guess } = checker();
    expect(new Set(await Promise.all(Array.from({ length: 100 }, async () => attempt())))).toEqual(new Set([true]));
    expect((await guess(6)).at(-1)).toBe(PAUSED);
    expect(await attempt()).toBe(true);
  });
});

test("an address with many pending password checks delays another address by only one check [C86]", async () => {
  const queue = new FairQueue(2);
  const order: string[] = [];
  const lanes = ["a", "a", "a", "a", "a", "b", "b"];
  await Promise.all(lanes.map(async (lane) => queue.run(async () => Promise.resolve(order.push(lane)), lane)));
  expect([order.join(""), queue.waiting]).toEqual(["aaababa", 0]);
});

test("a user's requests are limited to its rate, with a burst of one second's worth", () => {
  const rates = new RequestRates();
  const user = { ...newUser("ann"), requestsPerSecond: 10 };
  for (const [nowMs, allowed] of [
    [0, 10],
    [300, 3],
    [60_000, 10],
  ] as const) {
    for (let sent = 0; sent < allowed; sent += 1) rates.count([user], nowMs);
    expect(() => rates.count([user], nowMs)).toThrow("limited to 10 requests per second");
  }
});

test("a tenant's users share its rate, and requests rejected by a user's own limit do not count against it", () => {
  const rates = new RequestRates();
  const shop = tenant("shop", "s/", { requestsPerSecond: 2 });
  const ann = { ...newUser("shop/ann"), requestsPerSecond: 1 };
  rates.count([ann, shop], 0);
  expect(() => rates.count([ann, shop], 0)).toThrow('The user "shop/ann" is limited');
  rates.count([shop], 0);
  expect(() => rates.count([shop], 0)).toThrow('The tenant "shop" is limited');
});

test("a request that may be delayed reserves capacity, up to its maximum delay", () => {
  const rates = new RequestRates();
  const shop = [tenant("shop", "s/", { requestsPerSecond: 2 })];
  expect([1, 2, 3, 4].map(() => rates.count(shop, 0, 1000))).toEqual([0, 0, 500, 1000]);
  expect(() => rates.count(shop, 0, 1000)).toThrow("is limited");
  expect(() => rates.count(shop, 1499)).toThrow("is limited");
  expect(rates.count(shop, 1500)).toBe(0);
});
