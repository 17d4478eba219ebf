import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { loadConfiguration } from "../../config/load.ts";
import { readRevocations } from "../../security/revocations.ts";
import { certificateIdentity } from "../../security/identity.ts";
import { processIo, runProgram } from "../program.ts";
import { temporaryFolder } from "../../../test/support/folder.ts";

const root = temporaryFolder();
const dir = join(root, "certs");

async function concord(...argv: string[]): Promise<{ status: number; out: string; error: string }> {
  let [out, error] = ["", ""];
  const io = {
    ...processIo({}),
    stdout: (text: string) => void (out += text),
    stderr: (text: string) => void (error += text),
  };
  const status = await runProgram(["cert", ...argv, "--dir", dir], { version: "0", io, groups: [] });
  return { status, out, error };
}
const read = (name: string): X509Certificate => new X509Certificate(readFileSync(join(dir, `${name}.crt`)));

test("creates all certificates for a cluster, and prints flags that members accept unchanged", async () => {
  expect((await concord("ca", "--cluster-uid", "prod")).status).toBe(0);
  const { out } = await concord("member", "n1", "--hosts", "n1.example.org,10.0.0.1", "-o", "json");
  const { flags } = JSON.parse(out) as { readonly flags: readonly string[] };
  const urls = ["--listen-client-urls=https://10.0.0.1:2379", "--listen-peer-urls=https://10.0.0.1:2380"];
  expect(loadConfiguration([...flags, ...urls], {})).toMatchObject({
    name: "n1",
    clusterUid: "prod",
    clientCertAuth: true,
    peerClientCertAuth: true,
  });
  for (const name of ["app", "alice"])
    expect((await concord(name === "app" ? "client" : "admin", name)).status).toBe(0);

  for (const [name, identity] of [
    ["n1", { type: "member", clusterUid: "prod", name: "n1" }],
    ["app", undefined],
    ["alice", { type: "role", clusterUid: "prod", role: "admin" }],
  ] as const) {
    expect(read(name).checkIssued(read("ca"))).toBe(true);
    expect(certificateIdentity(read(name))).toEqual({ ok: true, identity });
    expect(statSync(join(dir, `${name}.key`)).mode & 0o777).toBe(0o600);
  }
  expect(read("n1").checkHost("n1.example.org")).toBeDefined();
  expect(read("n1").checkIP("127.0.0.1")).toBeDefined();
});

test("never overwrites existing files [C103]", async () => {
  const before = readFileSync(join(dir, "alice.key"));
  expect(await concord("admin", "alice")).toMatchObject({
    status: 74,
    error: expect.stringContaining(
      `The file "${join(dir, "alice.crt")}" already exists, so nothing was written`,
    ) as string,
  });
  expect(readFileSync(join(dir, "alice.key"))).toEqual(before);
});

test("adds revoked certificates to the revocation list", async () => {
  for (const name of ["app", "alice"]) expect((await concord("revoke", join(dir, `${name}.crt`))).status).toBe(0);
  const list = readRevocations({ content: readFileSync(join(dir, "ca.crl")), name: "list" });
  expect(["n1", "app", "alice"].map((name) => list.has(read(name)))).toEqual([false, true, true]);
  expect(list.nextUpdate).toEqual(read("ca").validToDate);
});

test("reports an invalid name or an unusable CA [C103]", async () => {
  expect((await concord("client", "../x")).error).toContain('"../x" is not a valid certificate name');
  expect((await concord("client", "x", "--days", "0")).error).toContain('--days is "0"');
  expect((await concord("client", "x", "--ca", join(dir, "n1.crt"), "--ca-key", join(dir, "n1.key"))).error).toContain(
    'The certificate of "CN=n1" is not a CA certificate',
  );
  expect((await concord("client", "x", "--ca-key", join(dir, "n1.key"))).error).toContain(
    "does not contain the private key",
  );
  expect(existsSync(join(dir, "x.key"))).toBe(false);
});
