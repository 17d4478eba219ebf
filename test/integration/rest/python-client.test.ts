import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { AdminClient } from "../../../node/client/admin-client.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { hasPython, PythonClient } from "../../support/python.ts";
import { ServerCluster } from "../../support/server-cluster.ts";
import { fencedBlocks } from "../../repository/documents.ts";

const INSTALL_TIMEOUT_MS = 300_000;

describe.runIf(hasPython())("Python, against a member with auth on", () => {
  let cluster: ServerCluster;
  let client: PythonClient;
  let url: string;
  let token: string;

  beforeAll(async () => {
    client = new PythonClient();
    cluster = await ServerCluster.start(SILENT_LOGGER, [], ["a"]);
    url = cluster.urls[0]!;
    await using admin = new AdminClient(url);
    await admin.access.putUser("root", { roles: ["root"], password: "a password for tests" });
    ({ token } = await admin.access.tokens.create({ user: "root", ttlSeconds: 3600 }));
    await admin.access.setAuth({ mode: "on" });
    await client.generate(`${url}/api/openapi.json`);
  }, INSTALL_TIMEOUT_MS);

  afterAll(async () => {
    client[Symbol.dispose]();
    await cluster.stop();
  });

  test("a generated client puts, gets and deletes, and returns typed errors", async () => {
    expect(await client.python([join(import.meta.dirname, "python-client.py"), url, token])).toEqual([
      "binary app/a b/ü+%?# True True",
      "conflict Problem 412 CONCORD_CONDITION_FAILED",
      "touch 1",
      "delete 1",
      "missing CONCORD_KEY_NOT_FOUND",
      "anonymous 401",
      'json {"port":1,"host":"a"} application/json',
      "bulk ['dots', None]",
      "list ['app/../b'] 3",
      "folder ['folder', 'key', 'key']",
      "txn True 3",
      "user ['reader']",
      "cluster 200",
    ]);
  });

  test("the examples of docs/develop/python.md print what their comments say", async () => {
    const blocks = fencedBlocks("docs/develop/python.md", "python").map(({ code }) => code);
    const program = blocks.join("\n").replace("http://127.0.0.1:2379", url);
    const expected = [...program.matchAll(/print\(.*\) {2}# (.+)/g)].map(([, text]) => text);
    expect(expected.length).toBeGreaterThan(10);
    expect(await client.python(["-c", program], { CONCORD_TOKEN: token })).toEqual(expected);
  });
});
