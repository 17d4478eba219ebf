import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { temporaryFolder } from "../../support/folder.ts";
import { exportKeyOf, temporaryPaths } from "../../support/hub/backups.ts";
import { skipTime, SLOWLY } from "../../support/hub/clock.ts";
import { HubCluster } from "../../support/hub/cluster.ts";
import { runAtHub, runHubCommand } from "../../support/hub/command.ts";
import { type Fields, startTestHub, type TestHubOptions } from "../../support/hub/hub.ts";
import { openIdProvider } from "../../support/hub/openid-provider.ts";
import { textsOf } from "../../support/hub/reading.ts";
import { MockWhatsApp } from "../channels/whatsapp-mock.ts";
import { addCompany, callerOf, fill, namesOf, run, stateOf } from "./companies.ts";

const DAY_MS = 86_400_000;

async function start(options: TestHubOptions = {}) {
  const hub = await startTestHub(options);
  onTestFinished(() => hub.close());
  const problemOf = async (line: string, body?: unknown, token = hub.token): Promise<string> => {
    const { status, json } = await hub.call(token, line, body);
    return `${status} ${String(json["detail"])}`;
  };
  return { hub, root: callerOf(hub, hub.token), problemOf };
}

describe("a customer of two tenants", () => {
  test("is two people, whose opt-outs, handovers and erasures are separate", async () => {
    const { hub, root } = await start();
    const acme = await addCompany(hub, "acme");
    const zeta = await addCompany(hub, "zeta");
    const before = await stateOf(zeta);
    await acme.call(`POST /v1/hooks/${acme.account}`, { messages: [{ from: "ann", text: "STOP" }] });
    await acme.call(`PATCH /v1/people/${acme.person}`, { handledBy: "human", optedOut: true });
    expect(namesOf(await root("GET /v1/people?optedOut=true"))).toEqual([acme.person]);
    expect(namesOf(await root("GET /v1/people?handledBy=human"))).toEqual([acme.person]);
    await acme.call("DELETE /v1/people/acme:sandbox:ann");
    expect(await stateOf(zeta)).toEqual(before);
  });

  test("is found, sent a file and erased by their phone number within each tenant", async () => {
    const { hub, root } = await start();
    await using mocks = new AsyncDisposableStack();
    const tokens: string[] = [];
    for (const name of ["acme", "zeta"]) {
      const mock = mocks.use(await new MockWhatsApp().start());
      tokens.push(await run(hub, "tenant", "add", name));
      await root(`PUT /v1/accounts/${name}:wa`, mock.account);
      const message = { id: name, from: "4915123456789", type: "text", text: { body: "Hi" } };
      const timestamp = String(Math.floor(Date.now() / 1000));
      const { headers, body } = mock.hook(mock.delivery({ messages: [{ ...message, timestamp }] }));
      expect((await hub.call(undefined, `POST /v1/hooks/${name}:wa`, String(body), headers)).status).toBe(200);
    }
    const tokenFile = join(temporaryFolder(), "token");
    writeFileSync(tokenFile, tokens[0]!);
    const asAcme = (...argv: string[]) => run(hub, ...argv, `--token-file=${tokenFile}`);
    const found = await callerOf(hub, tokens[0]!)("GET /v1/people?search=0151%2023456789");
    expect(namesOf(found)).toEqual(["acme:whatsapp:4915123456789"]);
    await asAcme("send", "acme:wa", "+49 151 23456789", "Here it is", `--file=${tokenFile}`, "--wait");
    await asAcme("erase", "acme:whatsapp:+49 151 23456789");
    expect(namesOf(await root("GET /v1/people"))).toEqual(["zeta:whatsapp:4915123456789"]);
  });

  test("cannot be linked, grouped or sent a file across them, even by root", async () => {
    const { hub, problemOf } = await start();
    const acme = await addCompany(hub, "acme");
    for (const other of [await addCompany(hub, "zeta"), await fill(hub, hub.token, "", "first")])
      for (const [a, b] of [[acme, other] as const, [other, acme] as const]) {
        const path = `/v1/people/${a.person}`;
        const problems = await Promise.all([
          problemOf(`POST ${path}/links`, { person: b.person }),
          problemOf(`POST ${path}/messages`, { text: "Hi", copyTo: [b.person] }),
          problemOf(`PATCH /v1/people/${a.group}/conversations/room`, { members: [b.person] }),
          problemOf(`POST ${path}/files/forward`, { from: b.person, id: b.file }),
        ]);
        for (const problem of problems) expect(problem).toMatch(/^400 .* have different tenants/);
        const message = { account: a.account, to: "ann", text: "Hi", campaign: b.campaign };
        expect(await problemOf("POST /v1/messages", message)).toMatch(/^400 .*campaign/);
      }
  });

  test("reaches only the endpoints of each tenant, and those for all tenants", async () => {
    const { hub, root, problemOf } = await start();
    const token = await run(hub, "tenant", "add", "acme");
    await root("PUT /v1/accounts/acme:sandbox", { type: "sandbox" });
    for (const name of ["bot", "acme:bot"]) await root(`PUT /v1/endpoints/${name}`, { pull: true });
    await root("PUT /v1/endpoints/all", { pull: true, allTenants: true });
    expect(await problemOf("PUT /v1/endpoints/acme:all", { pull: true, allTenants: true }, token)).toMatch(/^400/);
    for (const account of ["sandbox", "acme:sandbox"]) await run(hub, "say", "ann", "Hi", `--account=${account}`);
    const waiting = async () => ((await root("GET /v1/endpoints"))["items"] as Fields[]).map((each) => each["waiting"]);
    await expect.poll(waiting).toEqual([1, 2, 1]);
    const take = (name: string) => root(`POST /v1/endpoints/${name}/next`, { quietMs: 0 });
    expect(await take("bot")).toMatchObject({ items: [{ person: "sandbox:ann" }] });
    expect(await take("acme:bot")).toMatchObject({ items: [{ person: "acme:sandbox:ann" }] });
  });
});

