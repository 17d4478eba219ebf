import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { processIo } from "../../node/cli/program.ts";
import { runConsole } from "../../operator/console/main.ts";
import { FakeCluster } from "../support/fake-apiserver/index.ts";
import { RealMembers } from "../support/fake-apiserver/real-members.ts";
import { Role } from "../support/fake-apiserver/role.ts";
import { runningConsole } from "../support/running-console.ts";
import { SessionTester } from "../support/session-tester.ts";
import { Child } from "../support/child.ts";
import { temporaryFolder } from "../support/folder.ts";

const directory = temporaryFolder();
const kubeconfig = join(directory, "kubeconfig");
let fake: FakeCluster;

/** The RBAC rules that docs/operate/console.md lists. */
const RULES = [
  { apiGroups: ["concord.io"], resources: ["concordclusters"], verbs: ["get"] },
  { apiGroups: [""], resources: ["pods"], verbs: ["list"] },
  { apiGroups: [""], resources: ["pods/portforward"], verbs: ["get", "create"] },
  { apiGroups: [""], resources: ["secrets"], verbs: ["get"] },
];

beforeAll(async () => {
  fake = await FakeCluster.open({ members: RealMembers });
  writeFileSync(kubeconfig, fake.kubeconfig.replace('"token":"operator"', '"token":"person"'));
  fake.startOperator();
  fake.createCluster("shop", { replicas: 1 });
  await fake.ready("shop");
});

afterAll(async () => {
  await fake.close();
});

function start(argv: readonly string[], rules = RULES) {
  fake.server.roles.set("person", new Role(rules));
  return runningConsole(async ({ interrupted, onOut }) => {
    let err = "";
    const status = await runConsole(
      [...argv, "--no-open", "--kubeconfig", kubeconfig],
      {},
      {
        ...processIo({}),
        stdout: (text) => onOut?.(String(text)),
        stderr: (text) => void (err += text),
        interrupted: () => interrupted!,
      },
    );
    return { status, out: "", err };
  });
}

const statusOf = async (url: string, init?: RequestInit): Promise<number> => (await fetch(url, init)).status;

test("one command gives an administrator access to requests, large values and sessions", async () => {
  const running = await start(["shop"]);
  const { base } = running;
  expect(await (await fetch(`${base}/admin/v1/auth`)).json()).toEqual({ mode: "on" });
  expect(await statusOf(`${base}/admin/v1/status`)).toBe(200);
  const value = "v".repeat(1 << 20);
  expect(await statusOf(`${base}/api/v1/kv/large`, { method: "PUT", body: value })).toBe(200);
  expect((await (await fetch(`${base}/api/v1/kv/large`)).text()).length).toBeGreaterThanOrEqual(value.length);
  const session = await SessionTester.connect(base);
  expect(await session.request({ type: "status" })).toMatchObject({ type: "answer" });
  expect(await running.stop()).toMatchObject({
    status: 0,
    err: expect.stringContaining("shop-admin-tls, which has full permissions") as string,
  });
});

test("a user who cannot read the admin Secret, or selects the client Secret, gets client permissions", async () => {
  fake.server.faults = ({ path }) => (path.endsWith("/shop-admin-tls") ? { type: "answer", status: 403 } : undefined);
  const limited = await start(["shop"]).finally(() => (fake.server.faults = () => undefined));
  for (const { base } of [limited, await start(["shop", "--secret", "shop-client-tls"])]) {
    expect(await (await fetch(`${base}/api/v1/me`)).json()).toMatchObject({ user: "shop-client" });
    expect(await statusOf(`${base}/admin/v1/status`)).toBe(403);
  }
  expect((await limited.stop()).err).toContain("because shop-admin-tls cannot be read");
});

test.each([
  [["shop", "-n", "other"], 'ConcordCluster "shop" not found in namespace "other"'],
  [["shop", "--secret", "none"], 'Secret "none" not found in namespace "default"'],
  [["shop", "--secret", "shop-m1-tls"], "must contain ca.crt, tls.crt and tls.key"],
  [["shop", "--context", "none"], 'The kubeconfig has no context "none"'],
])("%j fails with: %s", (argv, message) => expect(start(argv)).rejects.toThrow(message));

test.each([
  ["concordclusters", "get concordclusters"],
  ["pods", "list pods"],
  ["pods/portforward", "get and create pods/portforward"],
  ["secrets", "get the Secret shop-client-tls"],
])("a missing permission for %s is named", async (resource, right) => {
  const rules = RULES.filter(({ resources }) => !resources.includes(resource));
  await expect(start(["shop"], rules)).rejects.toThrow(`You need permission to ${right}`);
});

test("a session ends with its pod, and requests find the next pod", async () => {
  const { base } = await start(["shop"]);
  const session = await SessionTester.connect(base);
  fake.delete("/pods", "shop-m1-0");
  await session.closed;
  await expect.poll(() => statusOf(`${base}/api/v1/kv/next`, { method: "PUT", body: "1" })).toBe(200);
});

test("the launcher starts the operator's program when a cluster is named, and only then", async () => {
  const fails = (...argv: string[]) => expect(Child.concord(["console", ...argv]).output()).rejects;
  await Promise.all([
    fails("--no-open", "none", "--kubeconfig", kubeconfig).toThrow('ConcordCluster "none" not found'),
    fails("-n", "shop", "--kubeconfig", kubeconfig).toThrow("run: concord console <cluster>"),
  ]);
});
