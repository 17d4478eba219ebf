import { afterAll, beforeAll, expect, test } from "vitest";
import { type Client, connect } from "../../../node/client/connect.ts";
import { runCommand } from "../../support/command.ts";
import { failJobs } from "../client/failed-jobs.ts";
import { ServerCluster } from "../../support/server-cluster.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";

let cluster: ServerCluster;
let store: Client;
const tokens = { root: "", reader: "", owner: "" };
const run = (user: keyof typeof tokens, line: string) =>
  runCommand([...line.split(" "), "--timeout=1m"], {
    endpoints: cluster.urls.join(","),
    env: { CONCORD_TOKEN: tokens[user] },
  });
const out = async (...command: Parameters<typeof run>) => (await run(...command)).out;

beforeAll(async () => {
  cluster = await ServerCluster.start(SILENT_LOGGER, [], ["a"]);
  for (const line of ["raise-version", "user add root --no-password"]) await run("root", line);
  tokens.root = (await out("root", "token create root")).trim();
  await run("root", "auth enable");
  tokens.reader = (
    await out("root", "token create reader --read shop/emails/ --read secret/values/ --read secret/state/jobs/")
  ).trim();
  tokens.owner = (await out("root", "token create owner --write shop/")).trim();
  store = await connect({ endpoints: cluster.urls, credentials: { token: tokens.root }, timeoutMs: 60_000 });
  await store.queue("secret/").add(1);
});

afterAll(async () => {
  await store.close();
  await cluster.stop();
});

test("a token that may only read one queue lists it and its jobs, and changes nothing", async () => {
  await failJobs(store.queue("shop/emails/"), ["a", "b c", "d"], "two\nlines \u001b[31m");
  expect(await out("reader", "queue list")).toBe(
    "QUEUE         WAITING  DELAYED  RUNNING  FAILED\nshop/emails/  0        0        0        3\n",
  );
  const first = await run("reader", "queue jobs shop/emails failed --limit 2");
  expect(first.out).toMatch(/^ID +ATTEMPTS +ERROR +VALUE\na +1 +"two\\nlines \\u001b\[31m" +\{"id":"a"\}\nb c .*\n$/);
  expect(first.err).toBe("More jobs may follow. Continue with --after 'b c'\n");
  const rest: unknown = JSON.parse(await out("reader", "queue jobs shop/emails failed --after c -o json"));
  expect(rest).toMatchObject({ jobs: [{ id: "d", text: '{"id":"d"}' }] });
  for (const line of ["retry shop/emails --all", "retry shop/emails a", "delete shop/emails a", "jobs secret failed"])
    expect((await run("reader", `queue ${line}`)).status).toBe(77);
});

test("a token for a prefix retries, promotes and deletes jobs", async () => {
  const queue = store.queue("shop/sms/");
  await failJobs(queue, ["a", "b"]);
  expect(await out("owner", "queue delete shop/sms --failed --dry-run")).toContain("delete all failed jobs (2)");
  expect(await out("owner", "queue delete shop/sms --failed")).toBe("OK, 2 deleted\n");
  await failJobs(queue, ["a", "b", "c"]);
  await queue.add(1, { id: "later", delayMs: 3_600_000 });
  expect(await out("owner", "queue retry shop/sms a")).toBe("OK, 1 queued again\n");
  expect((await run("owner", "queue retry shop/sms a")).err).toContain('The queue "shop/sms/" has no failed job "a"');
  expect(await out("owner", "queue retry shop/sms --all")).toBe("OK, 2 queued again\n");
  expect(await out("owner", "queue jobs shop/sms delayed")).toMatch(/DUE IN +VALUE\nlater +0 +3\d{3}s +1\n/);
  expect(await out("owner", "queue promote shop/sms later")).toBe("OK, 1 promoted\n");
  expect(await out("owner", "queue delete shop/sms b")).toBe("OK, 1 deleted\n");
  expect(await queue.counts()).toEqual({ waiting: 3, delayed: 0, running: 0, failed: 0 });
  for (const line of ["retry shop/sms", "delete shop/sms a --failed", "jobs shop/sms done", "jobs q failed --limit x"])
    expect((await run("owner", `queue ${line}`)).status).toBe(64);
});