describe("a caller", () => {
  test("with a role on a prefix lists, searches and counts exactly those people, without any tenant", async () => {
    const { hub } = await start();
    for (const name of ["shop:ann", "shop:Åse", "shop;x", "shop2:bob", "Shop:eve", "solo"])
      await hub.engine.append(name, [{ text: `Hello ${name}` }]);
    const call = callerOf(hub, await hub.user("app", "read hub/person/shop: --prefix", "read hub/person/solo"));
    const own = ["shop:ann", "shop:Åse", "solo"];
    expect(namesOf(await call("GET /v1/people")).toSorted()).toEqual(own);
    const found = (await call("GET /v1/search?search=hello"))["items"] as Fields[];
    expect(found.map(({ person }) => (person as Fields)["name"] as string).toSorted()).toEqual(own);
    const sql = "select (select count(*) from people)::int as people, count(*)::int as messages from messages";
    expect(await call("POST /v1/sql", { sql })).toMatchObject({ rows: [{ people: 3, messages: 3 }] });
  });

  test("without a tenant who is an agent sees no tenant, while root sums the usage of each", async () => {
    const { hub, root, problemOf } = await start();
    const acme = await addCompany(hub, "acme");
    await fill(hub, hub.token, "", "first");
    const session = await hub.call(undefined, "POST /v1/sign-in", await hub.agent("bob"));
    const token = session.json["token"] as string;
    for (const list of ["people", "search?search=hello", "notes", "campaigns", "endpoints", "saved-replies"]) {
      const text = JSON.stringify(await callerOf(hub, token)(`GET /v1/${list}`));
      expect([list, text.includes("first"), text.includes("acme")]).toEqual([list, true, false]);
    }
    expect(await problemOf(`GET /v1/people/${acme.person}/messages`, undefined, token)).toMatch(/^403/);
    const sql = "select tenant, sum(inputTokens)::int as tokens from usage group by all order by tenant";
    expect((await root("POST /v1/sql", { sql }))["rows"]).toEqual([
      { tenant: "acme", tokens: 4 },
      { tenant: null, tokens: 5 },
    ]);
  });

  test("of a tenant reaches no name that only resembles its prefix", async () => {
    const { hub, root, problemOf } = await start();
    const token = await run(hub, "tenant", "add", "acme");
    for (const name of ["Acme:ann", "x:acme:ann", "acme2:ann", "acme", "acme：ann", "acme%3Aann", "\u0430cme:ann"]) {
      const line = `/v1/people/${encodeURIComponent(name)}/messages`;
      await root(`POST ${line}`, { text: "Hi" });
      expect(await problemOf(`GET ${line}`, undefined, token)).toMatch(/^403/);
    }
    expect(await callerOf(hub, token)("GET /v1/people")).toEqual({ items: [] });
    expect(await root("GET /v1/tenants/acme")).toMatchObject({ people: 0 });
  });
});

