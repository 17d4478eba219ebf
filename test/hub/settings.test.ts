import { afterAll, describe, expect, it } from "vitest";
import { Concord } from "../../node/index.ts";
import { API_URL, OTHER_URL, registriesIn } from "./registries.ts";

const store = await Concord.open({ memory: true });
afterAll(() => store.close());

const TOKEN = "s3cr3t/token";
const PAGER = { type: "pager", token: TOKEN };
const SECRET = `whsec_${btoa("24 bytes of a secret key")}`;
const invalid = (text: string) => ({
  code: "CONCORD_INVALID_ARGUMENT",
  message: expect.stringContaining(text) as string,
});

describe("accounts", () => {
  it("stores an account encrypted, shows no secret, and has it after a restart", async () => {
    const hub = registriesIn(store);
    const options = { publicUrl: "https://hub.example/chat/" };
    const body = { ...PAGER, id: "shop-4711", perSecond: 2, headers: { "X-Key": "Bearer header-key" } };
    const first = await hub.accounts(undefined, options);
    const hookUrl = "https://hub.example/chat/v1/hooks/bot";
    const info = { name: "bot", type: "pager", id: "shop-4711", perSecond: 2, state: "active", waiting: 0, hookUrl };
    expect(await first.put("bot", body)).toEqual(info);
    expect(hub.changes).toEqual(["bot"]);
    for (const { value } of await hub.rows()) expect(Buffer.from(value).toString()).not.toMatch(/s3cr3t|shop|header/);

    const second = await hub.accounts(undefined, options);
    expect(await second.get("bot")).toEqual(info);
    const account = second.require("bot");
    expect(account.settings).toEqual({ token: TOKEN, id: "shop-4711", apiUrl: API_URL });
    expect(account).toMatchObject({
      limits: { perSecond: 2, perSecondInConversation: 1 },
      overrides: { perSecond: 2 },
      headers: { "x-key": "Bearer header-key" },
      origin: new URL(API_URL).origin,
      hookSecret: first.require("bot").hookSecret,
    });
    expect(account.hookSecret).not.toBe(second.require("sandbox").hookSecret);
    const quoted = [TOKEN, encodeURIComponent(TOKEN), "header-key", account.hookSecret, "shop-4711"];
    expect(account.redact(quoted.join(" "))).toBe("*** *** *** *** shop-4711");
  });

  it("reads settings as people paste and type them", async () => {
    const accounts = await registriesIn(store).accounts();
    const typed = { token: `\uFEFF ${TOKEN}\r\n`, id: 4711, loud: "true", apiUrl: `${API_URL}//`, perSecond: "0.5" };
    expect(await accounts.put("bot", { ...PAGER, ...typed, headers: null })).toMatchObject({ perSecond: 0.5 });
    expect(accounts.require("bot").settings).toEqual({ token: TOKEN, id: "4711", loud: true, apiUrl: API_URL });
  });

  it.each([
    [{ type: "fax" }, "type must be one of"],
    [{ token: undefined }, "token is missing. The token from the provider"],
    [{ token: `${TOKEN} x` }, "token has the wrong format. The token from the provider"],
    [{ token: undefined, tokn: TOKEN }, "tokn is an unknown field. The fields are type, headers"],
    [{ id: JSON.parse("122097329108006499") as number }, "id is a number that cannot be read exactly"],
    [{ renewedMs: 1 }, "renewedMs is set by the hub"],
    [{ perSecond: 0 }, "perSecond must be > 0"],
    [{ apiUrl: TOKEN }, "apiUrl is not an http or https URL"],
    [{ apiUrl: `http://10.0.0.1/${TOKEN}` }, "10.0.0.1 has a private address"],
    [{ apiUrl: `${API_URL}?key=${TOKEN}` }, "apiUrl has a query"],
    [{ headers: { "X-Key": `${TOKEN}\nHost: x` } }, "headers has an invalid name or value"],
    [{ headers: { [`Authorization: ${TOKEN}`]: "" } }, "headers has an invalid name or value"],
    [{ headers: { Host: TOKEN } }, "headers has Host, which the hub sets itself"],
  ])("rejects %j without quoting a secret", async (fields, cause) => {
    const accounts = await registriesIn(store).accounts();
    const error = await accounts.put("bot", { ...PAGER, ...fields }).catch((thrown: unknown) => thrown);
    expect(error).toMatchObject(invalid(cause));
    expect(String(error)).not.toContain(TOKEN);
    expect(accounts.find("bot")).toBeUndefined();
  });

  it("rejects names that would need escaping, or would mix up people", async () => {
    const accounts = await registriesIn(store).accounts();
    for (const name of ["", "a/b", "a:b", "a b", "..", "-a", "bot\n", "ü", "__proto__", "a".repeat(65)])
      await expect(accounts.put(name, PAGER)).rejects.toMatchObject(invalid("The name of the account is invalid"));
    const webhook = { type: "webhook", url: API_URL, secret: SECRET };
    for (const name of ["pager", "account"])
      await expect(accounts.put(name, webhook)).rejects.toMatchObject(invalid("Choose another name"));
    for (const name of ["webhook", "constructor", "Shop_1.de-b"]) await accounts.put(name, webhook);
    expect(accounts.all()).toHaveLength(4);
  });

  it("accepts its own output again, and keeps the secrets", async () => {
    const accounts = await registriesIn(store).accounts();
    const apiUrl = "http://ann:pa%24%24word@127.0.0.1:1";
    const saved = await accounts.put("bot", { ...PAGER, apiUrl, headers: { a: "b" } });
    expect(saved["apiUrl"]).toBe("http://ann:***@127.0.0.1:1/");
    await accounts.put("bot", { ...saved, name: undefined, state: undefined, waiting: undefined, perSecond: 3 });
    expect(accounts.require("bot")).toMatchObject({ settings: { token: TOKEN, apiUrl }, headers: { a: "b" } });
    expect(accounts.require("bot").redact("pa$$word")).toBe("***");
    await accounts.put("bot", { type: "pager", headers: {} });
    expect(accounts.require("bot").headers).toEqual({});
  });

  it("passes no stored secret to another host or type", async () => {
    const accounts = await registriesIn(store).accounts();
    const first = { ...PAGER, apiUrl: "http://ann:password@127.0.0.1:1", headers: { a: "b" } };
    await accounts.put("bot", first);
    await expect(accounts.put("bot", { type: "pager", apiUrl: OTHER_URL })).rejects.toThrow("same type and host");
    await expect(accounts.put("bot", { ...PAGER, apiUrl: "http://ann:***@127.0.0.1:2" })).rejects.toThrow("password");
    await expect(accounts.put("bot", { type: "telegram", apiUrl: API_URL })).rejects.toThrow("token is missing");
    await accounts.put("bot", { ...PAGER, apiUrl: OTHER_URL });
    expect(accounts.require("bot").headers).toEqual({});
  });

  it("lists accounts by name, in pages", async () => {
    const accounts = await registriesIn(store).accounts();
    await Promise.all(["c", "a", "b"].map((name) => accounts.put(name, PAGER)));
    const first = await accounts.list({ limit: 2 });
    const second = await accounts.list({ limit: 2, cursor: first.cursor });
    expect([...first.items, ...second.items].map(({ name }) => name)).toEqual(["a", "b", "c", "sandbox"]);
    expect(second).not.toHaveProperty("cursor");
  });

  it("does not bring back a sandbox that was removed", async () => {
    const hub = registriesIn(store);
    await (await hub.accounts()).remove("sandbox");
    const accounts = await hub.accounts();
    expect(accounts.all()).toEqual([]);
    expect(() => accounts.require("sandbox")).toThrow('The account "sandbox" does not exist');
    await expect(accounts.get("sandbox")).rejects.toMatchObject({ code: "CONCORD_NOT_FOUND" });
    await expect(accounts.remove("sandbox")).rejects.toMatchObject({ code: "CONCORD_NOT_FOUND" });
  });

  it("keeps an account whose connector is not loaded", async () => {
    const hub = registriesIn(store);
    await (await hub.accounts()).applyConfig({ bot: PAGER });
    const accounts = await hub.accounts([]);
    await accounts.applyConfig({ bot: PAGER });
    const problem = 'The connector "pager" is not loaded. Start the hub with --connectors';
    const info = { name: "bot", type: "pager", state: "attention", waiting: 0, problem, managed: true };
    expect(await accounts.get("bot")).toEqual(info);
    const account = accounts.require("bot");
    const { connector } = account;
    expect(connector.send({} as never, account).next().value).toMatchObject({ result: "retry", cause: "attention" });
    expect(connector.verify?.({} as never, account)).toBe(false);
    expect(() => connector.validate?.({ address: "a" }, account)).toThrow(problem);
    expect((await hub.accounts()).require("bot").settings).toMatchObject({ token: TOKEN });
  });

  it("rejects an entry that was moved to another name", async () => {
    const hub = registriesIn(store);
    await hub.accounts();
    const { key, value } = (await hub.rows()).at(-1) ?? expect.unreachable();
    await store.put(`${key}2`, value);
    await expect(hub.accounts()).rejects.toMatchObject({ code: "CONCORD_STORAGE_DAMAGED" });
  });
});

