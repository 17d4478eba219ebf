import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { ConcordError } from "../../common/errors.ts";
import { optOut } from "../../hub/history/internal.ts";
import type { Message, Page, TemplateInfo } from "../../hub/history/model/schema.ts";
import { runAtHub } from "../support/hub/command.ts";
import { sized } from "../support/depth.ts";
import { startTestHub, type TestHub } from "../support/hub/hub.ts";
import { mockTemplate, MockWhatsApp } from "./channels/whatsapp-mock.ts";
import { HubCluster } from "../support/hub/cluster.ts";

let hub: TestHub;
let meta: MockWhatsApp;

const account = () => ({ ...meta.account, businessAccountId: meta.businessAccountId, perSecond: 10_000 });

beforeAll(async () => {
  [hub, meta] = await Promise.all([startTestHub(), new MockWhatsApp().start()]);
  const withParts = (name: string, ...parts: object[]) =>
    mockTemplate(name, "", { components: [{ type: "BODY", text: "Hello" }, ...parts] });
  const buttons = [
    { type: "QUICK_REPLY", text: "Stop" },
    { type: "URL", text: "Shop", url: "https://shop.example" },
    { type: "URL", text: "Track", url: "https://shop.example/{{order}}" },
    { type: "COPY_CODE", text: "Copy" },
  ];
  meta.templates.push(
    withParts("parcel", { type: "HEADER", format: "TEXT", text: "To {{city}}" }, { type: "BUTTONS", buttons }),
    withParts("photo", { type: "HEADER", format: "IMAGE" }),
    withParts("map", { type: "HEADER", format: "LOCATION" }),
    withParts("cards", { type: "CAROUSEL", cards: [] }),
    mockTemplate("soon", "Soon", { status: "PENDING" }),
  );
  await hub.delivery.accounts.put("shop", account());
});
afterAll(async () => {
  await hub[Symbol.asyncDispose]();
  await meta[Symbol.asyncDispose]();
});

const call = (...argv: string[]) => runAtHub(hub, argv);

function file(name: string, ...lines: string[]): string {
  writeFileSync(join(hub.dataDir, name), lines.join("\n"));
  return join(hub.dataDir, name);
}

const list = (...rows: string[]): string => `--csv=${file("list.csv", "name;phone", ...rows)}`;
const historyOf = async (number: string): Promise<Message[]> => (await hub.engine.list(`whatsapp:${number}`)).items;
const SALE = ["--template=spring_sale", "--language=en_US"];

