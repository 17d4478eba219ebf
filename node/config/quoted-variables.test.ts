import { mkdirSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { loadConfiguration } from "./load.ts";
import { temporaryFolder } from "../../test/support/folder.ts";

test.each([
  [{ ETCD_DATA_DIR: '"/var/lib/concord"' }, { dataDir: "/var/lib/concord" }],
  [
    { CONCORD_ELECTION_TIMEOUT: "'2000'", CONCORD_CERT_FILE: '""' },
    { electionTimeout: 2000, clientTls: undefined },
  ],
  [{ ETCD_NAME: '"a"', ETCD_INITIAL_CLUSTER: '"a=http://localhost:2380"' }, { initialMembers: [{ name: "a" }] }],
])("quotation marks are removed from %o", (env, expected) => {
  const configuration = loadConfiguration([], env);
  expect(configuration).toMatchObject(expected);
  expect(configuration.warnings).toContainEqual(expect.stringContaining(`${Object.keys(env).join(", ")} are ignored`));
});

test("a member that may have run with quotation marks keeps its name and token", () => {
  const env = { ETCD_NAME: '"a"', ETCD_INITIAL_CLUSTER_TOKEN: '"t"', ETCD_AUTO_COMPACTION_RETENTION: "1h" };
  expect(loadConfiguration([], env)).toMatchObject({
    name: '"a"',
    initialClusterToken: '"t"',
    warnings: [expect.stringContaining("ETCD_NAME, ETCD_INITIAL_CLUSTER_TOKEN count as part of the value")],
  });
});

test("a data directory that exists with quotation marks in its path stays in use", () => {
  const directory = temporaryFolder();
  const before = process.cwd();
  process.chdir(directory);
  onTestFinished(() => {
    process.chdir(before);
  });
  mkdirSync('"/data"', { recursive: true });
  expect(loadConfiguration([], { ETCD_DATA_DIR: '"/data"' }).dataDir).toContain('"/data"');
});

test("a value that is invalid even without quotation marks is rejected", () => {
  expect(() => loadConfiguration([], { ETCD_ELECTION_TIMEOUT: '"soon"' })).toThrow('ETCD_ELECTION_TIMEOUT is "soon"');
});