describe("--config-file", () => {
  it("owns its entries, and leaves the others alone", async () => {
    const hub = registriesIn(store);
    const accounts = await hub.accounts();
    await accounts.put("manual", PAGER);
    await accounts.applyConfig({ a: { ...PAGER, headers: { a: "b" } }, b: PAGER, c: PAGER });
    await expect(accounts.put("a", PAGER)).rejects.toMatchObject(invalid("comes from --config-file"));
    await expect(accounts.remove("a")).rejects.toMatchObject(invalid("comes from --config-file"));

    const restarted = await hub.accounts();
    hub.changes.length = 0;
    await restarted.applyConfig({ a: PAGER, c: PAGER });
    expect(hub.changes).toEqual(["a", "b"]);
    expect(restarted.require("a").headers).toEqual({});
    expect((await restarted.list()).items.map(({ name }) => name)).toEqual(["a", "c", "manual", "sandbox"]);
  });

  it("changes nothing if an entry is invalid", async () => {
    const accounts = await registriesIn(store).accounts();
    await expect(accounts.applyConfig({ a: PAGER, b: null })).rejects.toMatchObject({
      code: "CONCORD_CONFIGURATION_INVALID",
      message: expect.stringContaining('The account "b" in --config-file is invalid: type must be') as string,
    });
    expect(accounts.find("a")).toBeUndefined();
  });

  it("keeps an endpoint's secret and age across restarts", async () => {
    const endpoints = await registriesIn(store).endpoints();
    await endpoints.applyConfig({ app: { url: API_URL } });
    const first = endpoints.require("app");
    await endpoints.applyConfig({ app: { url: API_URL } });
    expect(endpoints.require("app")).toBe(first);
    expect(await endpoints.get("app")).toMatchObject({ managed: true });
    await endpoints.applyConfig();
    expect(endpoints.all()).toEqual([]);
  });
});

