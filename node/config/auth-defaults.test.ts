import { hostname } from "node:os";
import { describe, expect, test } from "vitest";
import { localEndpoint } from "./addresses.ts";
import { authWarnings } from "./auth-defaults.ts";
import type { Configuration } from "./configuration.ts";
import { loadConfiguration } from "./load.ts";

const EVERY = "--listen-client-urls=http://0.0.0.0:2379";
const ONE = "--listen-client-urls=http://10.0.0.1:2379";
const TLS = "--listen-client-urls=https://0.0.0.0:2379 --cert-file=c --key-file=k";
const ADVERTISED = "--advertise-client-urls=http://n1:2379";

function load(line: string, env: Record<string, string> = {}): Configuration {
  return loadConfiguration(line.split(" "), env, { readFile: () => Buffer.from("auth: on") });
}

describe("a new cluster", () => {
  test.each([
    "--data-dir=/var/lib/concord",
    ONE,
    `${EVERY} ${ADVERTISED}`,
    `${EVERY} ${ADVERTISED} --start-mode=wait`,
    "--listen-client-http-urls=http://0.0.0.0:2381",
    "--listen-metrics-urls=http://0.0.0.0:9568",
    `${TLS} --trusted-ca-file=ca`,
    `${EVERY} --auth=off`,
  ])("has auth off with %s", (line) => {
    expect(load(line).bootstrapAuth).toBe("off");
  });

  test.each([
    EVERY,
    "--listen-client-urls=http://[::]:2379",
    TLS,
    `${TLS} --trusted-ca-file=ca --client-cert-optional`,
    `${EVERY},https://10.0.0.1:2381 --cert-file=c --key-file=k --trusted-ca-file=ca`,
    `${EVERY} ${ADVERTISED} --initial-cluster-token=t --auth=on`,
    "--config-file=c.yaml",
  ])("has auth on with %s", (line) => {
    expect(load(line).bootstrapAuth).toBe("on");
  });

  test.each([
    [`${EVERY} --initial-cluster-token=t`, {}],
    [`${EVERY} --logger=zap`, {}],
    [`${EVERY} --start-mode=wait`, {}],
    [EVERY, { ETCD_NAME: "n1" }],
  ])("is not accidentally exposed to the network with %s %j", (line, env) => {
    expect(() => load(line, env)).toThrow("or set --auth=on or --auth=off");
  });

  test("does not depend on variables that only look like etcd's", () => {
    expect(load(EVERY, { ETCD_SERVICE_HOST: "10.0.0.9" }).bootstrapAuth).toBe("on");
    for (const value of ["on", "root:secret"]) expect(load(ONE, { ETCD_AUTH: value }).bootstrapAuth).toBe("off");
  });
});

test("a member that listens on all addresses advertises its host name, and is reached locally over loopback", () => {
  const configuration = load(`${EVERY},http://[::]:2379`);
  expect(configuration.advertiseClientUrls).toEqual([`http://${hostname()}:2379`]);
  expect(localEndpoint(configuration)).toBe("http://127.0.0.1:2379");
  expect(localEndpoint(load(TLS))).toBe(`https://${hostname()}:2379`);
});

test.each([
  ["--name=n1", "off", []],
  ["--name=n1", "on", []],
  [ONE, "off", ["--auth=on"]],
  [ONE, "observe", ["read and write all keys"]],
  [EVERY, "off", ["read and write all keys"]],
  [ONE, "on", ["can read the tokens"]],
  [TLS, "on", []],
  [`${TLS} --trusted-ca-file=ca`, "off", []],
  [`${EVERY} ${ADVERTISED} --start-mode=wait`, "off", []],
  ["--listen-peer-urls=http://10.0.0.1:2380", "on", ["can act as a member"]],
  ["--auth=on", "off", ["concord auth enable"]],
  ["--auth=off", "on", ["concord auth disable"]],
] as const)("%s in a cluster with auth %s warns about %j", (line, mode, parts) => {
  expect(authWarnings(load(line), mode)).toEqual(parts.map((part) => expect.stringContaining(part) as string));
});
