import { expect, onTestFinished, test } from "vitest";
import { startConcord } from "../bench/subjects.ts";
import { Side } from "./comparison.ts";

const WAIT = { timeout: 30_000, interval: 20 };

test("clientv3 resumes a watch and a keep-alive after auth is enabled or its login is invalidated, but not after losing its role", async () => {
  const concord = new Side(await startConcord(1));
  const end = new AbortController();
  onTestFinished(async () => {
    end.abort();
    await concord.subject.stop();
  });
  const root = async (line: string, stdin = ""): Promise<string> => {
    const result = await concord.etcdctl(`${line} --user=root:secret --command-timeout=30s`, { stdin });
    expect(result.status, result.stderr).toBe(0);
    return result.stdout.toString();
  };
  const start = (line: string) => {
    let output = "";
    const ended = concord.etcdctl(line, { signal: end.signal, onOutput: (text) => (output = text) });
    return { ended, output: () => output };
  };
  for (const line of ["user add root:secret", "user add web:secret", "role add web", "user grant-role web web"])
    await root(line);
  await root("role grant-permission web read k");
  const [, lease] = (await root("lease grant 18")).split(" ");
  const renewals = start(`lease keep-alive ${lease} --user=web:secret`);
  const watch = start("watch k --rev=1 --user=web:secret");
  const anonymous = start("watch k --rev=1");
  let events = "";
  const expectResumed = async (value: string): Promise<void> => {
    const renewed = renewals.output();
    await root(`put k ${value}`);
    events += `PUT\nk\n${value}\n`;
    await expect.poll(() => watch.output(), WAIT).toBe(events);
    if (value !== "open")
      await expect.poll(() => renewals.output().slice(renewed.length), WAIT).toContain("keepalived");
  };
  await expectResumed("open");
  for (const each of [anonymous, renewals]) await expect.poll(() => each.output(), WAIT).not.toBe("");

  await root("auth enable");
  await expectResumed("enabled");
  expect((await anonymous.ended).stderr).toContain("user name is empty");
  expect(anonymous.output()).not.toContain("enabled");

  // Setting a password invalidates all logins, even if the password is the same.
  await root("user passwd web --interactive=false", "secret\n");
  await expectResumed("logged-out");

  await root("user revoke-role web web");
  expect((await watch.ended).stderr).toContain("watch is canceled by the server");
});
