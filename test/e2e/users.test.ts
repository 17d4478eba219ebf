import { expect } from "vitest";
import { CommandPod } from "./support/command-pod.ts";
import { apply, kubectl, until } from "./support/kubectl.ts";
import { scenario, Stage } from "./support/scenario.ts";

const stage = new Stage("concord-e2e-users");
const here = (...args: string[]): Promise<string> => kubectl("-n", stage.namespace, ...args);

const applyUser = (spec: object): Promise<void> =>
  apply({
    ...{
      apiVersion: "concord.io/v1alpha1",
      kind: "ConcordUser",
      metadata: { name: "web", namespace: stage.namespace },
    },
    spec: { clusterRef: { name: "demo" }, permissions: [{ prefix: "load/", access: ["Read", "Write"] }], ...spec },
  });

const currentToken = (): Promise<string> =>
  here("get", "secret/web-concord", "-o", "go-template={{.data.token | base64decode}}");

scenario("users: auth is on, and a token is rotated under load", { level: "full" }, async () => {
  const cluster = stage.cluster();
  await cluster.create();
  await expect(applyUser({ permissions: [{ access: ["Read"] }] })).rejects.toThrow("exactly one of prefix, key, range");
  await applyUser({});
  await cluster.waitReady();
  expect(await cluster.status()).toMatchObject({ access: { mode: "On" }, machineVersion: 2 });
  await here("wait", "concorduser/web", "--for=condition=Ready", "--timeout=60s");

  const commands = await CommandPod.start(stage.namespace, cluster.name, stage.image);
  await commands.run("put", "private", "by certificate");
  /** What a client with only this token is told. */
  const answer = (token: string, key: string): Promise<string> =>
    commands.shell(
      `unset CONCORD_CERT CONCORD_KEY; echo ${token} >/tmp/token; concord get ${key} --count --token-file /tmp/token 2>&1 || true`,
    );
  const ends = (token: string): Promise<unknown> =>
    until(
      "the token to be refused",
      90_000,
      async () => (await answer(token, "load/")).includes("CONCORD_TOKEN_INVALID"),
      2000,
    );
  const first = await currentToken();
  expect(await answer(first, "private")).toContain("CONCORD_PERMISSION_DENIED");

  const rotate = async (): Promise<void> => {
    await applyUser({ token: { rotationPeriodSeconds: 60 } });
    await until("another token", 90_000, async () => (await currentToken()) !== first);
    await applyUser({ token: { overlapSeconds: 30 } });
    expect((await answer(first, "load/")).trim()).toBe("0");
    // The kubelet refreshes the Secrets of a pod that changes, and otherwise only after a minute or two.
    await here("annotate", "pods", "-l", "app.kubernetes.io/name=concord-e2e", "example.com/refresh=1");
    await ends(first);
  };
  const figures = await stage.underLoad(cluster, rotate, { secretName: "web-concord", pauseMs: 20 });
  expect(figures).toMatchObject({ failed: 0, restarts: 0 });

  const second = await currentToken();
  await here("delete", "concorduser/web");
  await ends(second);
  return figures;
});