describe("a tenant", () => {
  test("has its own OpenID provider beside the hub's, and no URL serves two", async () => {
    await using own = await openIdProvider();
    await using general = await openIdProvider();
    const { hub, root, problemOf } = await start({ personIssuer: general.url, personAudience: "app" });
    await root("PUT /v1/tenants/acme", { issuer: { url: own.url, audience: "app" } });
    const whoIs = async (provider: typeof own, sub: string) => {
      const { status, json } = await hub.call(await provider.sign({ aud: "app", sub }), "GET /v1/me");
      return json["person"] ?? status;
    };
    const people = [whoIs(own, "ann"), whoIs(general, "ann"), whoIs(general, "acme:ann")];
    expect(await Promise.all(people)).toEqual(["acme:ann", "ann", 401]);
    for (const { url } of [own, general])
      expect(await problemOf("PUT /v1/tenants/zeta", { issuer: { url, audience: "other" } })).toMatch(/^400 .*issuer/);
    const twice = [`--person-issuer=${own.url}`, `--person-issuer=${general.url}`, "--person-audience=app"];
    expect((await runAtHub(hub, ["tenant", "add", "zeta", ...twice])).err).toMatch(/--person-issuer/);
    expect(namesOf(await root("GET /v1/tenants"))).toEqual(["acme"]);
  });

  test("has its own retention, which a later command keeps", async () => {
    const { hub } = await start({ keepHistory: 30 * DAY_MS });
    await run(hub, "tenant", "add", "short", "--keep-history=2d");
    await run(hub, "tenant", "add", "long", "--keep-history=90d");
    expect(await run(hub, "tenant", "add", "long")).toBe("");
    const names = ["short:ann", "ann", "long:ann"];
    for (const name of names) await hub.engine.append(name, [{ text: "Hi" }]);
    await hub.engine.flush();
    const kept = async () => (await Promise.all(names.map((name) => textsOf(hub.engine, name)))).map(String);
    skipTime(10 * DAY_MS);
    await run(hub, "tenant", "add", "short", "--keep-history=1s");
    await expect.poll(kept, SLOWLY).toEqual(["", "Hi", "Hi"]);
    skipTime(30 * DAY_MS);
    await expect.poll(kept, SLOWLY).toEqual(["", "", "Hi"]);
  });

  test("rejects a bad or taken name, and adopts existing people only when that is confirmed", async () => {
    const { hub, root, problemOf } = await start();
    await root("PUT /v1/accounts/sms", {
      type: "webhook",
      url: "http://127.0.0.1:1/",
      secret: `whsec_${"a".repeat(32)}`,
    });
    for (const name of ["Acme", "acme:eu", "a b", "7up", "a".repeat(33), "whatsapp", "web", "account", "sms"])
      expect([name, await problemOf(`PUT /v1/tenants/${encodeURIComponent(name)}`)]).toEqual([
        name,
        expect.stringMatching(/^400/),
      ]);
    expect(await problemOf("PUT /v1/accounts/acme:sandbox", { type: "sandbox" })).toMatch(/^40\d .*tenant/);
    await root("POST /v1/people/acme:ann/messages", { text: "Hi" });
    expect(await problemOf("PUT /v1/tenants/acme")).toMatch(/^412 Existing people \(1\).*--adopt/);
    const call = callerOf(hub, await run(hub, "tenant", "add", "acme", "--adopt"));
    expect(namesOf(await call("GET /v1/people"))).toEqual(["acme:ann"]);
  });

  test("cannot take over a phone number, whose customers' opt-outs would stay behind", async () => {
    const { root, problemOf } = await start();
    await using mock = new MockWhatsApp();
    await mock.start();
    const number = mock.account;
    await root("PUT /v1/accounts/wa", number);
    await root("PUT /v1/tenants/acme");
    expect(await problemOf("PUT /v1/accounts/acme:wa", number)).toMatch(/^400 The hub has this phone number/);
    await root("DELETE /v1/accounts/wa");
    expect(await problemOf("PUT /v1/accounts/acme:wa", number)).toMatch(/^400 The hub had this phone number/);
    expect(await root("PUT /v1/accounts/acme:wa", { ...number, startsEmpty: true })).toMatchObject({ name: "acme:wa" });
  });

  test("outlasts a backup and a restore, and one that was erased since stays erased", async () => {
    const at = temporaryPaths();
    const { hub, root } = await start({ dataDir: at("hub") });
    const acme = await addCompany(hub, "acme");
    const zeta = await addCompany(hub, "zeta");
    await hub.delivery.endpoints.applyConfig({ "zeta:managed": { pull: true } });
    await exportKeyOf(at("hub"));
    await root("POST /v1/backup", { target: at("backup") });
    await hub.delivery.endpoints.applyConfig({});
    await run(hub, "tenant", "add", "later");
    for (const name of ["zeta", "later"]) await run(hub, "tenant", "erase", name);
    await root("POST /v1/backup", { target: at("newer") });
    await hub.close();
    const encryptionKeyFile = join(at("hub"), "encryption.key");
    const flags = [`--data-dir=${at("new")}`, `--encryption-key-file=${encryptionKeyFile}`];
    flags.push(`--current-history=${at("newer/history")}`);
    expect(await runHubCommand(["restore", at("backup"), ...flags])).toMatchObject({ status: 0, err: "" });
    const restored = await start({ dataDir: at("new"), encryptionKeyFile });
    expect(await restored.problemOf("GET /v1/people", undefined, zeta.token)).toMatch(/^401 /);
    expect(await restored.problemOf("PUT /v1/tenants/later")).toMatch(/^412 .*has been erased/);
    await expect.poll(() => restored.root("GET /v1/tenants/zeta"), SLOWLY).toMatchObject({ state: "erased" });
    for (const list of ["accounts", "endpoints", "campaigns"]) {
      const names = namesOf(await restored.root(`GET /v1/${list}`)).join();
      expect([names.includes("acme:"), names.includes("zeta:")]).toEqual([true, false]);
    }
    const { items } = await restored.hub.engine.people();
    expect(namesOf(await callerOf(restored.hub, acme.token)("GET /v1/people"))).toEqual(items.map(({ name }) => name));
    expect(items).toHaveLength(5);
  });
});