describe("endpoints", () => {
  it("returns a secret only when it creates one", async () => {
    const hub = registriesIn(store);
    const endpoints = await hub.endpoints();
    const { secret, ...info } = await endpoints.put("app", { url: API_URL, types: [] });
    expect(secret).toMatch(/^whsec_.{44}$/);
    expect(info).toEqual({ name: "app", url: API_URL, state: "active", waiting: 0, failed: 0 });
    expect(await endpoints.get("app")).toEqual(info);
    expect(await endpoints.put("app", { url: `${API_URL}/moved` })).not.toHaveProperty("secret");
    expect((await hub.endpoints()).require("app").secret).toBe(secret);

    expect(await endpoints.put("app", { url: API_URL, secret: `${SECRET}\n` })).not.toHaveProperty("secret");
    expect(endpoints.require("app").secret).toBe(SECRET);
    const moved = await endpoints.put("app", { url: OTHER_URL });
    expect(moved.secret).toBe(endpoints.require("app").secret);
    expect(moved.secret).not.toBe(SECRET);
  });

  it("hides an API key that is the user of a URL, and accepts that URL again", async () => {
    const endpoints = await registriesIn(store).endpoints();
    const { url } = await endpoints.put("app", { url: "http://api-key@127.0.0.1:1/events/" });
    expect(url).toBe("http://***@127.0.0.1:1/events/");
    await endpoints.put("app", { url });
    expect(endpoints.require("app").url).toBe("http://api-key@127.0.0.1:1/events/");
  });

  it.each([
    [[], "expected a JSON object"],
    [{}, "url"],
    [{ url: "example.com/events" }, "url is not an http or https URL"],
    [{ url: "http://192.168.0.1/" }, "--allow-addresses"],
    [{ url: API_URL, types: ["received"] }, "types[0] must be one of message.stored"],
    [{ url: API_URL, secret: "whsec_c2hvcnQ=" }, "24 to 64 bytes"],
    [{ url: API_URL, secret: SECRET.slice(6) }, "24 to 64 bytes"],
    [{ url: API_URL, events: [] }, "events is an unknown field"],
  ])("rejects %j", async (body, cause) => {
    await expect((await registriesIn(store).endpoints()).put("app", body)).rejects.toMatchObject(invalid(cause));
  });

  it("stays disabled until it is saved again", async () => {
    const hub = registriesIn(store);
    const first = await hub.endpoints();
    await first.put("app", { url: API_URL });
    await first.disable("app");
    await first.disable("removed");
    const endpoints = await hub.endpoints();
    expect((await endpoints.list()).items).toMatchObject([{ state: "disabled" }]);
    expect(await endpoints.put("app", { url: API_URL })).toMatchObject({ state: "active" });
  });
});
