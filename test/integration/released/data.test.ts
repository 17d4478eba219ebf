import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { connect } from "../../../node/client/connect.ts";
import type { MemberStatus } from "../../../node/contract/admin.ts";
import { MACHINE_VERSION_MAX } from "../../../node/machine/versions.ts";
import { decodeSegmentHeader } from "../../../node/storage/wal/format.ts";
import { bearer, CONSUMED, PASSWORD, type Secrets } from "../../compat/released/access.ts";
import { sendHttp, type HttpResponse, type HttpRequest } from "../../compat/released/apis.ts";
import { CONTINUED_KEY } from "../../compat/released/data.ts";
import { get, type Headers, put } from "../../compat/released/http-requests.ts";
import { joinFlags } from "../../compat/released/joining.ts";
import { staticFlags } from "../../compat/released/program.ts";
import { Release } from "../../compat/released/release.ts";
import { changesIn, changesSince } from "../../compat/released/replay.ts";
import { type CommandLine, responseOfCommand } from "../../compat/released/sessions.ts";
import { startTodaysMember } from "../../compat/released/todays-member.ts";
import { ABSENT_PEERS, DOWNTIME_MS, HOUR_MS } from "../../compat/released/version3.ts";
import { runCommand } from "../../support/command.ts";
import { sized } from "../../support/depth.ts";

// Data that a release has stored must open completely and produce the same responses.

