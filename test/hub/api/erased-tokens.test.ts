import { SignJWT } from "jose";
import { expect, onTestFinished, test } from "vitest";
import { startTestHub } from "../../support/hub/hub.ts";
import { openIdProvider } from "../../support/hub/openid-provider.ts";
import { skipTime } from "../../support/hub/clock.ts";

const P = "/v1/people/ann";
const DAY_MS = 86_400_000;
const seconds = (offsetMs = 0): number => Math.floor((Date.now() + offsetMs) / 1000);

async function start() {
  const provider = await openIdProvider();
  const personIssuer = { url: provider.url, audience: "people" };
  const hub = await startTestHub({ access: { personIssuer } });
  for (const part of [provider, hub]) onTestFinished(part[Symbol.asyncDispose]);
  return {
    hub,
    own: () => hub.personToken("ann"),
    provided: (claims: object) => provider.sign({ aud: "people", sub: "ann", ...claims }),
    statuses: (tokens: readonly string[]) =>
      Promise.all(tokens.map(async (token) => (await hub.call(token, `GET ${P}/messages`)).status)),
  };
}

test("no token from before an erasure, and none of its streams, reaches the next owner of the name", async () => {
  const { hub, own, provided, statuses } = await start();
  const beforeHistory = await own();
  await hub.engine.append("ann", [{ text: "I am Ann" }]);
  const released = await new SignJWT({ iss: "concord-hub", sub: "ann", verbs: ["read"], exp: seconds(DAY_MS) })
    .setProtectedHeader({ alg: "HS256" })
    .sign(hub.engine.secret("person-tokens"));
  const old = [beforeHistory, await own(), released, await provided({ iat: seconds() }), await provided({})];
  expect(await statuses(old)).toEqual(old.map(() => 200));
  const stream = await fetch(`${hub.url}${P}/events?token=${beforeHistory}`);

  await hub.engine.erase("ann");
  await hub.engine.append("ann", [{ text: "I am Bob" }]);
  expect(await statuses(old)).toEqual(old.map(() => 401));
  const events = await stream.text();
  expect(events).toMatch(/person\.erased[^]*CONCORD_TOKEN_INVALID/);
  expect(events).not.toContain("Bob");
  expect(await statuses([await own(), await provided({ iat: seconds(2000) })])).toEqual([200, 200]);
});

test("the record of an erasure is dropped after a week, and a provider's longer token stays revoked", async () => {
  const { hub, provided, statuses } = await start();
  const exp = seconds(30 * DAY_MS);
  const old = await provided({ iat: seconds(-2000), exp });
  await hub.engine.erase("ann");
  await hub.engine.append("ann", [{ text: "I am Bob" }]);
  const next = await provided({ iat: seconds(2000), exp });

  skipTime(8 * DAY_MS);
  await hub.engine.revocations.dropExpired();
  expect(await hub.engine.revocations.lastErasureOf("ann")(true)).toBe(0);
  await expect.poll(() => statuses([old, next])).toEqual([401, 200]);
});

test("a clock that is set back neither saves a provider's token from an erasure nor fails a later one", async () => {
  const { hub, provided, statuses } = await start();
  const exp = seconds(DAY_MS);
  const [old, next] = [await provided({ iat: seconds(), exp }), await provided({ iat: seconds(600_000), exp })];
  expect(await statuses([old])).toEqual([200]);
  skipTime(-3_600_000);
  await hub.engine.erase("ann");
  expect(await statuses([old, next])).toEqual([401, 200]);
});

test("a revocation ends the tokens and streams of one person, and keeps the history", async () => {
  const { hub, own, provided, statuses } = await start();
  await hub.engine.append("ann", [{ text: "before" }]);
  const bob = await hub.personToken("bob");
  for (const round of [1, 2]) {
    const old = [await own(), ...(round === 1 ? [await provided({ iat: seconds() }), await provided({})] : [])];
    expect(await statuses(old)).toEqual(old.map(() => 200));
    const stream = await fetch(`${hub.url}${P}/events?token=${old[0]}`);
    expect((await hub.call(hub.token, `DELETE ${P}/tokens`)).status).toBe(204);
    await expect.poll(() => statuses(old)).toEqual(old.map(() => 401));
    await hub.engine.append("ann", [{ text: "afterwards" }]);
    expect(await stream.text()).toSatisfy(
      (events: string) => /TOKEN_INVALID/.test(events) && !/afterwards/.test(events),
    );
  }
  expect(await statuses([await provided({ iat: seconds(2000) })])).toEqual([200]);
  expect((await hub.call(await own(), `GET ${P}/messages`)).json["items"]).toHaveLength(3);
  expect((await hub.call(bob, "GET /v1/people/bob/messages")).status).toBe(200);
  // A sync from a channel drops what is older than an erasure, so a revocation must not count as one.
  expect(await hub.engine.revocations.lastErasureOf("ann")(true)).toBe(0);
});

test("a provider's token that outlives the record of its revocation stays revoked", async () => {
  const { hub, provided, statuses } = await start();
  await hub.engine.append("ann", [{ text: "I am Ann" }]);
  const exp = seconds(30 * DAY_MS);
  const [old, next] = [await provided({ iat: seconds(2000), exp }), await provided({ iat: seconds(120_000), exp })];
  skipTime(60_000);
  await hub.call(hub.token, `DELETE ${P}/tokens`);
  skipTime(8 * DAY_MS);
  await hub.engine.revocations.dropExpired();
  await expect.poll(() => hub.engine.revocations.lastRevocationOf("ann")(false)).toBe(0);
  expect(await statuses([old, next])).toEqual([401, 200]);
});

test("a token outlasts the retention, but does not read the next holder of a number", async () => {
  const hub = await startTestHub();
  onTestFinished(hub[Symbol.asyncDispose]);
  const [name, { engine }] = ["whatsapp:1", hub];
  const begin = async (userId: string) => {
    await engine.append(name, [{ text: "Hello" }]);
    await engine.directory.saveAlias(name, { alias: `whatsapp:${userId}` });
  };
  const expire = () =>
    engine.runner.use(engine.pseudonymOf(name), async (person) => {
      await engine.erasures.remove(person, person.key, name, { reason: "expired" });
      person.clear();
    });
  await begin("ann");
  const token = await hub.personToken(name);
  const statuses = [];
  for (const step of [expire, () => begin("ann"), expire, () => begin("bob")]) {
    await step();
    statuses.push((await hub.call(token, `GET /v1/people/${name}/messages`)).status);
  }
  expect(statuses).toEqual([200, 200, 200, 401]);
});
