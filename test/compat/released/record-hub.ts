import { cpSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { bearer } from "./access.ts";
import { sendHttp } from "./apis.ts";
import { get, post, remove } from "./http-requests.ts";
import { HubClient, type HubRequest } from "./hub-client.ts";
import { AGENT, ANN, IDA, hubQuestions, hubWrites, type Tokens, WITHDRAWALS } from "./hub-data.ts";
import { type HubProgram, startHubProgram } from "./hub-program.ts";
import { HubService } from "./hub-service.ts";
import { HUB_REQUESTS } from "./hub-sessions.ts";
import { flagDefaults, httpNames, metricNames } from "./interfaces.ts";
import { type ReleasedProgram, startMember } from "./program.ts";
import type { Recorder } from "./recorder.ts";

/** Records the hub's data, responses and public names in the release's folder `hub/`. */
export async function recordHub(program: ReleasedProgram, recorder: Recorder, work: string): Promise<void> {
  cpSync(join(program.checkout, "hub/api/hub.proto"), recorder.release.path("hub/hub.proto"));
  cpSync(join(program.checkout, "hub/cluster/protocol.txt"), recorder.release.path("hub/protocol.txt"));
  await using service = await HubService.open();
  // The service does not respond, so messages and events stay in their queues.
  const respond = service.fault("hang", { times: Infinity });
  await recordData(program, recorder, work);
  await recordRemovals(program, recorder, join(work, "data"));
  respond();
  await recordClusterBackup(program, recorder, join(work, "cluster"));
  await recordApis(program, recorder, join(work, "apis"));
}

const clientOf = (program: ReleasedProgram, { release }: Recorder, hub: HubProgram): HubClient =>
  new HubClient(hub, release, (argv, env) => program.concord(argv, { env }));

/** Sends the requests in order, and rejects if one fails. */
async function succeed(client: HubClient, requests: readonly HubRequest[]): Promise<void> {
  for (const request of requests) {
    const response = (await client.askWithPlaceholders(request)) as { readonly status: number };
    if ("argv" in request ? response.status !== 0 : response.status >= 300)
      throw new Error(`${JSON.stringify(request)}: ${JSON.stringify(response)}`);
  }
}

async function createTokens(program: ReleasedProgram, hub: HubProgram): Promise<Tokens> {
  const { url, dataDir, root } = hub;
  const socket = readdirSync(dataDir, { recursive: true, withFileTypes: true }).find((entry) => entry.isSocket())!;
  const flags = [
    `--endpoints=unix://${join(socket.parentPath, socket.name)}`,
    `--token-file=${dataDir}/store/root-token`,
  ];
  let user = "";
  for (const line of [
    "role add support",
    "role grant-permission support read hub/person/ann",
    "user add support --no-password --roles support",
    "token create support",
  ]) {
    const { status, out, err } = await program.concord([...line.split(" "), ...flags]);
    if (status !== 0) throw new Error(err);
    user = out.trim();
  }
  const issue = async (scope: object, person = ANN): Promise<string> => {
    const request = post(`${person}/tokens`, { ttlSeconds: 86_400, ...scope }, bearer(root));
    return ((await sendHttp(url, request)).body as { readonly token: string }).token;
  };
  const narrow = await issue({ verbs: ["read", "post"], conversations: ["ai"] });
  const added = await program.concord(["hub", "agent", "add", AGENT.name, `--data-dir=${dataDir}`], {
    stdin: AGENT.password,
  });
  if (added.status !== 0) throw new Error(added.err);
  const agent = ((await sendHttp(url, post("/v1/sign-in", AGENT))).body as { readonly token: string }).token;
  const tenant = await program.concord([
    ...["hub", "tenant", "add", "acme", "--keep-history=730d", `--data-dir=${dataDir}`, `--url=${url}`],
  ]);
  if (tenant.status !== 0) throw new Error(tenant.err);
  const revoked = await issue({}, IDA);
  await sendHttp(url, remove(`${IDA}/tokens`, bearer(root)));
  return { root, user, person: await issue({}), narrow, agent, tenant: tenant.out.trim(), revoked };
}

/** Records a data directory after a graceful stop and after a later kill, a backup, a continuous backup and an export. */
async function recordData(program: ReleasedProgram, recorder: Recorder, work: string): Promise<void> {
  const { release } = recorder;
  const [directory, backup, continuous] = [join(work, "data"), join(work, "backup"), join(work, "continuous")];
  let tokens: Tokens | undefined;
  for (const [round, name] of [
    [1, "stopped"],
    [2, "killed"],
  ] as const) {
    await using hub = await startHubProgram(
      program,
      release,
      directory,
      round === 2 ? [`--backup-to=${continuous}`] : [],
    );
    using client = clientOf(program, recorder, hub);
    tokens ??= await createTokens(program, hub);
    await succeed(client, hubWrites(round));
    const files = JSON.stringify(await client.ask(get("/v1/people/bob/messages"))).match(/\bfi_\w+/g) ?? [];
    await recorder.recordWith(`hub/${name}.jsonl`, hubQuestions(round, files, tokens), (request) =>
      client.ask(request),
    );
    if (name === "stopped") await succeed(client, [{ argv: ["hub", "export-key", `--data-dir=${directory}`] }]);
    else
      await succeed(client, [
        { argv: ["hub", "export", "ann", join(work, "export.zip")] },
        { argv: ["hub", "backup", backup] },
      ]);
    await hub.child.stop(name === "killed" ? "SIGKILL" : "SIGTERM");
    recorder.archive(directory, `hub/${name}`);
  }
  recorder.archive(backup, "hub/backup");
  recorder.archive(continuous, "hub/continuous");
  cpSync(join(directory, "encryption.key"), release.path("hub/encryption.key"));
  cpSync(join(work, "export.zip"), release.path("hub/export.zip"));
  writeFileSync(release.path("hub/secrets.json"), JSON.stringify({ ...tokens, timeMs: Date.now() }));
}

/** Records the history's folder after removals that the backup lacks. */
async function recordRemovals(program: ReleasedProgram, recorder: Recorder, directory: string): Promise<void> {
  await using hub = await startHubProgram(program, recorder.release, directory);
  using client = clientOf(program, recorder, hub);
  await succeed(client, WITHDRAWALS);
  await hub.child.stop("SIGKILL");
  recorder.archive(join(directory, "history"), "hub/later-history");
}

/** Records the backup of a history on a cluster, which has the hub's keys in place of a snapshot of the store. */
async function recordClusterBackup(program: ReleasedProgram, recorder: Recorder, work: string): Promise<void> {
  const { url, child } = await startMember(program, join(work, "store"));
  const [dataDir, backup] = [join(work, "data"), join(work, "backup")];
  const encryptionKeyFile = recorder.release.path("hub/encryption.key");
  await program.library(`
    import { connect } from "concord-kv/client";
    import { History } from "concord-kv/history";
    await using store = await connect({ endpoints: ["${url}"] });
    await using history = await History.open({ store, partitions: 4, ...${JSON.stringify({ dataDir, encryptionKeyFile })} });
    await history.append("ann", { text: "In a file" });
    await history.flush();
    await history.append("ann", { text: "In the journal" });
    await history.backup("${backup}");`);
  await child.stop();
  recorder.archive(backup, "hub/cluster-backup");
}

async function recordApis(program: ReleasedProgram, recorder: Recorder, directory: string): Promise<void> {
  await using hub = await startHubProgram(program, recorder.release, directory);
  using client = clientOf(program, recorder, hub);
  await recorder.recordWith("hub/requests.jsonl", HUB_REQUESTS, (request) => client.askWithPlaceholders(request));
  const bodyOf = async (path: string): Promise<unknown> => (await sendHttp(hub.url, get(path, bearer(hub.root)))).body;
  const names = {
    defaults: flagDefaults((await program.concord(["hub", "--help"])).out),
    http: httpNames((await bodyOf("/openapi.json")) as object),
    metrics: metricNames((await bodyOf("/metrics")) as readonly string[]),
  };
  writeFileSync(recorder.release.path("hub/names.json"), JSON.stringify(names));
}