test("the first tenant raises the history's format, and every hub knows the tenant", async () => {
  const cluster = await HubCluster.open();
  const [first, second] = [await cluster.join(), await cluster.join()];
  const format = async () => ((await cluster.store.read("hub/data/identity"))!.json() as Fields)["format"];
  expect(await format()).toBe(3);
  expect((await first.call("PUT /v1/tenants/acme")).status).toBe(200);
  expect(await format()).toBe(4);

  expect((await second.call("PUT /v1/accounts/acme:sandbox", { type: "sandbox" })).status).toBe(200);
  const messages = Array.from({ length: 12 }, (_, at) => ({ from: `${at}`, text: "Hi" }));
  await second.call("POST /v1/hooks/acme:sandbox", { messages });
  await second.call("POST /v1/people/ann/messages", { text: "Hi" });
  expect((await first.call("GET /v1/tenants/acme")).json).toMatchObject({ people: 12 });
  await second.call("DELETE /v1/tenants/acme");
  await expect.poll(async () => (await first.call("GET /v1/tenants/acme")).json["state"], SLOWLY).toBe("erased");
  expect(namesOf((await first.call("GET /v1/people")).json)).toEqual(["ann"]);
  expect((await first.call("POST /v1/people/acme:late/messages", { text: "Hi" })).status).toBe(412);
  expect((await first.call("PUT /v1/tenants/acme")).status).toBe(412);
});
