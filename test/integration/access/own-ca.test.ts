import { expect, test } from "vitest";
import { HttpConnection } from "../../../node/client/http-connection.ts";
import type { KeyPair } from "../../../common/certificates/pki.ts";
import { changeCa } from "../../../operator/tls/ca.ts";
import { issueLeaves } from "../../../operator/tls/leaves.ts";
import { companyAuthorities } from "../../support/company-cas.ts";
import { closeAfterTest, serverForTest } from "../fixtures.ts";
import { openTls, writeTlsFiles } from "../tls-files.ts";

/** Returns the server and client certificates from one of a company's CAs, and the CAs that each trusts. */
async function certificates(root: KeyPair, ca: KeyPair): Promise<Readonly<Record<string, string>>> {
  const given = { "tls.crt": ca.certificate, "tls.key": ca.privateKey, "ca.crt": root.certificate };
  const request = { commonName: "", durationSeconds: 3600 };
  const data = await changeCa({ ...request, change: "create" }, {}, given);
  const pair = { certificate: data["tls.crt"] ?? "", privateKey: data["tls.key"] ?? "" };
  const material = { pair, trust: data["ca.crt"] ?? "", roots: data["issuer.crt"] ?? "" };
  const leaf = (name: "server" | "client") => ({
    authority: "client" as const,
    certificateKey: `${name}.crt`,
    privateKeyKey: `${name}.key`,
    commonName: name,
    dnsNames: ["localhost"],
    ipAddresses: ["127.0.0.1"],
    uris: [],
    usages: [`${name}Auth` as const],
    durationSeconds: 3600,
    givenBy: undefined,
  });
  const trust = [false, true].map((withRoots) => ({
    key: withRoots ? "ca.crt" : "client-ca.crt",
    authority: "client" as const,
    withRoots,
    alsoOf: undefined,
  }));
  return issueLeaves({ leaves: [leaf("server"), leaf("client")], trust }, { client: material, peer: material });
}

test("members accept clients of their own CA, but not of the company's other CAs", async () => {
  const [root, ours, theirs] = await companyAuthorities("ours", "theirs");
  const [own, other] = [await certificates(root, ours!), await certificates(root, theirs!)];
  const server = { certificate: own["server.crt"] ?? "", privateKey: own["server.key"] ?? "" };
  const api = await serverForTest({ tls: closeAfterTest(openTls(writeTlsFiles(server, own["client-ca.crt"] ?? ""))) });
  const status = async (displayed: typeof own, ca: string | undefined) => {
    const connection = new HttpConnection(api.url, {
      tls: { ca, cert: displayed["client.crt"], key: displayed["client.key"] },
    });
    return connection.call({ method: "GET", path: "/api/v1/status" }).finally(() => connection.close());
  };
  await status(own, own["ca.crt"]);
  // Other clients in the company trust only its root CA.
  await status(own, root.certificate);
  await expect(status(other, root.certificate)).rejects.toMatchObject({ code: "CONCORD_UNAUTHENTICATED" });
});