/** Sets the clock to the end of a recording, because TTLs count the time since then. */
function setClock({ timeMs }: Release, laterMs = 0): void {
  if (timeMs === undefined || vi.isFakeTimers()) return;
  vi.useFakeTimers({ toFake: ["Date"], now: timeMs + laterMs, shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
}

/** Returns a function that unpacks a recorded data directory. */
const unpack = (release: Release, name: string) => (directory: string) => {
  setClock(release);
  release.unpack(`data/${name}`, directory);
};

const restore = (release: Release, name: string, flags: readonly string[]) => async (directory: string) => {
  setClock(release);
  const target = ["--name=n1", `--data-dir=${directory}`, "--revision-bump=0"];
  const result = await runCommand(["snapshot", "restore", release.path("backups", name), ...target, ...flags]);
  expect(result).toMatchObject({ status: 0, err: "" });
};

async function changes(release: Release, url: string, file: string, headers: Headers = {}): Promise<readonly string[]> {
  const exchanges = release.exchanges<HttpRequest, HttpResponse>(`data/${file}.jsonl`);
  expect(exchanges.length).toBeGreaterThan(5);
  return changesSince(exchanges, url, (request) => sendHttp(url, request), headers);
}

const releases = Release.all();

/** From machine version 2 on, the test with users below also opens the directory of a killed member. */
const statesOf = ({ machineVersion }: Release): readonly string[] =>
  machineVersion >= sized(2, Infinity) ? ["stopped"] : ["stopped", "killed"];

test.each(releases.flatMap((release) => statesOf(release).map((state) => ({ release, state }))))(
  "opens the data of a $release.version member that was $state, and raises its machine version",
  async ({ release, state }) => {
    await using member = await startTodaysMember(unpack(release, state));
    expect(await changes(release, member.url, state)).toEqual([]);
    // Retries of recorded writes are recognized and not applied again.
    expect(await changes(release, member.url, `${state}-attempts`)).toEqual([]);
    expect(await changes(release, member.url, state)).toEqual([]);
    // Only an explicit request raises the machine version, and the data then responds as before.
    const status = async (): Promise<unknown> => (await sendHttp(member.url, get("/admin/v1/status"))).body;
    expect(await status()).toMatchObject({ machineVersion: release.machineVersion });
    expect(await runCommand(["raise-version", "--yes"], { endpoints: member.url })).toMatchObject({ status: 0 });
    expect(await status()).toMatchObject({ machineVersion: MACHINE_VERSION_MAX });
    expect(await changes(release, member.url, state)).toEqual([]);
    // This proves that the comparison detects a changed entry.
    expect((await sendHttp(member.url, put("json", "{}"))).status).toBe(200);
    expect(await changes(release, member.url, state)).toContainEqual(expect.stringContaining('valueText is "{}"'));
  },
);

test.each(
  releases.flatMap((release) => {
    const { stopped } = release.json("data/revisions.json") as { readonly stopped: number };
    return [
      { release, name: "whole.snap", state: "killed", flags: [] },
      { release, name: "whole.snap.zst", state: "killed", flags: [] },
      { release, name: "shipped", state: "killed", flags: [] },
      { release, name: "shipped", state: "stopped", flags: [`--to-revision=${stopped}`] },
    ];
  }),
)("restores the backup $name from $release.version, $flags", async ({ release, name, state, flags }) => {
  await using member = await startTodaysMember(restore(release, name, flags));
  expect(await changes(release, member.url, state)).toEqual([]);
});

test.each(releases.filter((release) => release.has("backups/continued")))(
  "restores the cluster that replaced another one in a backup folder of $version",
  async (release) => {
    await using member = await startTodaysMember(restore(release, "continued", []));
    await using store = await connect({ endpoints: [member.url], timeoutMs: 60_000 });
    expect(await store.readText(CONTINUED_KEY)).toBe("after the restore");
    // The ancestry names both earlier clusters, so that their clients follow the restore.
    const { retiredIds } = (await sendHttp(member.url, get("/api/v1/status"))).body as { retiredIds: string[] };
    expect(retiredIds).toEqual(expect.arrayContaining(readdirSync(release.path("backups/continued"))));
  },
);

test.each(releases.filter((release) => release.isAtLeast("0.6.0")))(
  "a drill proves an encrypted backup of $version with the hash that its cluster stored",
  async (release) => {
    const key = `--seal-key-file=${release.path("backups/seal-key.txt")}`;
    const { status, out } = await runCommand(["snapshot", "drill", release.path("backups/sealed-shipped"), key]);
    expect([status, out]).toEqual([0, expect.stringContaining("The keys match the hash")]);
  },
);

test.each(
  releases
    .filter(({ machineVersion }) => machineVersion >= 2)
    .flatMap((release) => {
      const key = [`--seal-key-file=${release.path("backups/seal-key.txt")}`];
      return [
        { release, name: "a data directory", fill: unpack(release, "access") },
        { release, name: "an encrypted backup", fill: restore(release, "sealed.snap.zst", key) },
        { release, name: "an encrypted continuous backup", fill: restore(release, "sealed-shipped", key) },
      ];
    }),
)(
  "reads users, tenants, counters, indexes and durable watches in $name from $release.version",
  async ({ release, fill }) => {
    await using member = await startTodaysMember(fill);
    const { root } = release.json("data/secrets.json") as Secrets;
    expect(await changes(release, member.url, "access", bearer(root))).toEqual([]);

    const options = { endpoints: [member.url], timeoutMs: 60_000 };
    await using web = await connect({ ...options, credentials: { user: "web", password: PASSWORD } });
    expect(await web.count({ prefix: "services/" }, { where: CONSUMED.where })).toBe(2);

    await using store = await connect({ ...options, credentials: { token: root } });
    expect((await store.add("counter", 2)).sum).toBe(9_007_199_254_740_993n);
    const resumed: string[] = [];
    for await (const batch of store.consume("deploy", { prefix: "services/" }, CONSUMED)) {
      expect(batch.resync).toBe(false);
      if (resumed.push(...batch.changes.map(({ key }) => key)) >= 2) break;
    }
    expect(resumed).toEqual(["services/api", "services/cache"]);
  },
);

test.each(releases.filter((release) => release.has("data/joined.json")))(
  "a replica of $version returns to the cluster that it has founded, with its work queue",
  async (release) => {
    await using member = await startTodaysMember(unpack(release, "joined"), await joinFlags(release, false));
    const { body } = await sendHttp(member.url, get("/admin/v1/status"));
    expect(body).toMatchObject(release.json("data/joined.json") as object);
    const run = async ({ argv }: CommandLine) => responseOfCommand(await runCommand(argv, { endpoints: member.url }));
    expect(await changesIn(release.exchanges<CommandLine, object>("data/joined.jsonl"), run)).toEqual([]);
  },
);

describe.each(releases.filter(({ machineVersion }) => machineVersion >= 3))(
  "machine version 3 in $version",
  (release) => {
    test.each<{ name: string; fill: (directory: string) => unknown }>([
      { name: "a data directory", fill: unpack(release, "version3") },
      { name: "a backup", fill: restore(release, "version3.snap.zst", []) },
    ])("the TTLs and delays in $name count the downtime, and its leases pause", async ({ fill }) => {
      setClock(release, DOWNTIME_MS);
      await using member = await startTodaysMember(fill);
      await using store = await connect({ endpoints: [member.url], timeoutMs: 60_000 });
      for (const folder of ["checkpoint", "log"]) {
        const rows = await store.list({ prefix: `${folder}/` }, { consistency: "strong" });
        expect(rows.map(({ key }) => key)).toEqual([`${folder}/day`, `${folder}/leased`]);
        expect(rows[0]!.ttlMs! / HOUR_MS).toBeCloseTo(24 - DOWNTIME_MS / HOUR_MS, 0);
        const idsOf = async (state: "waiting" | "delayed" | "running") =>
          (await store.queue(`${folder}-jobs/`).jobs(state)).jobs.map(({ id }) => id);
        expect([await idsOf("waiting"), await idsOf("delayed"), await idsOf("running")]).toEqual([
          ["hour"],
          ["day"],
          ["claimed"],
        ]);
      }
    });

    test("a voter keeps its learners, and follows the retention that a stopped one has published", async () => {
      const fill = (directory: string): void => {
        unpack(release, "version3")(directory);
        const segments = readdirSync(join(directory, "log")).filter((name) => name.endsWith(".wal"));
        const headers = segments.map((name) => decodeSegmentHeader(readFileSync(join(directory, "log", name)), name));
        expect(headers).toContainEqual(expect.objectContaining({ format: 3 }));
      };
      // Without that learner's setting, this member would compact after an hour.
      await using member = await startTodaysMember(fill, await staticFlags());
      const { members, health } = (await sendHttp(member.url, get("/admin/v1/status"))).body as MemberStatus;
      const learners = members.filter(({ learner }) => learner).flatMap(({ peerUrls }) => peerUrls);
      expect(learners.sort()).toEqual([ABSENT_PEERS.stopped, ABSENT_PEERS.pending]);
      expect(health?.members).toContainEqual(expect.objectContaining({ name: "n1", autoCompaction: false }));
    });
  },
);
