import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { expect, it, onTestFinished } from "vitest";
import { parseCertificate } from "../../../common/certificates/certificate.ts";
import { connect } from "../../../node/client/connect.ts";
import { createCa, issueCertificate, type KeyPair } from "../../../common/certificates/pki.ts";
import { revocationList } from "../../../common/certificates/revocation-list.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { keepSelfSigned } from "../../../node/security/self-signed.ts";
import type { TlsSourceOptions } from "../../../node/security/tls.ts";
import { rawExchange } from "../../support/test-server.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { closeAfterTest, serverForTest } from "../fixtures.ts";
import { openTls, writeTlsFiles } from "../tls-files.ts";

/** These tests check the effect of etcd's TLS flags on real connections. */
const ca = await createCa({ commonName: "ca", days: 10 });
const leaf = (commonName: string, dnsNames: readonly string[] = []): Promise<KeyPair> =>
  issueCertificate(ca, {
    commonName,
    days: 1,
    dnsNames,
    ipAddresses: ["127.0.0.1"],
    usages: ["serverAuth", "clientAuth"],
  });

async function start(options: Partial<TlsSourceOptions>, revocationsFile?: string) {
  const files = { ...writeTlsFiles(await leaf("server"), ca.certificate), revocationsFile };
  const tls = closeAfterTest(openTls(files, options));
  return { tls, running: await serverForTest({ tls }) };
}

const tryWith = async (url: string, { certificate: cert, privateKey: key }: KeyPair): Promise<string> => {
  try {
    const client = await connect({ endpoints: [url], tls: { ca: ca.certificate, cert, key } });
    await client.close();
    return "in";
  } catch (error) {
    return (error as Error).message;
  }
};

it("a client certificate that is revoked at runtime by a PEM or DER list is rejected [C22]", async () => {
  const [good, bad] = [await leaf("good"), await leaf("bad")];
  const { serialNumber } = parseCertificate(bad.certificate);
  const empty = await revocationList(ca, undefined, []);
  const full = await revocationList(ca, { content: empty.pem, name: "list" }, [serialNumber]);
  const file = join(temporaryFolder(), "ca.crl");
  writeFileSync(file, empty.pem);
  const { tls, running } = await start({}, file);
  expect(await tryWith(running.url, bad)).toBe("in");
  const der = Buffer.from(full.pem.replace(/-----.*-----|\s/g, ""), "base64");
  for (const list of [full.pem, der]) {
    writeFileSync(file, list);
    await tls.check();
    expect(await tryWith(running.url, bad)).toContain("has been revoked");
    expect(await tryWith(running.url, good)).toBe("in");
  }
});

it("a client certificate must be valid for an allowed host", async () => {
  const { running } = await start({ allowed: { commonNames: [], hostnames: ["app.corp.example"] } });
  expect(await tryWith(running.url, await leaf("a", ["*.corp.example"]))).toBe("in");
  expect(await tryWith(running.url, await leaf("b", ["app.elsewhere"]))).toContain(
    "is not valid for any of the allowed hosts",
  );
});

it("TLS versions and cipher suites follow the flags", async () => {
  const ciphers = "ECDHE-ECDSA-AES128-GCM-SHA256";
  const { running } = await start({ protocol: { ciphers, maxVersion: "TLSv1.2" } });
  const socket = connectTls({ port: running.port, host: "127.0.0.1", ca: ca.certificate });
  await new Promise((resolve) => socket.once("secureConnect", resolve));
  expect([socket.getProtocol(), socket.getCipher().name]).toEqual(["TLSv1.2", ciphers]);
  socket.destroy();
});

it("by default the member rejects old TLS versions, and suites with CBC or no encryption [C21]", async () => {
  const { running } = await start({});
  for (const [maxVersion, suites, alert] of [
    ["TLSv1", "ALL", "alert protocol version"],
    ["TLSv1.1", "ALL", "alert protocol version"],
    ["TLSv1.2", "ALL:eNULL:!AESGCM:!CHACHA20", "alert handshake failure"],
  ] as const) {
    // At a higher security level, the client itself would reject these settings.
    const offer = { minVersion: "TLSv1", maxVersion, ciphers: `${suites}:@SECLEVEL=0` } as const;
    const socket = connectTls({ port: running.port, host: "127.0.0.1", ca: ca.certificate, ...offer });
    await expect(once(socket, "secureConnect")).rejects.toThrow(alert);
  }
});

it("a client cannot renegotiate [C27]", async () => {
  const { running } = await start({});
  const { certificate: cert, privateKey: key } = await leaf("app");
  const own = { ca: ca.certificate, cert, key, maxVersion: "TLSv1.2" } as const;
  const socket = connectTls({ port: running.port, host: "127.0.0.1", ...own }).resume();
  onTestFinished(() => void socket.destroy());
  await once(socket, "secureConnect");
  const outcome = await new Promise((resolve) => socket.on("error", resolve).renegotiate({}, resolve));
  expect(outcome).toMatchObject({ code: "ERR_SSL_NO_RENEGOTIATION" });
});

// This test waits for the real timeout of 10 seconds.
it("hundreds of stalled handshakes are closed, while other clients are served [C26]", async () => {
  const { running } = await start({});
  const ends = Array.from({ length: 400 }, () => rawExchange(running.port, "\x16\x03\x01"));
  expect(await tryWith(running.url, await leaf("app"))).toBe("in");
  await Promise.all(ends);
});

it("a member generates a self-signed certificate once, which clients can trust directly", async () => {
  const directory = temporaryFolder();
  const files = {
    certificateFile: join(directory, "fixtures", "client", "cert.pem"),
    privateKeyFile: join(directory, "fixtures", "client", "key.pem"),
  };
  await keepSelfSigned({ ...files, hosts: ["127.0.0.1", "localhost"], years: 1 }, SILENT_LOGGER);
  const made = readFileSync(files.certificateFile, "utf8");
  await keepSelfSigned({ ...files, hosts: ["other"], years: 1 }, SILENT_LOGGER);
  expect(readFileSync(files.certificateFile, "utf8")).toBe(made);
  const tls = closeAfterTest(openTls(files, { acceptsAnyone: true }));
  const server = await serverForTest({ tls, clientCertAuth: false });
  await using client = await connect({ endpoints: [server.url], tls: { ca: made } });
  expect(await client.put("a", "1")).toMatchObject({ revision: 2 });
});
