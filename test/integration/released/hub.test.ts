import { cpSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { strFromU8, unzipSync } from "fflate";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { readConfigFile } from "../../../hub/cli/config-file.ts";
import { HUB_COMMANDS, hubAdviceFor } from "../../../hub/cli/hub.ts";
import { History, type Message } from "../../../hub/history/index.ts";
import { startHub } from "../../../hub/server.ts";
import { jsonLogger } from "../../../common/observability/log.ts";
import { type HttpResponse, sendHttp } from "../../compat/released/apis.ts";
import { unplanned } from "../../compat/released/breaks.ts";
import { ROOT } from "../../compat/released/checkout.ts";
import { get, post } from "../../compat/released/http-requests.ts";
import { HubClient, type HubRequest, type RunCommand } from "../../compat/released/hub-client.ts";
import { AGENT, ANN, type HubSecrets, IDA, nextTurn, SCHEDULED_MS, USAGE } from "../../compat/released/hub-data.ts";
import { startHubProgram } from "../../compat/released/hub-program.ts";
import { HubService } from "../../compat/released/hub-service.ts";
import { flagDefaults, httpNames, metricNames, protoNames } from "../../compat/released/interfaces.ts";
import { ReleasedProgram } from "../../compat/released/program.ts";
import { Release } from "../../compat/released/release.ts";
import { changesIn } from "../../compat/released/replay.ts";
import { runCommand } from "../../support/command.ts";
import { temporaryFolder } from "../../support/folder.ts";

// The current hub must open the data of each released hub, and respond to the recorded requests of the last one in the
// same way.

const run: RunCommand = (argv, env) =>
  runCommand(argv, { env, program: { groups: [HUB_COMMANDS], adviceFor: hubAdviceFor } });

/**
 * Hubs before 0.7.0 revealed the text of a replaced message in its event, and the results of tools to a person's token.
 * Other requests show that both are still stored.
 */
const isWithheld = (change: string): boolean =>
  [
    /\/events\?after=0.*\.message\.data\.(role|text) is undefined, was "(assistant|To Oslo\.)"$/,
    /\/messages\?conversation=ai".*\.items\.(length is 0, was [12]$|[01] is undefined, was .*"role":"tool")/,
  ].some((each) => each.test(change));

const temporaryPath = (): string => join(temporaryFolder(), "hub");

const missing = (then: readonly string[], now: readonly string[]): readonly string[] =>
  then.filter((name) => !now.includes(name));

/** Takes the steps in docs/hub/backups.md: with the command if the backup has a manifest or is continuous, and else by hand. */
async function restore(
  release: Release,
  archive: string,
  dataDir: string,
  erasures = "--allow-lost-erasures",
): Promise<void> {
  const backup = temporaryPath();
  release.unpack(`hub/${archive}`, backup);
  if (["manifest.jsonl.zst", "_continuous"].some((name) => existsSync(join(backup, name)))) {
    const flags = [`--data-dir=${dataDir}`, `--encryption-key-file=${release.path("hub/encryption.key")}`];
    expect(await run(["hub", "restore", backup, ...flags, erasures], {})).toMatchObject({ status: 0 });
  } else {
    const argv = ["snapshot", "restore", join(backup, "store.zst"), `--data-dir=${dataDir}/store`];
    expect(await runCommand(argv)).toMatchObject({ status: 0 });
    cpSync(join(backup, "history"), join(dataDir, "history"), { recursive: true });
  }
  cpSync(release.path("hub/encryption.key"), join(dataDir, "encryption.key"));
}

/** Sets the clock to the end of a recording, so that nothing in it has expired. */
function setClock({ timeMs }: HubSecrets): void {
  vi.useFakeTimers({ toFake: ["Date"], now: timeMs, shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
}

/** Starts a hub in this process, where the test controls the clock. */
async function openHub(release: Release, dataDir: string) {
  const listen = { host: "127.0.0.1", port: 0 };
  const defaults = {
    partitions: 4,
    flushAfter: 300_000,
    encryption: "on",
    prefix: "hub/",
    auth: "on",
    personRate: 0,
  } as const;
  const connectors = [release.path("hub/connector.js")];
  const settings = {
    ...defaults,
    dataDir,
    listen,
    listenGrpc: listen,
    connectors,
    publicUrl: "https://hub.example.com",
  };
  const config = readConfigFile(release.path("hub/config.yaml"));
  const hub = await startHub(settings, {}, jsonLogger({ level: "error" }), config);
  return { ...hub, dataDir, [Symbol.asyncDispose]: () => hub.close() };
}

/** Releases the turns and the parked and scheduled messages that each round of the recording has left. */
async function expectHeldWorkDone(client: HubClient, rounds: number, timeMs: number): Promise<void> {
  const bodyOf = async (request: HubRequest) => ((await client.ask(request)) as HttpResponse).body;
  const numbers = [1, 2].slice(0, rounds);
  const turns: string[] = [];
  while (turns.length < rounds) {
    const { items } = (await bodyOf(nextTurn("bot"))) as { items: { messages: { text: string }[] }[] };
    expect(items).toHaveLength(1);
    turns.push(items[0]!.messages[0]!.text);
  }
  expect(turns.sort()).toEqual(numbers.map((round) => `Question ${round}`));

  for (const round of numbers) {
    const campaign = `sale-${round}`;
    await client.ask(post("/v1/messages", { account: "promo", to: `gone-${round}`, text: "Sale", campaign }));
    await client.ask(post(`/v1/campaigns/${campaign}/resume`));
    await expect
      .poll(() => bodyOf(get(`/v1/campaigns/${campaign}`)))
      .toMatchObject({ counts: { accepted: 0, sent: 2, failed: 3 }, reasons: { opted_out: 2, unreachable: 1 } });
  }

  vi.setSystemTime(timeMs + SCHEDULED_MS);
  await expect
    .poll(() => bodyOf(get("/v1/people/sandbox:later/messages")))
    .toMatchObject({ items: numbers.map(() => ({ status: "read" })) });
}

async function expectEarlierVersionChosen(client: HubClient): Promise<void> {
  await client.ask(post(`${ANN}/conversations/trip-1/choose`, { message: "first-1" }));
  expect(await client.ask(get(`${ANN}/messages?conversation=trip-1`))).toMatchObject({
    body: { items: [{ text: "To Oslo." }, { text: "Where shall we go?" }] },
  });
}

/** The last round's switch, parts and usage are in the journal, or else in Parquet files. */
async function expectAgentData(client: HubClient, rounds: number): Promise<void> {
  const bodyOf = async (request: HubRequest) => ((await client.ask(request)) as HttpResponse).body;
  const parts = ["tool-weather", "reasoning", "source-url", "data-forecast", "text"].map((type) => ({ type }));
  expect(await bodyOf(get(`${IDA}/messages?conversation=agent-${rounds}`))).toMatchObject({ items: [{ parts }, {}] });
  await client.ask(post(`${IDA}/conversations/switch-${rounds}/choose`, { message: `second-${rounds}` }));
  expect(await bodyOf(get(`${IDA}/messages?conversation=switch-${rounds}`))).toMatchObject({
    items: [{ text: "second" }],
  });
  const usage = { outcome: "done", inputTokens: 120, outputTokens: 7 };
  expect(await bodyOf(USAGE)).toMatchObject({ rows: Array.from({ length: rounds }, () => usage) });
}

describe.each(Release.all().filter((each) => each.has("hub")))("the hub of $version", (release) => {
  const secrets = release.json("hub/secrets.json") as HubSecrets;
  const { root, agent, timeMs } = secrets;

  test.each(
    [
      { name: "a stopped hub", archive: "stopped", state: "stopped", waiting: ["Waiting 1"] },
      { name: "a killed hub", archive: "killed", state: "killed", waiting: ["Waiting 1", "Waiting 2"] },
      { name: "a backup", archive: "backup", state: "killed", waiting: ["Waiting 1", "Waiting 2"] },
      { name: "a continuous backup", archive: "continuous", state: "killed", waiting: ["Waiting 1", "Waiting 2"] },
    ].filter(({ archive }) => release.has(`hub/${archive}.tar.gz`)),
  )("the data of $name opens whole, and its waiting work is done", async ({ archive, state, waiting }) => {
    setClock(secrets);
    const isBackup = archive !== state;
    const dataDir = temporaryPath();
    if (isBackup) await restore(release, archive, dataDir);
    else release.unpack(`hub/${archive}`, dataDir);

    await using service = await HubService.open();
    const respond = service.hold({ times: Infinity });
    await using hub = await openHub(release, dataDir);
    using client = new HubClient({ ...hub, root }, Release.last(), run);
    let exchanges = release.exchanges<HubRequest, unknown>(`hub/${state}.jsonl`);
    if (isBackup && agent !== undefined) {
      // A restore ends all sessions, so the agent signs in again with the stored password.
      const { token } = (await sendHttp(hub.url, post("/v1/sign-in", AGENT))).body as { token: string };
      exchanges = JSON.parse(JSON.stringify(exchanges).replaceAll(agent, token)) as typeof exchanges;
    }
    expect(exchanges.length).toBeGreaterThan(20);
    const changes = await changesIn(exchanges, (request) => client.ask(request)).finally(respond);
    expect(changes.filter((change) => release.isAtLeast("0.7.0") || !isWithheld(change))).toEqual([]);

    // The service accepts only requests that are signed with the stored secrets.
    const received = (path: string): number =>
      new Set(service.seen(path).map(({ request }) => request.headers["webhook-id"])).size;
    await expect.poll(() => [...new Set(service.texts("/send"))]).toEqual(waiting);
    await expect.poll(() => [received("/events"), received("/failures")]).toEqual([waiting.length, waiting.length]);

    // The released hub may have gone on after this copy was taken, so ids must not derive from the next numbers.
    const added = await client.ask(post("/v1/people/sms:1555/messages", { text: "New" }));
    expect(((added as HttpResponse).body as { changed: number }).changed).toBeGreaterThan(2 ** 32);
    if (release.isAtLeast("0.6.0")) await expectEarlierVersionChosen(client);
    if (release.isAtLeast("0.7.0")) await expectAgentData(client, waiting.length);
    if (release.isAtLeast("0.3.0")) await expectHeldWorkDone(client, waiting.length, timeMs);
  });

  if (release.has("hub/later-history.tar.gz"))
    test("a restore repeats the erasures, deletions, opt-outs and cancellations since the backup", async () => {
      setClock(secrets);
      const [dataDir, later] = [temporaryPath(), temporaryPath()];
      release.unpack("hub/later-history", later);
      await restore(release, "backup", dataDir, `--current-history=${later}`);
      await using _service = await HubService.open();
      await using hub = await openHub(release, dataDir);
      using client = new HubClient({ ...hub, root }, Release.last(), run);
      for (const [path, response] of [
        [`${ANN}/messages/edited-1`, { status: 200 }],
        [`${ANN}/messages/edited-2`, { status: 404 }],
        ["/v1/people/dan", { status: 404 }],
        ["/v1/people/sandbox:buyer", { body: { optedOut: true } }],
        ["/v1/campaigns/sale-2", { body: { state: "cancelled", counts: { accepted: 0, sent: 1 } } }],
        ["/v1/tenants/acme", { body: { state: "erased", people: 0 } }],
      ] as const)
        await expect.poll(() => client.ask(get(path)), { message: path }).toMatchObject(response);
    });

  if (release.has("hub/cluster-backup.tar.gz"))
    test("the backup of a history on a cluster is restored whole", async () => {
      const dataDir = temporaryPath();
      await restore(release, "cluster-backup", dataDir);
      await using history = await History.open({ dataDir, partitions: 4 });
      expect((await history.list("ann")).items).toMatchObject([{ text: "In the journal" }, { text: "In a file" }]);
    });

  test("an export is imported whole", async () => {
    await using history = await History.open({ memory: true, partitions: 4 });
    const archive = release.path("hub/export.zip");
    const exported = strFromU8(unzipSync(readFileSync(archive))["messages.jsonl"]!)
      .trimEnd()
      .split("\n");
    await history.import("ann", archive);
    const idAndText = ({ id, text }: Message) => [id, text];
    const imported = (await history.list("ann", { limit: 100 })).items.toReversed().map(idAndText);
    expect(imported.length).toBeGreaterThan(10);
    expect(imported).toEqual(exported.map((line) => idAndText(JSON.parse(line) as Message)));
  });
});

describe(`a program written for the hub of ${Release.last().version}`, () => {
  const release = Release.last();

  test("its settings work, and its requests, routes, fields, defaults and metrics are unchanged", async () => {
    await using _service = await HubService.open();
    await using hub = await startHubProgram(new ReleasedProgram(ROOT), release, temporaryPath());
    using client = new HubClient(hub, release, run);
    const names = release.json("hub/names.json") as Readonly<
      Record<"defaults" | "http" | "metrics", readonly string[]>
    >;
    const headers = { authorization: `Bearer ${hub.root}` };
    const bodyOf = async (path: string): Promise<unknown> => (await sendHttp(hub.url, get(path, headers))).body;
    expect(missing(names.http, httpNames((await bodyOf("/openapi.json")) as object))).toEqual([]);
    expect(missing(names.defaults, flagDefaults((await run(["hub", "--help"], {})).out))).toEqual([]);

    const exchanges = release.exchanges<HubRequest, unknown>("hub/requests.jsonl");
    expect(exchanges.length).toBeGreaterThan(80);
    expect(unplanned(await changesIn(exchanges, (request) => client.askWithPlaceholders(request)))).toEqual([]);
    expect(missing(names.metrics, metricNames((await bodyOf("/metrics")) as readonly string[]))).toEqual([]);
  });

  test("every gRPC method and field has the same number and type", () => {
    const recorded = protoNames(release.text("hub/hub.proto"));
    expect(recorded).toContain('.concord.hub.v1.SendRequest.to {"type":"string","id":2}');
    const current = protoNames(readFileSync(join(ROOT, "hub/api/hub.proto"), "utf8"));
    expect(unplanned(missing(recorded, current))).toEqual([]);
  });

  test("the gRPC file has the same options, which name the generated packages", () => {
    const optionsIn = (text: string) => text.match(/^option .*/gm);
    const current = readFileSync(join(ROOT, "hub/api/hub.proto"), "utf8");
    expect(optionsIn(current)).toEqual(optionsIn(release.text("hub/hub.proto")));
  });
});
