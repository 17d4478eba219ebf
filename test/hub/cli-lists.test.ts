import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { ConcordError } from "../../common/errors.ts";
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
  expect((await call("send", "shop", corrected, ...SALE, "--country=DE")).out).toContain("2 accepted, 1 already");
  expect((await call("send", "shop", list("Annie;+4915120000011"), ...SALE)).out).toContain("0 accepted, 1 already");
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
  ["Hi --country=Germany", "two letters"],
  ["Hi --at=2027-03-01T09:00", "time zone"],
  ["Hi --at=2027-03-01T09:00 --dry-run", "time zone"],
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
  expect((await secured.call(token, "GET /v1/accounts/sandbox/templates")).status).toBe(403);
});

test("a changed list that is repeated at another hub reaches nobody twice", async () => {
  const cluster = await HubCluster.open();
  const [one, other] = [await cluster.join(), await cluster.join()];
  const rows = (name: string, length: number) => Array.from({ length }, (_, at) => `${name};+49151200001${10 + at}`);
  expect((await call("send", "sandbox", list(...rows("A", 8)), "{{name}}", `--url=${one.url}`)).out).toContain(
    "8 accepted",
  );
  const repeated = await call("send", "sandbox", list(...rows("B", 12).reverse()), "{{name}}", `--url=${other.url}`);
  expect(repeated.out).toContain("4 accepted, 8 already");
});