test("templates are read from all of Meta's pages once, and listed by name", async () => {
  await using other = await new MockWhatsApp().start();
  const headed = (name: string, header: object) =>
    mockTemplate(name, "", {
      components: [
        { type: "HEADER", ...header },
        { type: "BODY", text: "{{2}} {{1}} {{2}}" },
      ],
    });
  other.templates = [
    ...Array.from({ length: 230 }, (_, at) => mockTemplate(`many_${at}`, "Hi")),
    headed("a", { format: "TEXT", text: "Fixed" }),
    headed("b", { format: "TEXT", text: "For {{1}}" }),
    headed("c", { format: "IMAGE" }),
  ];
  await hub.delivery.accounts.put("many", { ...account(), ...other.account, phoneNumberId: "7" });
  const { items, cursor } = (await (
    await hub.fetch("GET", "/v1/accounts/many/templates?limit=3")
  ).json()) as Page<TemplateInfo>;
  expect(items.map(({ header }) => header)).toEqual([undefined, "text", "file"]);
  expect(items[0]).toEqual({
    name: "a",
    language: "en_US",
    status: "approved",
    category: "utility",
    text: "{{2}} {{1}} {{2}}",
    placeholders: ["1", "2"],
  });
  const rest = await hub.fetch("GET", `/v1/accounts/many/templates?limit=1000&cursor=${cursor}`);
  expect(((await rest.json()) as Page<TemplateInfo>).items).toHaveLength(230);
  expect((await call("account", "templates", "many")).out).toMatch(/^name .*\na +en_US +approved +utility +\{\{2/);
  expect(other.requests.filter(({ path }) => path.endsWith("message_templates"))).toHaveLength(3);
});

test("a list of templates that is not available names the cause", async () => {
  const causeWith = async (settings: object): Promise<string> => {
    await hub.delivery.accounts.put("other", { ...meta.account, phoneNumberId: "8", ...settings });
    return (await call("account", "templates", "other")).err;
  };
  expect(await causeWith({})).toContain("Save the account with its businessAccountId");
  expect(await causeWith({ businessAccountId: "1" })).toContain("whatsapp_business_management");
  expect(await causeWith({ businessAccountId: "1", token: "expired" })).toContain("with a new token");
  expect((await call("account", "templates", "sandbox")).err).toContain("The channel sandbox has none");
});

test("send fills a template in order or by name", async () => {
  const sent = async (...flags: string[]) =>
    (JSON.parse((await call("send", "shop", "+4915100000001", ...flags, "--wait", "-ojson")).out) as Message).template;
  expect(await sent(...SALE, "--value=name=A=1")).toMatchObject({ name: "spring_sale", values: { name: "A=1" } });
  expect(await sent(...SALE, "--value=1=a=b", "--value=7", "--header=May")).toMatchObject({
    values: ["a=b", "7"],
    header: { values: ["May"] },
  });
  expect(meta.seen("4915100000001")).toHaveLength(2);
  expect((await call("send", "shop", "+4915100000001", "--template=spring_sale")).err).toContain(
    "needs --template and --language",
  );
  expect((await call("send", "shop", "+4915100000001", "Hi", "--dry-run")).err).toContain("apply to a list");
});

test("send schedules a message of a campaign", async () => {
  const due = new Date(Date.now() + 86_400_000).toISOString();
  const { out } = await call("send", "shop", "+4915100000002", "Soon", `--at=${due}`, "--campaign=reminders");
  expect(out).toContain(`accepted, due at ${due}`);
  expect(await historyOf("4915100000002")).toMatchObject([{ sendAt: due, campaign: "reminders" }]);
});

test("an account's opt-out words are a list", async () => {
  await call("account", "add", "words", "sandbox", "--set=optOutWords=stop, no more", "--set=optInWords=start");
  expect(await hub.delivery.accounts.get("words")).toMatchObject({
    optOutWords: ["stop", "no more"],
    optInWords: ["start"],
  });
});

test("every invalid row is named before anything is sent, and a corrected list reaches only the others", async () => {
  const rows = ["Ann;+49 151 20000011", "Bob;4,91512E+12", "\u001b[2J;\u202e1\u001b", "Di;015120000014"];
  const stopped = await call("send", "shop", list(...rows), ...SALE);
  expect(stopped).toMatchObject({ status: 1, out: expect.stringContaining("Nothing was sent") });
  expect(stopped.err).toMatch(/^Line 3: .*scientific.*\nLine 4: phone "\\u202e1\\u001b" .*\nLine 5: .*--country\n$/);
  const preview = await call("send", "shop", list(...rows), ...SALE, "--skip-invalid", "--dry-run");
  expect(preview).toMatchObject({
    status: 0,
    out: expect.stringContaining('Line 2 to +4915120000011: {"name":"Ann"}'),
  });
  expect(await historyOf("4915120000011")).toEqual([]);

  expect((await call("send", "shop", list(...rows), ...SALE, "--skip-invalid")).out).toContain("1 accepted, 0 already");
  const corrected = list("Di;015120000014", "Bob;4915120000012", "Anne;004915120000011", "Ann;0151 20000011");
  const same = [...SALE, "--campaign=shop-spring_sale"];
  expect((await call("send", "shop", corrected, ...same, "--country=DE")).out).toContain("2 accepted, 1 already");
  expect((await call("send", "shop", list("Annie;+4915120000011"), ...same)).out).toContain("0 accepted, 1 already");
  const messages = (await Promise.all(["11", "12", "14"].map((end) => historyOf(`49151200000${end}`)))).flat();
  expect(messages.map(({ template }) => template?.values)).toEqual([{ name: "Ann" }, { name: "Bob" }, { name: "Di" }]);
  // Ids are not encrypted, so they must not depend on the recipient.
  expect(new Set(messages.map(({ id, campaign }) => `${id} ${campaign}`)).size).toBe(1);
  await expect.poll(() => meta.seen("4915120000014")).toHaveLength(1);
  expect((await call("send", "shop", list("Ann;+4915120000011"), ...SALE, "--campaign=may")).out).toContain(
    "1 accepted",
  );
});

test.each([
  ["--template=spring_sail --language=en_US", "did you mean spring_sale?"],
  ["--template=spring_sale --language=de", "needs --language en_US"],
  ["--template=winter_sale --language=en_US", "is rejected"],
  ["--template=order_update --language=en_US --value={{name}}", "needs --value 1=… --value 2=…"],
  ["--template=order_update --language=en_US --value=name --value=7", 'For that column, write "{{name}}"'],
  ["{{nam}}", 'no column for {{nam}}: line 1 has "name", "phone"'],
  ["--template=parcel --language=en_US --header=x", 'one --button for each of: url "Track", code "Copy"'],
  ["--template=parcel --language=en_US --header=town=x", "needs --header city=…"],
  ["--template=hello_world --language=en_US --button=x", "needs no --button"],
  ["--template=photo --language=en_US --file=http://127.0.0.1/a.gif", "has the format document"],
  ["--template=map --language=en_US", "location as its header"],
  ["--template=cards --language=en_US", "type carousel"],
  ["--template=soon --language=en_US --at=2020-03-01T09:00Z", "is pending"],
  ["--template=spring_sale --language=en_US --transactional", "is marketing"],
  ["Hi", "No recipient has an open reply window"],
  ["Hi --at=2099-03-01T09:00Z", "more than a year ahead"],
  ["Hi --name-column=surname", "no column for --name-column surname"],
  ["Hi --country=Germany", "two letters"],
  ["Hi --at=2027-03-01T09:00", "time zone"],
])("a list is not sent with %s", async (flags, cause) => {
  const { status, err } = await call(
    "send",
    "shop",
    list("Ed;+4915120000021", "Flo;+4915120000022"),
    ...flags.split(" "),
  );
  expect(err).toContain(cause);
  expect(status).not.toBe(0);
  expect(await historyOf("4915120000021")).toEqual([]);
});

test("another list with the same template needs a campaign's name", async () => {
  const send = (row: string, ...flags: string[]) =>
    call("send", "shop", list(row, "Hal;+4915120000024"), ...SALE, "--value=name={{name}}", ...flags);
  expect((await send("Gus;+4915120000023")).status).toBe(0);
  const other = await send("Gustav;+4915120000023");
  expect([other.status, other.err]).toEqual([64, expect.stringMatching(/Line 2 got an earlier.*Pass --campaign/)]);
  expect((await send("Gustav;+4915120000023", "--campaign=shop-spring_sale")).out).toContain("0 accepted, 2 already");
  expect((await send("Gustav;+4915120000023", "--campaign=june")).out).toContain("2 accepted");
});

test("the commands list and fill a template's named header and its buttons", async () => {
  expect((await call("account", "templates", "shop")).out).toMatch(
    /parcel .* text \{\{city}} +url "Track", code "Copy"/,
  );
  const parcel = ["--template=parcel", "--language=en_US"];
  await call(
    "send",
    "shop",
    list("Oslo;+4915120000041"),
    ...parcel,
    "--header={{name}}",
    "--button=tö/{{name}}",
    "--button=MAY",
  );
  await call("send", "shop", "+4915120000042", ...parcel, "--header=Oslo", "--button=t%C3%B6/Oslo", "--button=MAY");
  await call("send", "shop", "+4915120000049", ...parcel, "--header=Oslo", "--button=tö/Oslo", "--button=MAY");
  for (const number of ["4915120000041", "4915120000042", "4915120000049"])
    await expect
      .poll(() => meta.seen(number)[0]?.request.fields["template"])
      .toMatchObject({
        components: [
          { type: "header", parameters: [{ parameter_name: "city", text: "Oslo" }] },
          { sub_type: "url", index: "2", parameters: [{ parameter_name: "order", text: "t%C3%B6/Oslo" }] },
          { sub_type: "copy_code", index: "3", parameters: [{ coupon_code: "MAY" }] },
        ],
      });
});

test("a dry run checks the link of a file, and an image needs no extension", async () => {
  const server = createServer(({ url }, response) =>
    response.writeHead(url === "/gone" ? 404 : 200, { "content-length": url === "/large" ? 6e6 : 1 }).end("x"),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const send = (path: string, ...flags: string[]) =>
    call(
      "send",
      "shop",
      list("Al;+4915120000043"),
      "--template=photo",
      "--language=en_US",
      `--file=http://127.0.0.1:${(server.address() as AddressInfo).port}/${path}`,
      ...flags,
    );
  expect(await send("gone", "--dry-run")).toMatchObject({ status: 64, err: expect.stringContaining("status 404") });
  expect(await send("large", "--dry-run")).toMatchObject({ status: 1, err: expect.stringContaining("5 MB") });
  expect(await send("small", "--dry-run")).toMatchObject({
    status: 0,
    err: "",
  });
  await send("small");
  await expect
    .poll(() => meta.seen("4915120000043")[0]?.request.fields)
    .toHaveProperty("template.components.0.parameters.0.type", "image");
});

async function receive(delivery: object): Promise<void> {
  const { body, headers } = meta.hook(delivery);
  expect((await hub.call(undefined, "POST /v1/hooks/shop", body.toString(), headers)).status).toBe(200);
}

const stopOffers = (number: string): Promise<void> => {
  const preference = {
    wa_id: number,
    category: "marketing_messages",
    value: "stop",
    timestamp: Math.floor(Date.now() / 1000),
  };
  return receive(meta.delivery({ contacts: [{ wa_id: number }], user_preferences: [preference] }, "user_preferences"));
};

test("a dry run changes nothing, and counts what the send then does", async () => {
  const numbers = [
    "4915120000051",
    "4915120000052",
    "4915120000053",
    "5215512345678",
    "4915120000055",
    "4915120000056",
  ];
  const [open, out, erased, mexican, known, unknown] = numbers as [string, string, string, string, string, string];
  for (const number of [open, out, known]) await receive(meta.message(number, "Hi"));
  for (const number of [out, erased, mexican]) await stopOffers(number);
  await hub.engine.erase(`whatsapp:${erased}`);
  meta.closedWindows.add(unknown);
  const send = (some: string[], ...flags: string[]) =>
    call(
      "send",
      "shop",
      list(...some.map((each) => `A;+${each.replace("521", "52")}`)),
      "News",
      "--campaign=truth",
      ...flags,
    );
  await send([known]);
  const { status, out: text, err } = await send(numbers, "--dry-run");
  expect(status).toBe(0);
  expect(text).toContain(
    "To be sent: 1, opted out: 3, outside the reply window: 1, already in the campaign: 1\nTime: now",
  );
  expect(err).toContain("Line 3: The person has opted out");
  expect(await hub.engine.keyOf(hub.engine.pseudonymOf(`whatsapp:${unknown}`))).toBeUndefined();
  expect((await send([out, erased], "--dry-run")).status).toBe(1);
  const later = new Date(Date.now() + 2 * 86_400_000).toISOString();
  const scheduled = await send([open], "--dry-run", `--at=${later}`, "-ojson");
  expect([scheduled.status, JSON.parse(scheduled.out)]).toMatchObject([
    0,
    { sendAt: later, sendable: 0, windowClosed: [2] },
  ]);
  await send(numbers);
  await expect
    .poll(() => hub.delivery.campaigns.get("truth"))
    .toMatchObject({ counts: { sent: 2 }, reasons: { opted_out: 3, window_closed: 1 } });
  await call("campaign", "cancel", "truth");
  expect((await send(["4915120000057"], "--dry-run")).err).toContain("CONCORD_CONDITION_FAILED");
});

test("a transactional list reaches those who have only switched off offers", async () => {
  await hub.delivery.accounts.put("shop", { ...account(), optOutWords: ["stop"] });
  const [offers, word, request] = ["4915120000061", "4915120000062", "4915120000063"] as const;
  await receive(meta.message(word, "Stop"));
  for (const number of [offers, word, request]) await stopOffers(number);
  await call("person", "set", `whatsapp:${request}`, "--opted-out");
  const flags = [
    list(...[offers, word, request].map((each) => `A;+${each}`)),
    "--template=hello_world",
    "--language=en_US",
  ];
  expect((await call("send", "shop", ...flags, "--campaign=plain")).status).toBe(1);
  await call("send", "shop", ...flags, "--campaign=service", "--transactional");
  await expect.poll(() => hub.delivery.campaigns.get("service")).toMatchObject({ counts: { sent: 1, failed: 2 } });
  expect(meta.seen(offers)).toHaveLength(1);

  // Version 0.3.0 stored the switch as "channel", even after a word.
  const old = "4915120000064";
  for (const number of [offers, word]) await hub.engine.erase(`whatsapp:${number}`);
  const setOld = hub.engine.runner.defineWrite("test", async (person) => optOut(person, "channel"));
  await receive(meta.message(old, "Hi"));
  await setOld(hub.engine.pseudonymOf(`whatsapp:${old}`), undefined);
  await stopOffers(old);
  const message = {
    account: "shop",
    template: { name: "hello_world", language: "en_US" },
    bulk: true,
    transactional: true,
  };
  const outcomes = () =>
    hub.delivery.forecasts.of(
      [offers, word, old].map((to) => ({ ...message, to: `+${to}` })),
      () => true,
    );
  expect(await outcomes()).toEqual(["send", "opted_out", "opted_out"]);
  await hub.engine.erase(`whatsapp:${old}`);
  expect(await outcomes()).toEqual(["send", "opted_out", "opted_out"]);
});

test("a dry run and a send fail for an account that cannot send", async () => {
  await hub.delivery.accounts.put("broken", { ...meta.account, phoneNumberId: "9", token: "expired" });
  await expect.poll(() => hub.delivery.accounts.get("broken")).toMatchObject({ state: "attention" });
  const argv = ["send", "broken", list("Al;+4915120000071"), ...SALE, "--value=name=x"];
  expect(await call(...argv, "--dry-run")).toMatchObject({
    status: 1,
    err: expect.stringMatching(/needs attention.*new token/),
  });
  expect(await runAtHub(hub, argv, { typed: "n\n" })).toMatchObject({
    status: 1,
    out: expect.stringContaining("Nothing was sent"),
    err: expect.stringContaining("needs attention"),
  });
});

test.each([
  ["one", () => "late-one"],
  ["list", () => `--csv=${file("late.csv", "to", "late-list")}`],
])("a past time gets a warning, and a question at a terminal: %s", async (kind, recipient) => {
  const argv = ["send", "sandbox", recipient(), "Sale", "--at=2020-01-05T09:00:00Z"];
  const count = async () => (await hub.engine.list(`sandbox:late-${kind}`)).items.length;
  expect((await runAtHub(hub, argv, { typed: "n\n" })).err).toMatch(/in the past.*\nSend anyway/);
  expect(await count()).toBe(0);
  expect(await call(...argv)).toMatchObject({ status: 0, err: expect.stringContaining("in the past") });
  expect(await count()).toBe(1);
  expect((await runAtHub(hub, argv, { typed: "y\n" })).status).toBe(0);
  expect((await runAtHub(hub, [...argv, "--yes"], { typed: "n\n" })).status).toBe(0);
});

test("a list's names reach the directory, and replace no other name", async () => {
  const numbers = [1, 2, 3, 4].map((end) => `491512000008${end}`);
  const cells = ["Una;Zett", "Vic;Zett", "Wim;Zett", "#N/A;"];
  const csv = `--csv=${file("named.csv", "phone;first;last", ...numbers.map((each, at) => `+${each};${cells[at]}`))}`;
  const names = () =>
    Promise.all(
      numbers.map(async (each) => (await hub.call(hub.token, `GET /v1/people/whatsapp:${each}`)).json["displayName"]),
    );
  const flags = [csv, "--template=hello_world", "--language=en_US", "--campaign=named"];
  await receive(meta.message(numbers[1]!, "Hi"));
  await call("send", "shop", ...flags);
  await call("person", "set", `whatsapp:${numbers[2]}`, "--name=Mine");
  await call("send", "shop", ...flags, "--name-column=first", "--dry-run");
  expect(await names()).toEqual([undefined, "Ann Example", "Mine", undefined]);
  expect((await call("send", "shop", ...flags, "--name-column=first", "--name-column=last")).out).toContain(
    "4 already",
  );
  expect(await names()).toEqual(["Una Zett", "Ann Example", "Mine", undefined]);
  expect((await call("people", "--search=vic zett")).out).toContain(numbers[1]);
  await hub.engine.erase(`whatsapp:${numbers[0]}`);
  await receive(meta.message(numbers[0]!, "Hi"));
  expect((await call("people", "--search=una")).out).not.toContain(numbers[0]);
});

test("a list waits for a busy hub, and a repeat after a failure continues it", async () => {
  const count = sized(520, 20_000);
  const csv = `--csv=${file("long.csv", "to", ...Array.from({ length: count }, (_, at) => `reader-${at}`))}`;
  const send = hub.delivery.send.bind(hub.delivery);
  using spy = vi.spyOn(hub.delivery, "send");
  spy.mockRejectedValueOnce(new ConcordError("CONCORD_TOO_MANY_REQUESTS")).mockImplementationOnce(send);
  spy.mockRejectedValueOnce(new ConcordError("CONCORD_NO_SPACE"));
  expect((await call("send", "sandbox", csv, "News")).err).toContain(`Stopped after 500 of ${count} recipients`);
  expect((await call("send", "sandbox", csv, "News")).out).toContain(`${count - 500} accepted, 500 already`);
});

test("a list says when its campaign is an old one, and two accounts do not share one", async () => {
  await hub.delivery.accounts.put("second", { type: "sandbox" });
  const send = (account: string, ...flags: string[]) =>
    call("send", account, `--csv=${file("monthly.csv", "to", "jo")}`, "Your bill", ...flags);
  expect(await send("sandbox")).toMatchObject({
    err: "",
    out: expect.stringContaining("pass --campaign sandbox-text-"),
  });
  for (const flags of [["--dry-run"], ["-ojson"]])
    expect((await send("sandbox", ...flags)).err).toMatch(/began on \d{4}-.* get NO new message.*--campaign/);
  expect(await send("second")).toMatchObject({ err: "", out: expect.stringContaining("1 accepted") });
});

test("a row that only the hub rejects is named, and the others are sent", async () => {
  const csv = `--csv=${file("names.csv", "to", "gil", "x".repeat(300), "hal")}`;
  expect(await call("send", "sandbox", csv, "News")).toMatchObject({
    status: 1,
    out: expect.stringContaining("2 accepted"),
    err: expect.stringMatching(/^Line 3: .*256/m),
  });
});

test("a token that may only send can list its account's templates and send a list", async () => {
  await using secured = await startTestHub();
  await secured.call(secured.token, "PUT /v1/accounts/shop", account());
  const token = await secured.user("mailer", "write hub/account/shop");
  const flags = [`--url=${secured.url}`, `--token-file=${file("token", token)}`, list("Ida;+4915120000031"), ...SALE];
  expect((await call("send", "shop", ...flags)).err).toContain("--type whatsapp");
  expect(await call("send", "shop", ...flags, "--type=whatsapp")).toMatchObject({ status: 0, err: "" });
  expect((await call("send", "sandbox", ...flags.slice(0, 3), "Hi", "--type=sandbox", "--dry-run")).err).toContain(
    "CONCORD_PERMISSION_DENIED",
  );
  expect((await call("send", "shop", ...flags, "--type=whatsapp", "--campaign=other", "--dry-run")).err).toContain(
    "cannot read 1 of",
  );
  const body = { messages: [{ account: "shop", to: "+4915120000031", text: "Hi" }] };
  const outcomes = async (as: string) => (await secured.call(as, "POST /v1/messages/check", body)).json["outcomes"];
  expect([await outcomes(token), await outcomes(secured.token)]).toEqual([["unchecked"], ["window_closed"]]);
  expect((await secured.call(token, "GET /v1/accounts/sandbox/templates")).status).toBe(403);
});

test("a changed list that is repeated at another hub reaches nobody twice", async () => {
  const cluster = await HubCluster.open();
  const [one, other] = [await cluster.join(), await cluster.join()];
  const rows = (name: string, length: number) => Array.from({ length }, (_, at) => `${name};+49151200001${10 + at}`);
  expect(
    (await call("send", "sandbox", list(...rows("A", 8)), "{{name}}", "--campaign=may", `--url=${one.url}`)).out,
  ).toContain("8 accepted");
  const dry = await call(
    "send",
    "sandbox",
    list(...rows("A", 12)),
    "{{name}}",
    "--campaign=may",
    `--url=${other.url}`,
    "--dry-run",
  );
  expect(dry.out).toMatch(/To be sent: 4, .* already in the campaign: 8/);
  const repeated = await call(
    "send",
    "sandbox",
    list(...rows("B", 12).reverse()),
    "{{name}}",
    "--campaign=may",
    `--url=${other.url}`,
  );
  expect(repeated.out).toContain("4 accepted, 8 already");
});
